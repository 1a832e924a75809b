package terminal

import (
	"fmt"
	"math/big"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

// Integer is a type in which things are counted.
type Integer interface {
	~int | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// Count formats a number of things, such as "1 file" or "2 directories". The noun is singular, and
// its last word takes the plural. The digits are not grouped, so that scripts can read them.
func Count[N Integer](n N, noun string) string {
	return fmt.Sprintf("%d %s", n, Noun(n, noun))
}

// Noun is Count without the number.
func Noun[N Integer](n N, noun string) string {
	if n == 1 {
		return noun
	}
	return english.PluralWord(2, noun, "")
}

// Grouped formats a number with a comma between each three digits.
func Grouped(n uint64) string { return humanize.BigComma(new(big.Int).SetUint64(n)) }

// Inodes is Count for things that may be files or directories.
func Inodes[N Integer](n N) string {
	if n == 1 {
		return "1 file or directory"
	}
	return fmt.Sprintf("%d files and directories", n)
}

// List formats a noun with the names that it stands for, such as "replicas 1, 2 and 3".
func List(noun string, names []string) string {
	return Noun(len(names), noun) + " " + english.WordSeries(names, "and")
}
