package conformance

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// runInTurn runs a case on two machines that mount the same files, and on the reference. "via 0" continues on this machine, and
// "via 1" on its partner. At the end both must see the same tree.
func (c *client) runInTurn(t *testing.T, one *Case) pair {
	t.Helper()
	c.batches++
	request := func(on *client, root string, resume bool, steps []string) *Transcript {
		t.Helper()
		var result [][]Transcript
		in := RunRequest{Dirs: [][]string{{fmt.Sprintf("%s/run%d", root, c.batches)}}, Cases: []Case{{Steps: steps}}, Resume: resume}
		if err := on.guest.Call(t.Context(), "conformance.run", in, &result, nil); err != nil {
			t.Fatal(err)
		}
		return &result[0][0]
	}
	expected := request(c, c.reference, false, one.Steps)
	got, on := request(c, c.mount, false, nil), c // makes the directories
	for rest := one.Steps; len(rest) > 0; {
		switch rest[0] {
		case "via 0":
			on = c
		case "via 1":
			on = c.partner
		}
		end := len(rest)
		if next := slices.IndexFunc(rest[1:], func(step string) bool { return strings.HasPrefix(step, "via ") }); next >= 0 {
			end = next + 1
		}
		got.Outcomes = append(got.Outcomes, request(on, on.mount, true, rest[:end]).Outcomes...)
		rest = rest[end:]
	}
	got.Tree = request(c, c.mount, true, nil).Tree
	if there := request(c.partner, c.partner.mount, true, nil).Tree; !slices.Equal(there, got.Tree) {
		got.Tree = append(got.Tree, "but the other machine sees: "+strings.Join(there, "; "))
	}
	return pair{one, got, expected}
}
