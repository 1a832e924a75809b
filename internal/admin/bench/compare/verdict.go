package compare

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// verdict is the result in one sentence.
func verdict(others []Column, base Column) string {
	if base.Total == nil || base.Total.Median <= 0 {
		return base.Name + " completed no run, so there is nothing to compare with."
	}
	if len(others) == 0 {
		return fmt.Sprintf("%s took %s seconds.", base.Name, number(base.Total.Median, 3))
	}
	var clauses []string
	for _, c := range others {
		clauses = append(clauses, clause(c, base))
	}
	return strings.Join(clauses, "; ") + "."
}

func clause(c, base Column) string {
	if c.Total == nil {
		return c.Name + " completed no run"
	}
	text := fmt.Sprintf("%s took %s times as long as %s", c.Name, times(c.Total, base.Total), base.Name)
	switch {
	case c.Total.Min == c.Total.Max || base.Total.Min == base.Total.Max: // no two runs take equally long
		return text + ", but a single run does not show how much the times vary"
	case c.Total.Min <= base.Total.Max && base.Total.Min <= c.Total.Max:
		return text + ", but their ranges overlap, so the difference may be noise"
	default:
		return text
	}
}

// Wrap breaks a paragraph into lines that fit the table's width, at spaces where it can. It counts
// bytes, as no character takes more columns than it has bytes.
func Wrap(paragraph string) string {
	var lines strings.Builder
	for len(paragraph) > lineWidth {
		end := strings.LastIndexByte(paragraph[:lineWidth+1], ' ')
		if end <= 0 {
			end = lineWidth
			for end > lineWidth-utf8.UTFMax && !utf8.RuneStart(paragraph[end]) {
				end--
			}
		}
		lines.WriteString(paragraph[:end] + "\n")
		paragraph = strings.TrimPrefix(paragraph[end:], " ")
	}
	return lines.String() + paragraph + "\n"
}
