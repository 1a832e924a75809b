package replay

import (
	"encoding/binary"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// The reply table holds the last reply to each slot of each client, for exactly-once execution
// (TOCS §4.2). It is under the root, so a replica that restores the state cannot execute a request
// twice. The first part of a reply begins with its number and length.

const sessionHead = 8 + 4

func sessionKeyMax() tree.Key { return SessionKey(^uint32(0), ^uint32(0), ^uint32(0)) }

// sessionParts returns the number of parts of a reply of n bytes.
func sessionParts(n int) int {
	return 1 + max(0, n-(fsop.PageSize-sessionHead)+fsop.PageSize-1)/fsop.PageSize
}

// Replies calls yield for every recorded reply, in order of client and slot, until it returns
// false. yield may keep the reply.
func Replies(r tree.Reader, yield func(client, slot uint32, number uint64, reply []byte) bool) {
	var reply []byte
	var number uint64
	var want int
	r.Scan(tree.Key{Hi: layout.SessionTag}, sessionKeyMax(), func(k tree.Key, b []byte) bool {
		if uint32(k.Lo) == 0 {
			if len(b) < sessionHead {
				return true // not a reply, which fsck reports
			}
			number, want = binary.BigEndian.Uint64(b), int(binary.BigEndian.Uint32(b[8:]))
			reply = make([]byte, 0, min(want, fsop.ResultMax))
			b = b[sessionHead:]
		}
		reply = append(reply, b...)
		if len(reply) != want {
			return true
		}
		return yield(uint32(k.Hi), uint32(k.Lo>>32), number, reply)
	})
}

// SessionKey is the key of a part of the reply to a client's slot.
func SessionKey(client, slot, part uint32) tree.Key {
	return tree.Key{Hi: layout.SessionTag | uint64(client), Lo: uint64(slot)<<32 | uint64(part)}
}

// SetReply replaces the last reply to a client's slot.
func (c *Cache) SetReply(client, slot uint32, number uint64, reply []byte) {
	before := 0
	if b, ok := c.tree.Get(SessionKey(client, slot, 0)); ok && len(b) >= sessionHead {
		before = sessionParts(int(binary.BigEndian.Uint32(b[8:])))
	}
	head := binary.BigEndian.AppendUint64(c.page[:0], number)
	head = binary.BigEndian.AppendUint32(head, uint32(len(reply)))
	first := min(len(reply), fsop.PageSize-sessionHead)
	c.tree.Put(SessionKey(client, slot, 0), append(head, reply[:first]...))
	parts := uint32(1)
	for rest := reply[first:]; len(rest) > 0; parts++ {
		n := min(len(rest), fsop.PageSize)
		c.tree.Put(SessionKey(client, slot, parts), rest[:n])
		rest = rest[n:]
	}
	if int(parts) < before {
		c.tree.DeleteRange(SessionKey(client, slot, parts), SessionKey(client, slot, ^uint32(0)))
	}
}
