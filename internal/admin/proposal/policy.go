package proposal

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/exports"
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

func (t *text) entries(policy []fsop.Export) (lines []string) {
	for i := range policy {
		e := &policy[i]
		access := either(e.ReadOnly, "read-only", "read and write")
		lines = append(lines, fmt.Sprintf("%s, %s, %s, through %s, for %s", terminal.QuoteASCII(e.Path), access, users(e), t.frontEnds(e), machines(e)))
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
			return "the new " + terminal.QuoteASCII(o.Add[i].Name)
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
	var paths []string
	for _, s := range slices.Concat(now.Seals, *o.Seals) {
		paths = append(paths, s.Path)
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		t.seal(terminal.QuoteASCII(path), exports.SealAt(now.Seals, path), exports.SealAt(*o.Seals, path))
	}
	return nil
}

// seal compares the rules that apply to a directory. They may be those of one above it, or nil.
func (t *text) seal(dir string, old, next *fsop.Seal) {
	times := func(s *fsop.Seal) string {
		return fmt.Sprintf("files are sealed after %s, and kept for %s", exports.Period(s.After), exports.Period(s.Keep))
	}
	switch {
	case !old.Protects() && !next.Protects():
		t.say("%s is not write-once, as before.", dir)
	case !old.Protects():
		t.say("%s becomes write-once: %s.", dir, times(next))
	case !next.Protects():
		t.say("WARNING: %s stops being write-once, so its files can be changed and removed. Until now, %s.", dir, times(old))
	case old.After == next.After && old.Keep == next.Keep:
		t.say("%s stays write-once: %s.", dir, times(old))
	default:
		weaker := next.Keep < old.Keep || next.After > old.After
		t.say("%s%s gets other times: %s. Until now, %s.", either(weaker, "WARNING: ", ""), dir, times(next), times(old))
	}
}
