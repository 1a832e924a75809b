package proposal

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
)

// policy shows the whole new policy, because the order of its entries counts, too.
func (t *text) policy(step fsop.Step, o *fsop.PolicyCommand) error {
	now, err := ask[*fsop.GetPolicyResult](t.Situation, &fsop.GetPolicy{})
	if err != nil {
		return err
	}
	if now.Policy.Version != o.Replaces {
		return Outdated(step)
	}
	t.say("Replace the export policy. Of several entries for a directory, the first that matches applies.")
	before, after := t.entries(now.Policy.Exports), t.entries(o.Exports)
	for _, entry := range after {
		t.say("  %s %s", either(slices.Contains(before, entry), "stays:", "NEW:  "), entry)
	}
	for _, entry := range before {
		if !slices.Contains(after, entry) {
			t.say("  ENDS:  %s", entry)
		}
	}
	stayed := func(all, other []string) []string {
		return slices.DeleteFunc(slices.Clone(all), func(entry string) bool { return !slices.Contains(other, entry) })
	}
	if !slices.Equal(stayed(before, after), stayed(after, before)) {
		t.say("  WARNING: the entries that stay change their order.")
	}
	if o.Seals == nil {
		return nil
	}
	return t.seals(step, o)
}

func (t *text) entries(exports []fsop.Export) (lines []string) {
	for i := range exports {
		e := &exports[i]
		access := either(e.ReadOnly, "read-only", "read and write")
		lines = append(lines, fmt.Sprintf("%s, %s, %s, through %s, for %s", quoted(e.Path), access, users(e), t.frontEnds(e), machines(e)))
	}
	return lines
}

func users(e *fsop.Export) string {
	anonymous := fmt.Sprintf("as user %d and group %d", e.AnonUID, e.AnonGID)
	switch e.Squash {
	case fsop.SquashRoot:
		return "root " + anonymous
	case fsop.SquashAll:
		return "everybody " + anonymous
	default:
		return "as any user, also root"
	}
}

func (t *text) frontEnds(e *fsop.Export) string {
	if len(e.FrontEnds) == 0 {
		return "every front end"
	}
	var names []string
	for _, id := range e.FrontEnds {
		names = append(names, t.frontEnd(id))
	}
	return strings.Join(names, " and ")
}

// frontEnd also knows the gateways that the proposal adds.
func (t *text) frontEnd(id fsop.FrontEnd) string {
	if id == fsop.NoFrontEnd {
		return "no front end"
	}
	if t.client(id) != nil {
		return t.Name(id)
	}
	for _, step := range t.steps {
		o, changesMembers := step.Command.(*fsop.SettingsCommand)
		if !changesMembers {
			continue
		}
		if i := slices.IndexFunc(o.Add, func(m fsop.Member) bool { return m.ID == id }); i >= 0 {
			return "the new " + quoted(o.Add[i].Name)
		}
	}
	return t.Name(id)
}

// machines takes an entry that fsop.CommandOf has checked, so its names need no quotes.
func machines(e *fsop.Export) string {
	if len(e.Machines) == 0 || slices.Equal(e.Machines, fsop.OwnHost()) {
		return "the front end's own host"
	}
	var names []string
	for _, m := range fsop.Machines(e.Machines) {
		if m.Key.IsValid() { // another key under a known name must show
			m.Name = fmt.Sprintf("%s (key %v)", m.Name, m.Key)
		}
		names = append(names, m.Name)
	}
	return strings.Join(names, " and ")
}

// seals says which directories become or stop being write-once.
func (t *text) seals(step fsop.Step, o *fsop.PolicyCommand) error {
	now, err := ask[*fsop.GetSealsResult](t.Situation, &fsop.GetSeals{})
	if err != nil {
		return err
	}
	if now.Version != o.Replaces {
		return Outdated(step)
	}
	find := func(seals []fsop.Seal, path string) *fsop.Seal {
		if i := slices.IndexFunc(seals, func(s fsop.Seal) bool { return s.Path == path }); i >= 0 {
			return &seals[i]
		}
		return nil
	}
	for _, next := range *o.Seals {
		t.seal(next.Path, find(now.Seals, next.Path), &next)
	}
	for _, old := range now.Seals {
		if find(*o.Seals, old.Path) == nil {
			t.seal(old.Path, &old, nil)
		}
	}
	return nil
}

// seal describes the rule of one directory, which either policy may lack.
func (t *text) seal(path string, old, next *fsop.Seal) {
	times := func(s *fsop.Seal) string {
		return fmt.Sprintf("files are sealed after %s, and kept for %s", span(s.After), span(s.Keep))
	}
	dir := quoted(path)
	switch {
	case old != nil && next != nil && old.After == next.After && old.Keep == next.Keep:
		t.say("%s stays %s.", dir, either(old.Protects(), "write-once: "+times(old), "an exception, which is not write-once"))
	case old.Protects() && next.Protects():
		weaker := next.Keep < old.Keep || next.After > old.After
		t.say("%s%s changes its times: %s. Until now, %s.", either(weaker, "WARNING: ", ""), dir, times(next), times(old))
	case next.Protects():
		t.say("%s becomes write-once: %s.", dir, times(next))
	case old.Protects():
		t.say("WARNING: %s stops being write-once by its own rule, so its files may be changed and removed. Until now, %s.", dir, times(old))
	case next != nil:
		t.say("WARNING: %s becomes an exception: its files may be changed and removed, also if a directory above it is write-once.", dir)
	default:
		t.say("%s is no exception any more: the rule of the directory above it applies.", dir)
	}
}
