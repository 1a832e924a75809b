package conformance

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// pair holds a case's transcripts on the mount and on the reference.
type pair struct {
	c                *Case
	mount, reference *Transcript
}

// finding is a difference between the mount and the reference, or between the reference and the expected outcome.
type finding struct {
	kind string // equal for findings that probably have the same cause
	text string
}

// compare returns the findings of a case. met counts the occurrences of each known difference.
func (p pair) compare(known []difference, met []int) []finding {
	var found []finding
	excused, last := false, len(p.c.Steps)-1
	for i, line := range p.c.Steps {
		s, err := Parse(line)
		if err != nil {
			return []finding{{"script", err.Error()}}
		}
		m, r := p.mount.Outcomes[i], p.reference.Outcomes[i]
		switch d := (&diff{&s, m, r}); {
		case s.Want != "" && !r.is(s.Want):
			found = append(found, finding{name("reference", s.Op, r), fmt.Sprintf("  step %d: %s\n    reference: %v", i, short(line), r)})
		case m == r:
			continue
		case d.oneOf(known, met):
			excused = true
			continue
		default:
			found = append(found, finding{name(s.As == "root", s.Op, m.Err, r.Err), fmt.Sprintf("  step %d: %s\n    mount:     %v\n    reference: %v", i, short(line), m, r)})
		}
		if len(found) == 1 {
			last = i
		}
	}
	if !excused {
		found = append(found, compareTrees(p.mount.Tree, p.reference.Tree)...)
	}
	if len(found) == 0 {
		return nil
	}
	steps := make([]string, last+1)
	for i, s := range p.c.Steps[:last+1] {
		steps[i] = fmt.Sprintf("    %2d  %s", i, short(s))
	}
	for i := range found {
		found[i].text = fmt.Sprintf("case %s\n%s\n  of\n%s", p.c.Name, found[i].text, strings.Join(steps, "\n"))
	}
	return found
}

// oneOf reports whether a difference is known, and counts it in met.
func (d *diff) oneOf(known []difference, met []int) bool {
	for i := range known {
		if known[i].Is(d) {
			met[i]++
			return true
		}
	}
	return false
}

func (o Outcome) is(want string) bool {
	if want == "ok" {
		return o.Err == ""
	}
	return o.String() == want
}

func compareTrees(mount, reference []string) []finding {
	var found []finding
	only := func(have, other []string, where string) {
		for _, line := range have {
			if !slices.Contains(other, line) {
				found = append(found, finding{where, fmt.Sprintf("  left on the %s: %s", where, short(line))})
			}
		}
	}
	only(mount, reference, "mount only    ")
	only(reference, mount, "reference only")
	return found
}

// short truncates long lines.
func short(line string) string {
	const most = 300
	if len(line) > most {
		return fmt.Sprintf("%s… (%d bytes)", line[:most], len(line))
	}
	return line
}

// batch is the number of cases in one call to the guest.
const batch = 200

// check runs cases and reports the first finding of each kind.
func (c *client) check(t *testing.T, cases []Case, met []int) {
	t.Helper()
	kinds := map[string]int{}
	bad := 0
	for part := range slices.Chunk(cases, batch) {
		for _, p := range c.run(t, part) {
			found := p.compare(c.known, met)
			if len(found) > 0 {
				bad++
			}
			for _, f := range found {
				if kinds[f.kind]++; kinds[f.kind] == 1 {
					t.Error(f.text)
				}
			}
		}
	}
	if bad > 0 {
		t.Errorf("%d of %d cases differ, in %d ways", bad, len(cases), len(kinds))
	}
}
