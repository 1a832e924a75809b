package replay

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"net/netip"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// The duplicate-request cache. An NFS client that loses its connection retransmits its calls with
// the same transaction ids, perhaps through another front end, while the first copies may still be
// in flight. Without the cache a retransmitted REMOVE would fail, and a late WRITE would undo a
// newer one (Juszczak, "Improving the Performance and Correctness of an NFS Server", USENIX Winter
// 1989). The cache is replicated state, so any replica repeats the first answer. Failures are
// cached too: a late copy of a failed REMOVE could remove a file created since. Every operation
// that may change something is cached, as by Linux's server (fs/nfsd: RC_REPLBUFF).
//
// A retransmission has the same encoded operation (machine, caller, transaction id, credential,
// arguments). The client's port is not part of it, because it may change on reconnection. Nor is
// the address of a client with a session (Arrival.Client).
//
// Some programs start with the same transaction ids each time, so the same bytes may also be a new
// call. From LevelData on the state distinguishes the two by how calls arrived (Arrival). Without
// that, an answer is valid for DupWindow.
//
// machine.go decides which answers are evicted.

const (
	// DupWindow is how long an answer is valid if nothing distinguishes a retransmission from a new
	// call with the same bytes. Linux's server has the same bound (RC_EXPIRE).
	DupWindow = fsop.Time(120e9)
	// dupWait is how long a client may wait for the end of an outage and still get the answer to a
	// call that was executed before it.
	dupWait = 24 * 3600 * fsop.Time(1e9)
	// dupWhole is how many bytes of an operation are hashed in full. Of a longer one the hash
	// covers these and a checksum of all (as Linux's: RC_CSUMLEN). Only the client that sent both
	// could gain from a collision.
	dupWhole = 512
	// DupResultMax bounds a cached result, and so the cache in bytes. Results of changes take a
	// third of it at most: the attributes of two objects, before and after.
	DupResultMax = 1024
)

// dupCall identifies a call.
type dupCall struct {
	Machine uint64   // a hash of its origin, below 2^61
	index   uint64   // its transaction id, then a part of hash: below 2^63
	hash    tree.Key // of the operation
}

// The keys of the cache: see layout/keys.go.
func dupMachineKey(machine uint64) tree.Key { return tree.Key{Hi: layout.DupTag | machine} }

func dupAnswerKey(machine, generation, index uint64) tree.Key {
	return tree.Key{Hi: layout.DupAnswerTag | machine, Lo: generation<<63 | index}
}

// DupCallOf identifies a call. A machine is an address. Loopback clients of different gateways are
// different machines. Loopback clients of the replicas' own front ends count as one, because those
// replicas share a machine.
func DupCallOf(via fsop.FrontEnd, o *fsop.Op, op []byte) dupCall {
	return newDupCall(dupAddressOf(via, o), o.XID, DupHash(op, fsop.CallDigestsOf(o)))
}

func newDupCall(machine uint64, xid uint32, hash tree.Key) dupCall {
	return dupCall{Machine: machine, index: uint64(xid)<<31 | hash.Lo>>33, hash: hash}
}

// dupAddressOf returns the Machine of DupCallOf.
func dupAddressOf(via fsop.FrontEnd, o *fsop.Op) uint64 {
	if a, err := netip.ParseAddr(o.Machine); via < fsop.FirstGateway || err != nil || !a.IsLoopback() {
		via = fsop.LocalFrontEnd
	}
	var place [4 + fsop.MachineMax]byte
	sum := sha256.Sum256(append(binary.BigEndian.AppendUint32(place[:0], uint32(via)), o.Machine...))
	return binary.BigEndian.Uint64(sum[:]) >> 3
}

// dupCallOfClient identifies a call of a client with a session, without its address.
func (c *Cache) dupCallOfClient(via fsop.FrontEnd, client *fsop.LockClient, o *fsop.Op, op []byte) dupCall {
	if via < fsop.FirstGateway || client.Via == "" {
		via = fsop.LocalFrontEnd
	}
	sum := sha256.Sum256(append(append(binary.BigEndian.AppendUint32(c.page[:0], uint32(via)), fsop.ClientMark), client.Name...))
	cred, args, ok := fsop.CutEnvelope(op)
	if ok && len(args) >= len(fsop.CallDigestsOf(o))*fsop.PageSize {
		op = args
	}
	head := fsop.AppendEnvelope(c.page[:0], &fsop.Op{Cred: cred, Caller: o.Caller, XID: o.XID, Args: o.Args})
	hash := DupHash(DupHash(op, fsop.CallDigestsOf(o)).Append(head), nil)
	return newDupCall(binary.BigEndian.Uint64(sum[:])>>3, o.XID, hash)
}

// DupHash hashes an encoded operation. The digests of the pages at its end, if known, stand for the
// pages.
func DupHash(op []byte, pages [][32]byte) tree.Key {
	var buf [dupWhole + 8]byte
	b := append(buf[:0], op[:min(len(op), dupWhole)]...)
	if len(op) > dupWhole {
		b = binary.BigEndian.AppendUint32(b, uint32(len(op)))
		table := crc32.MakeTable(crc32.Castagnoli)
		sum := crc32.Checksum(op[:len(op)-len(pages)*fsop.PageSize], table)
		for i := range pages {
			sum = crc32.Update(sum, table, pages[i][:])
		}
		b = binary.BigEndian.AppendUint32(b, sum)
	}
	sum := sha256.Sum256(b)
	return tree.ParseKey(sum[:])
}

type dupAnswer struct {
	at      fsop.Time
	arrival *fsop.Arrival // of the call, without Seen; nil if it came without one
	result  []byte
}

// A cached answer is stored as its time, the hash of the operation, and the result. If the call
// came with an arrival, the time's highest bit is set, and the arrival without Seen follows the
// hash.
const (
	dupHead        = 8 + tree.KeyLen
	dupHeadArrival = dupHead + len(fsop.Conn{}) + 4 + 1
	dupArrivalBit  = 1 << 63
)

// appendDupHead appends an answer's record up to the result.
func appendDupHead(b []byte, at fsop.Time, hash tree.Key, a *fsop.Arrival) []byte {
	if a == nil {
		return hash.Append(binary.BigEndian.AppendUint64(b, uint64(at)))
	}
	b = hash.Append(binary.BigEndian.AppendUint64(b, uint64(at)|dupArrivalBit))
	b = binary.BigEndian.AppendUint32(append(b, a.Conn[:]...), a.First)
	return append(b, fsop.Flag(a.Past))
}

// parseDupAnswer reads an answer's record; ok is false if it is invalid.
func parseDupAnswer(b []byte) (hash tree.Key, a dupAnswer, ok bool) {
	if len(b) < dupHead {
		return hash, a, false
	}
	at := binary.BigEndian.Uint64(b)
	hash, a.at, a.result = tree.ParseKey(b[8:]), fsop.Time(at&^dupArrivalBit), b[dupHead:]
	if at&dupArrivalBit == 0 {
		return hash, a, true
	}
	if len(b) < dupHeadArrival {
		return hash, a, false
	}
	a.arrival = &fsop.Arrival{First: binary.BigEndian.Uint32(b[dupHeadArrival-5:]), Past: b[dupHeadArrival-1] != 0}
	copy(a.arrival.Conn[:], b[dupHead:])
	a.result = b[dupHeadArrival:]
	return hash, a, true
}

// retransmitted reports whether a new call with the same bytes as the answered one is its
// retransmission. Otherwise it is another call, of a restarted client.
func (a *dupAnswer) retransmitted(xid uint32, again *fsop.Arrival, level fsop.FeatureLevel, now fsop.Time) bool {
	age := now - a.at
	switch first := a.arrival; {
	case first == nil || again == nil:
		return age <= DupWindow
	case first.Conn == again.Conn:
		return true
	case level >= fsop.LevelRuns && again.Client.Name == "" && again.Conn.LaterRunThan(first.Conn):
		// A session has sequence numbers of its own, which a restarted client does not repeat.
		return false
	case first.Past && first.First == again.First:
		// Both connections began with the same call, and the client had received its answer the
		// first time, so it has restarted.
		return false
	case first.First == xid && again.First == xid && first.Conn.Port() != again.Conn.Port():
		// This call was the first on both connections: a retransmission, or a restarted client
		// whose last end this front end has not seen. Linux keeps its port when it reconnects.
		return age <= DupWindow
	default:
		return age <= dupWait
	}
}

// dupFind returns the cached answer to a call.
func (c *Cache) dupFind(call dupCall, m *DupMachine) (dupAnswer, bool) {
	for _, generation := range [...]uint64{m.generation, 1 - m.generation} {
		if b, found := c.tree.Get(dupAnswerKey(call.Machine, generation, call.index)); found {
			if hash, a, ok := parseDupAnswer(b); ok && hash == call.hash {
				return a, true
			}
		}
	}
	return dupAnswer{}, false
}
