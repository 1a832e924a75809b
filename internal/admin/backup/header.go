package backup

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"bfsd/fsstate"
)

// Types of entries (POSIX ustar).
const (
	typeFile      = '0'
	typeLink      = '1'
	typeSymlink   = '2'
	typeChar      = '3'
	typeBlock     = '4'
	typeDirectory = '5'
	typeFIFO      = '6'
	typeExtended  = 'x'
)

const (
	blockSize  = 512
	recordSize = 20 * blockSize // tar's unit of reading and writing

	nameMax = 100       // bytes of a name in a plain header
	idMax   = 1<<21 - 1 // of a number in eight bytes, octal
	sizeMax = 1<<33 - 1 // of a number in twelve bytes, octal
)

// entry describes one archive entry.
type entry struct {
	path            string // ends with a slash for a directory
	link            string // of a hard or symbolic link
	typ             byte
	mode            uint32
	uid, gid        uint32
	size            uint64 // of the data after the header
	sparse          bool
	real            uint64 // a sparse file's size
	mtime           int64  // nanoseconds since 1970
	major, minor    uint32
	xattrs          []fsstate.Xattr
	acl, defaultACL string
}

// header returns an entry's plain header, after an extended one if some value does not fit into the plain one.
func (e *entry) header() []byte {
	records := e.records()
	if records == "" {
		return e.block()
	}
	ext := entry{path: "bfsd-backup/PaxHeader", typ: typeExtended, mode: 0o644, size: uint64(len(records))}
	b := append(ext.block(), records...)
	b = append(b, make([]byte, padding(uint64(len(b))))...)
	return append(b, e.block()...)
}

// records returns the records of the extended header.
func (e *entry) records() string {
	var b strings.Builder
	add := func(key, value string) { b.WriteString(record(key, value)) }
	if e.sparse {
		add("GNU.sparse.major", "1")
		add("GNU.sparse.minor", "0")
		add("GNU.sparse.name", e.path)
		add("GNU.sparse.realsize", strconv.FormatUint(e.real, 10))
	}
	if e.gid > idMax {
		add("gid", strconv.FormatUint(uint64(e.gid), 10))
	}
	if !utf8.ValidString(e.path) || !utf8.ValidString(e.link) {
		add("hdrcharset", "BINARY") // the following values are bytes, not UTF-8
	}
	if !plain(e.link) {
		add("linkpath", e.link)
	}
	if e.mtime%1e9 != 0 || e.mtime < 0 || e.mtime/1e9 > sizeMax {
		add("mtime", formatTime(e.mtime))
	}
	if !e.sparse && !plain(e.path) {
		add("path", e.path)
	}
	if e.size > sizeMax {
		add("size", strconv.FormatUint(e.size, 10))
	}
	if e.uid > idMax {
		add("uid", strconv.FormatUint(uint64(e.uid), 10))
	}
	if e.acl != "" {
		add("SCHILY.acl.access", e.acl)
	}
	if e.defaultACL != "" {
		add("SCHILY.acl.default", e.defaultACL)
	}
	for _, x := range e.xattrs {
		add("SCHILY.xattr.user."+keyEscaper.Replace(x.Name), string(x.Value))
	}
	return b.String()
}

// keyEscaper makes a record's key of a name, as GNU tar does. Values may have any bytes.
var keyEscaper = strings.NewReplacer("%", "%25", "=", "%3D")

// record formats one record: its own length in decimal, a space, key=value, a newline.
func record(key, value string) string {
	rest := len(key) + len(value) + len(" =\n")
	size := rest + len(strconv.Itoa(rest))
	size = rest + len(strconv.Itoa(size)) // its own digits may have added one
	return fmt.Sprintf("%d %s=%s\n", size, key, value)
}

// plain reports whether a name fits into a plain header.
func plain(name string) bool {
	return len(name) <= nameMax && !strings.ContainsFunc(name, func(r rune) bool { return r >= utf8.RuneSelf })
}

// formatTime formats a time as decimal seconds.
func formatTime(t int64) string {
	sign, whole, nanos := "", uint64(t)/1e9, uint64(t)%1e9
	if t < 0 {
		sign, whole, nanos = "-", -uint64(t)/1e9, -uint64(t)%1e9
	}
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%s%d.%09d", sign, whole, nanos), "0"), ".")
}

// block returns the plain header. Values that do not fit are in the extended one.
func (e *entry) block() []byte {
	b := make([]byte, blockSize)
	name := e.path
	switch {
	case e.sparse:
		name = "bfsd-backup/GNUSparseFile"
	case !plain(name):
		name = "bfsd-backup/LongName"
	}
	copy(b[0:], name)
	octal(b[100:108], uint64(e.mode))
	octal(b[108:116], fits(uint64(e.uid), idMax))
	octal(b[116:124], fits(uint64(e.gid), idMax))
	octal(b[124:136], fits(e.size, sizeMax))
	octal(b[136:148], fits(uint64(max(e.mtime, 0)/1e9), sizeMax))
	b[156] = e.typ
	if plain(e.link) {
		copy(b[157:257], e.link)
	} else {
		copy(b[157:257], "bfsd-backup/LongName")
	}
	copy(b[257:], "ustar\x0000")
	device(b[329:337], e.major)
	device(b[337:345], e.minor)
	checksum(b)
	return b
}

// fits returns a number, or 0 if it belongs into the extended header.
func fits(n, limit uint64) uint64 {
	if n > limit {
		return 0
	}
	return n
}

// octal writes a number in octal, with leading zeros and a final NUL.
func octal(field []byte, n uint64) { copy(field, fmt.Sprintf("%0*o\x00", len(field)-1, n)) }

// device writes a device number in octal, or in binary if it is too large: POSIX has no format for that, so this is GNU
// tar's.
func device(field []byte, n uint32) {
	if n <= idMax {
		octal(field, uint64(n))
		return
	}
	binary.BigEndian.PutUint64(field, uint64(n))
	field[0] = 0x80
}

// checksum writes the sum of the header's bytes, with its own field counted as spaces: six digits, a NUL, a space.
func checksum(b []byte) {
	copy(b[148:156], "        ")
	sum := uint64(0)
	for _, c := range b {
		sum += uint64(c)
	}
	octal(b[148:155], sum)
}

// padding is the number of bytes up to the next block boundary.
func padding(size uint64) uint64 { return -size % blockSize }

// trailer is the number of zeros that end an archive: two blocks, and the rest of their record.
func trailer(size uint64) uint64 {
	return 2*blockSize + (recordSize-(size+2*blockSize)%recordSize)%recordSize
}
