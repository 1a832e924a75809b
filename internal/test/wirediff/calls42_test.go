package wirediff

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"bfsd/nfs/xdr"
)

// The operations of RFC 8276, which package nfsv4 lacks.
const (
	opGetXattr nfsv4.NfsOpnum4 = 72 + iota
	opSetXattr
	opListXattrs
	opRemoveXattr
)

var xattrStatuses = map[nfsv4.Nfsstat4]string{10095: "NOXATTR", 10096: "XATTR2BIG"}

// anonymous is the stateid with which the server checks the permission at each call.
var anonymous [16]byte

// call42 is an operation of NFS version 4.2 that is sent to every server.
type call42 struct {
	name           string
	by             user
	saved, current int // slots
	op             operation
	changes        bool
	result         func(d *xdr.Decoder) string // decodes all of it, and returns what to compare; nil: it is empty
}

func (c *call42) String() string {
	args := slices.DeleteFunc(slices.Clone(c.op[1:]), func(arg any) bool { return arg == anonymous })
	for i := range args {
		args[i] = fmt.Sprint(args[i])
	}
	return fmt.Sprintf("%d:%d %s %s (saved: %s) %.20q", c.by.uid, c.by.gid, c.name, slotNames[c.current], slotNames[c.saved], args)
}

func someXattrCall(r *rand.Rand) *call42 {
	name := pick(r, "a", "a", "a", "a", "a", "b", "user.a", "a/b", "\xff", strings.Repeat("n", 250))
	value := strings.Repeat("v", pick(r, 0, 1, 100, 5000, 64<<10))
	set := &call42{name: "SETXATTR", op: operation{opSetXattr, pick(r, 0, 0, 1, 2), name, value}, changes: true, result: changeInfo}
	return pick(r, set, set,
		&call42{name: "GETXATTR", op: operation{opGetXattr, name}, result: digest},
		&call42{name: "REMOVEXATTR", op: operation{opRemoveXattr, name}, changes: true, result: changeInfo},
		listXattrs(pick(r, 4096, 4096, 65536)),
		&call42{name: "ACCESS", op: operation{nfsv4.OP_ACCESS, pick(r, 0x40, 0x80, 0x100)}, result: func(d *xdr.Decoder) string {
			_, allowed := d.Uint32(), d.Uint32()
			return fmt.Sprintf("%#x", allowed)
		}},
	)
}

func someRangeCall(r *rand.Rand) *call42 {
	offset := func() uint64 { return pick[uint64](r, 0, 0, 0, 0, 1, 10, 11, 4096, 8192, 8203, 20000, 1<<63, 1<<64-1) }
	length := pick[uint64](r, 0, 1, 5, 11, 4096, 8192, 30000)
	return pick(r,
		&call42{name: "ALLOCATE", op: operation{nfsv4.OP_ALLOCATE, anonymous, offset(), length}, changes: true},
		&call42{name: "DEALLOCATE", op: operation{nfsv4.OP_DEALLOCATE, anonymous, offset(), length}, changes: true},
		&call42{name: "SEEK", op: operation{nfsv4.OP_SEEK, anonymous, offset(), r.IntN(2)}, result: func(d *xdr.Decoder) string {
			return fmt.Sprint(d.Bool(), d.Uint64())
		}},
		// Consecutive, synchronous, and from no other server.
		&call42{name: "COPY", op: operation{nfsv4.OP_COPY, anonymous, anonymous, offset(), offset(), length, 1, 1, 0}, changes: true, result: func(d *xdr.Decoder) string {
			callbacks, count := d.Uint32(), d.Uint64()
			d.Fixed(4 + 8) // stability and verifier
			return fmt.Sprint(callbacks, count, d.Bool(), d.Bool())
		}},
	)
}

func listXattrs(bytes int) *call42 {
	return &call42{name: "LISTXATTRS", op: operation{opListXattrs, uint64(0), bytes}, result: func(d *xdr.Decoder) string {
		d.Uint64() // the cookie
		names := make([]string, d.ArrayLen(replyMax, 4))
		for i := range names {
			names[i] = d.String(replyMax)
		}
		slices.Sort(names)
		return fmt.Sprintf("%q %v", names, d.Bool())
	}}
}

func readAll() *call42 {
	return &call42{name: "READ", op: operation{nfsv4.OP_READ, anonymous, uint64(0), replyMax / 2}, result: func(d *xdr.Decoder) string {
		d.Bool() // a server may report the end only at the next call
		return digest(d)
	}}
}

func digest(d *xdr.Decoder) string {
	data := d.Opaque(replyMax)
	return fmt.Sprintf("%d bytes %x", len(data), crc32.ChecksumIEEE(data))
}

// changeInfo skips counters, which differ between servers.
func changeInfo(d *xdr.Decoder) string {
	d.Fixed(4 + 8 + 8)
	return ""
}
