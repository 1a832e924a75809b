package nfs4

import (
	"encoding/binary"
	"hash/crc32"

	"bfsd/nfs/internal/shortcrc"
	"bfsd/nfs/nfs4/internal/clients"
	"bfsd/nfs/xdr"
)

const (
	// callRoom is the least that a call has before its arguments, and sequenceReply what the result of SEQUENCE takes.
	callRoom      = 40
	sequenceReply = 44
	// changeReply is the most that the result of a change takes. A change is only made if there is room for it.
	changeReply = 96
	// errorReply is the most that an error takes.
	errorReply = 12
)

// used returns how many bytes the reply needs after a number of operations, if the next one fails.
func (c *compound) used(done int) int {
	if done < c.ops {
		return c.reply.Len() + errorReply
	}
	return c.reply.Len()
}

// room returns how many bytes the reply may have beyond those.
func (c *compound) room(done int) int { return c.state.Limit - c.used(done) }

// sequence is SEQUENCE (RFC 8881 §18.46), which begins each COMPOUND of a session.
func sequence(c *compound, d *xdr.Decoder) action {
	id, sequence, number := decodeSessionID(d), d.Uint32(), d.Uint32()
	d.Uint32() // the highest slot that the client uses
	a := clients.SequenceArgs{Session: id, Sequence: sequence, Slot: number, Keeps: d.Bool(), Sum: c.summary(d)}
	return func() (clients.Status, body) {
		needs := clients.Sizes{Operations: c.ops, Request: len(c.call.Args) + callRoom, ReplyMin: c.used(1) + sequenceReply, ReplyMax: anyLen}
		if len(c.call.Args) > bulkCall {
			needs.ReplyMax = bulkCall
		}
		res, result := c.state.Sequence(a, needs)
		if c.replay = res.Replay; result != ok || c.replay != nil {
			return result, nil
		}
		highest, target, flags := res.HighestSlot, res.HighestSlot, res.Flags
		if throttled := c.s.cfg.Throttled; c.s.backlog.lasts() || throttled != nil && throttled() {
			target = min(highest, slotsBacklogged(res.WriteBytes)-1)
		}
		return ok, func(e *xdr.Encoder) {
			session := a.Session // a slice of a would move it to the heap
			e.Fixed(session[:])
			e.Uint32(a.Sequence)
			e.Uint32(a.Slot)
			e.Uint32(highest)
			e.Uint32(target)
			e.Uint32(flags)
		}
	}
}

// summary is a checksum of the caller and the first operations after SEQUENCE.
func (c *compound) summary(d *xdr.Decoder) uint32 {
	rest := c.call.Args[len(c.call.Args)-d.Remaining():]
	head := binary.BigEndian.AppendUint32(make([]byte, 0, 8), c.call.Cred.UID)
	head = binary.BigEndian.AppendUint32(head, uint32(len(rest)))
	return crc32.Update(shortcrc.Sum(head), crc32.IEEETable, rest[:min(len(rest), 512)])
}
