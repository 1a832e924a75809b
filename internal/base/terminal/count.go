package terminal

import (
	"fmt"

	"github.com/dustin/go-humanize/english"
)

// Integer is a type in which things are counted.
type Integer interface {
	~int | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// Count formats a number of things, such as "1 file" or "2 directories". The noun is singular, and
// its last word takes the plural. The digits are not grouped, so that scripts can read them.
func Count[N Integer](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %s", n, english.PluralWord(2, noun, ""))
}
