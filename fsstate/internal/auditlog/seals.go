package auditlog

import (
	"fmt"
	"slices"

	"bfsd/fsstate/fsop"
)

// PolicyChange is a command for the export policy that has seals, with those that it replaces.
type PolicyChange struct {
	Version       uint64
	Before, After []fsop.Seal
}

// texts has one for the policy, and one for each directory whose own rule changes.
func (c PolicyChange) texts() []string {
	all := []string{policyText(c.Version)}
	say := func(path, rule string) {
		const command = "export-policy set: "
		all = append(all, command+path[:min(len(path), commandMax-len(command)-len(rule))]+rule)
	}
	for _, s := range c.After {
		same := func(old fsop.Seal) bool { return old.Path == s.Path && old.After == s.After && old.Keep == s.Keep }
		switch {
		case slices.ContainsFunc(c.Before, same):
		case s.Protects():
			say(s.Path, " is write-once, with "+timesOf(s))
		default:
			say(s.Path, " is not write-once")
		}
	}
	for _, old := range c.Before {
		switch {
		case slices.ContainsFunc(c.After, func(s fsop.Seal) bool { return s.Path == old.Path }):
		case old.Protects():
			say(old.Path, " loses its "+timesOf(old))
		default:
			say(old.Path, " is no exception any more")
		}
	}
	return all
}

func policyText(version uint64) string { return fmt.Sprint("export-policy set: version ", version) }

func timesOf(s fsop.Seal) string {
	span := func(t fsop.Time) string {
		if t%fsop.Day == 0 {
			return fmt.Sprintf("%dd", t/fsop.Day)
		}
		return fmt.Sprintf("%ds", t/fsop.Second)
	}
	return "seal_after " + span(s.After) + " and keep " + span(s.Keep)
}
