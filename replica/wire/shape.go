package wire

import (
	"fmt"

	"bfsd/internal/base/msgpack"
)

// maxDepth is the deepest nesting of arrays that any message needs.
const maxDepth = 8

// checkShape validates msgpack bytes without allocating: only arrays, unsigned integers, booleans, nil and byte
// strings; no array that claims more elements than there are bytes left; bounded depth; an outermost array of the given
// number of elements; no trailing bytes. So the decoder's allocation and recursion stay within a multiple of its input.
func checkShape(b []byte, fields int) error {
	c := newCursor(b)
	if n, present := c.Array(MaxFrame); !present || n != fields {
		c.Fail(fmt.Errorf("not an array of %d", fields))
	}
	c.skip(fields, 1)
	return c.Done()
}

// skip reads the n elements of an array at a depth.
func (c *cursor) skip(n, depth int) {
	if depth > maxDepth {
		c.Fail(fmt.Errorf("arrays nested deeper than %d", maxDepth))
	}
	for ; n > 0 && c.Err() == nil; n-- {
		ahead := *c
		switch m := ahead.Byte(); {
		case m&0xf0 == msgpack.FixArray, m == 0xdc, m == 0xdd: // array
			elements, _ := c.Array(MaxFrame)
			c.skip(elements, depth+1)
		case m >= 0xc4 && m <= 0xc6: // byte string
			if size := len(c.Bin()); size > MaxFrame {
				c.Fail(fmt.Errorf("length %d exceeds %d", size, MaxFrame))
			}
		case m == 0xc2, m == 0xc3: // false, true
			c.Bool()
		default:
			c.Uint64() // takes nil, and refuses all other types
		}
	}
}
