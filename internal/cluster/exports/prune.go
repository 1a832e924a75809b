package exports

import (
	"slices"

	"bfsd/fsstate"
	"bfsd/internal/core/fsop"
)

// The functions of this file take out what revoked machines have left. They change nobody's rights,
// and each front end still serves the files that it served: only then may it free the locks of a
// revoked machine.

func isVacant(e *fsstate.Export) bool { return slices.Equal(e.Machines, []string{fsop.NoMachine}) }

// Vacated returns the directories with an entry that has lost its last machine.
func Vacated(exports []fsstate.Export) []string {
	return Paths(slices.DeleteFunc(slices.Clone(exports), func(e fsstate.Export) bool { return !isVacant(&e) }))
}

// Paths returns the exported directories, sorted.
func Paths(exports []fsstate.Export) (dirs []string) {
	for _, e := range exports {
		dirs = append(dirs, e.Path)
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// Above returns the exported directory that a directory belongs to; "" if there is none.
func Above(exports []fsstate.Export, dir string) string {
	p := newPolicy(exports)
	if e := p.first(p.at(dir)); e != nil {
		return e.Path
	}
	return ""
}

// Prune returns exports without needless entries for no machine. All directories stay exported.
func Prune(exports []fsstate.Export) []fsstate.Export {
	for i, e := range slices.Backward(exports) {
		if !isVacant(&e) {
			continue
		}
		rest := slices.Concat(exports[:i], exports[i+1:])
		if Above(rest, e.Path) == e.Path && newPolicy(rest).servesAll(&e) {
			exports = rest
		}
	}
	return exports
}

// Merge returns exports in which a directory belongs to the one above it. ok is false if their
// rules differ.
func Merge(exports []fsstate.Export, dir string) (merged []fsstate.Export, ok bool) {
	merged = slices.DeleteFunc(slices.Clone(exports), func(e fsstate.Export) bool { return e.Path == dir })
	old, now := newPolicy(exports), newPolicy(merged)
	own, above := old.at(dir), now.at(dir)
	differs := slices.ContainsFunc(everyone(old, now), func(c clients) bool {
		return !sameRights(old.first(c.before&own), now.first(c.after&above))
	})
	unserved := slices.ContainsFunc(exports, func(e fsstate.Export) bool { return e.Path == dir && !now.servesAll(&e) })
	return merged, !differs && !unserved
}

// servesAll reports whether each front end of an entry serves the entry's directory.
func (p *policy) servesAll(e *fsstate.Export) bool {
	here, frontEnds := p.at(e.Path), e.FrontEnds
	if len(frontEnds) == 0 {
		frontEnds = []fsstate.FrontEnd{fsstate.LocalFrontEnd} // stands for those that no export names
	}
	return !slices.ContainsFunc(frontEnds, func(f fsstate.FrontEnd) bool { return f != fsstate.NoFrontEnd && here&p.through(f) == 0 })
}
