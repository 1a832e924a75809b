package audit

import (
	"encoding/base32"
	"encoding/binary"
	"errors"
	"hash/crc32"

	"bfsd/fsstate/fsop"
)

// Cursor is a position in the audit log, from which another Follower can resume. Scripts store its
// text, so later releases must read it.
type Cursor struct {
	number  uint64    // all records with lower numbers are done
	part    uint64    // how many records with this number are done; 0: all
	time    fsop.Time // no record that is done is newer, and none that is not is older
	checked uint64    // the merged changes up to this number are done
	began   fsop.Time // lastBreak, which changes if the log was off or the state replaced
}

const cursorFormat = 1

// cursorText has no character that a shell or a parser of flags treats specially.
var cursorText = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// String returns the text that ParseCursor reads. It has a checksum, because a damaged cursor
// would skip records silently.
func (c Cursor) String() string {
	b := []byte{cursorFormat}
	for _, n := range []uint64{c.number, c.part, c.number - uint64(c.time), c.number - c.checked, uint64(c.began)} {
		b = binary.AppendUvarint(b, n)
	}
	return cursorText.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

var errCursor = errors.New("not a cursor that bfsd audit log --follow has given")

// ParseCursor is the inverse of Cursor.String.
func ParseCursor(text string) (Cursor, error) {
	b, err := cursorText.DecodeString(text)
	if err != nil || len(b) == 0 {
		return Cursor{}, errCursor
	}
	var fields [5]uint64
	b = b[1:]
	for i := range fields {
		n, size := binary.Uvarint(b)
		if size <= 0 {
			return Cursor{}, errCursor
		}
		fields[i], b = n, b[size:]
	}
	number := fields[0]
	c := Cursor{number: number, part: fields[1], time: fsop.Time(number - fields[2]), checked: number - fields[3], began: fsop.Time(fields[4])}
	if c.String() != text { // compares the format and the checksum
		return Cursor{}, errCursor
	}
	return c, nil
}

// covers reports whether a record is done. nth counts the records of its number, from 1.
func (c Cursor) covers(number, nth uint64) bool {
	if number != c.number {
		return number < c.number
	}
	return c.part == 0 || nth <= c.part
}
