package fsop

import (
	"bytes"
	"encoding/binary"
	"math"
)

// Summary is what replicas count of an operation for bfsd top.
type Summary struct {
	Kind    Kind
	Machine []byte // part of the encoding; at most MachineMax bytes
	Bytes   int    // that a Write or SetXattr carries, or a Read asks for
}

// Summarise reads an encoded operation, which may have an arrival, without allocating. It returns
// the zero Summary for an envelope that is invalid, or not encoded as by EncodeOp.
func Summarise(op []byte) Summary {
	_, op = cutCall(cutPlace(op))
	if len(op) >= 3 && op[0] == groupsMark {
		groups := int(binary.BigEndian.Uint16(op[1:]))
		op = op[min(3+4*groups, len(op)):]
	}
	c := newCursor(op)
	c.Byte() // the array of envelope and arguments
	c.FixArray(5)
	s := Summary{Kind: Kind(c.UintUpTo(math.MaxUint8))}
	c.FixArray(3)
	c.skipNumbers(2) // user and group
	groups, _ := c.Array(LookedUpMax)
	c.skipNumbers(groups)
	s.Machine = bytes.TrimSuffix(c.Raw(), []byte(ownHostMark))
	c.skipNumbers(2) // caller and transaction id
	if c.Err() != nil || len(s.Machine) > MachineMax {
		return Summary{}
	}
	if s.Kind == KindSetXattr {
		c.FixArray(4)
		c.handle()
		c.skipNumbers(1) // how
		c.Raw()          // the name
		s.Bytes = len(c.data())
	}
	if s.Kind != KindRead && s.Kind != KindWrite {
		return s
	}
	c.FixArray(3)
	c.handle()
	c.skipNumbers(1) // the offset
	if s.Kind == KindRead {
		s.Bytes = int(min(c.Uint32(), IOMax))
	} else {
		s.Bytes = len(c.data())
	}
	return s
}

// CopiedBytes returns the data that a CopyRange has written, by its encoded result, and allocates
// nothing. The result's count includes holes, so it is capped at what one call can copy, and at
// what the file has stored.
func CopiedBytes(result []byte) int {
	if hasAnswer(result) {
		result = result[answerLen:]
	}
	c := newCursor(result)
	c.FixArray(3)
	c.skipNumbers(1) // the status
	c.FixArray(2)
	if !c.SkipNil() {
		c.FixArray(3)
		c.Uint64() // the size, mtime and ctime before
		c.Int64()
		c.Int64()
	}
	var after Attr
	if !c.SkipNil() {
		c.attrInto(&after)
	}
	count := c.Uint64()
	if c.Err() != nil {
		return 0
	}
	return int(min(count, after.Used, CopyMax))
}

// ChangesLocks reports whether the operation takes, renews or frees locks.
func (s Summary) ChangesLocks() bool {
	o := s.Kind.operation()
	return o != nil && o.effect == changesLocks
}

func (c *cursor) skipNumbers(n int) {
	for range n {
		c.Uint64()
	}
}
