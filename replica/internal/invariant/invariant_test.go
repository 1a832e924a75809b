package invariant

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// A failure names a number, which must lead to one line of PROTOCOL.md.
func TestTheProtocolListsEachInvariant(t *testing.T) {
	text, err := os.ReadFile("../../pbft/PROTOCOL.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## Invariants\n")
	rows := regexp.MustCompile(`(?m)^\| (\d+) \|`).FindAllStringSubmatch(section, -1)
	if len(rows) != int(OneOrigin) {
		t.Errorf("PROTOCOL.md lists %d invariants, this package %d", len(rows), OneOrigin)
	}
	for i, row := range rows {
		if row[1] != strconv.Itoa(i+1) {
			t.Errorf("row %d has the number %s", i+1, row[1])
		}
	}
}
