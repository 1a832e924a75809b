package exports

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/replica/config"
)

// Omission is a right that an entry gives only by a field that it leaves out, although the entry is
// meant to restrict. An entry inherits nothing from the one that applied before it.
type Omission struct {
	Entry    int           // its index
	Field    string        // front_ends, squash or read_only
	FrontEnd fsop.FrontEnd // whose clients gain; fsop.LocalFrontEnd stands for those that no export names
}

// Omitted returns an omission in a policy that replaces another; nil if there is none. after is the
// state's form of written.
func Omitted(before, after []fsop.Export, written []config.Export) *Omission {
	old, now := newPolicy(before), newPolicy(after)
	all := everyone(old, now)
	for i := range after {
		e, w := &after[i], &written[i]
		oldHere, nowHere := old.at(e.Path), now.at(e.Path)
		isNew := !slices.Contains(Paths(before), e.Path)
		// The entry restricts callers whom it serves, or keeps others out of a new export.
		limits, excludes := false, false
		for _, c := range all {
			had, has := old.first(c.before&oldHere), now.first(c.after&nowHere)
			// An operator who names machines may not think of the own hosts.
			overlooked := len(w.Machines) > 0 && c.machine.IsLoopback()
			limits = limits || (has == e && !givesNoMore(had, e))
			excludes = excludes || (isNew && has == nil && had != nil && !overlooked)
		}
		namesNobody := len(w.FrontEnds) == 0 && len(w.Machines) == 0
		limits = limits || (namesNobody && (e.ReadOnly || e.Squash != fsop.SquashNone))
		for _, c := range all {
			if now.first(c.after&nowHere) != e || (!limits && !excludes) {
				continue
			}
			if field := givenBy(w, e, old.first(c.before&oldHere), limits); field != "" {
				return &Omission{i, field, c.frontEnd}
			}
		}
	}
	return nil
}

// givenBy returns the omitted field by which an entry gives callers more than they had; "" if none does.
func givenBy(written *config.Export, e, had *fsop.Export, limits bool) string {
	readOnly := *e
	readOnly.ReadOnly = true
	switch {
	case givesNoMore(e, had):
		return ""
	case len(written.FrontEnds) == 0:
		return "front_ends"
	case had == nil:
		return ""
	case written.Squash == "" && !givesNoMore(&readOnly, had):
		return "squash"
	case limits && had.ReadOnly && !e.ReadOnly && !written.Writable:
		return "read_only"
	}
	return ""
}
