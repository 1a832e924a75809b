package exports

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/replica/config"
)

// A policy file has seal_after and keep in its entries, and the state has a list of seals. The
// functions of this file convert between them.

// SealAt returns the seal that decides about a directory; nil if there is none.
func SealAt(seals []fsop.Seal, dir string) (nearest *fsop.Seal) {
	for i, s := range seals {
		if fsop.IsBelow(dir, s.Path) && (nearest == nil || len(s.Path) > len(nearest.Path)) {
			nearest = &seals[i]
		}
	}
	return nearest
}

// ShowSeals gives each entry the times that apply to its directory.
func ShowSeals(entries []config.Export, seals []fsop.Seal) {
	for i := range entries {
		if s := SealAt(seals, entries[i].Path); s.Protects() {
			entries[i].SealAfter, entries[i].Keep = Period(s.After), Period(s.Keep)
		}
	}
}

// Seals returns those that the valid entries of a file ask for, sorted by path. before and exported
// are the seals and exports in force.
func Seals(entries []config.Export, before []fsop.Seal, exported []fsop.Export) []fsop.Seal {
	var wanted []fsop.Seal
	for _, e := range entries {
		after, keep, _ := e.Times()
		wanted = append(wanted, fsop.Seal{Path: e.Path, After: fsop.Time(after), Keep: fsop.Time(keep)})
	}
	for _, s := range before {
		if !slices.Contains(Paths(exported), s.Path) { // it has no entry that the file could have left out
			wanted = append(wanted, fsop.Seal{Path: s.Path, After: s.After, Keep: s.Keep})
		}
	}
	slices.SortStableFunc(wanted, func(a, b fsop.Seal) int { return cmp.Compare(a.Path, b.Path) })
	wanted = slices.CompactFunc(wanted, func(a, b fsop.Seal) bool { return a.Path == b.Path })

	seals := []fsop.Seal{}
	for _, s := range wanted {
		// A directory that has had a seal keeps one without times, so that it can get them back with its files.
		listed := slices.ContainsFunc(before, func(b fsop.Seal) bool { return b.Path == s.Path })
		if listed || !sameTimes(&s, SealAt(seals, s.Path)) {
			seals = append(seals, s)
		}
	}
	return seals
}

// sameTimes compares seals, which may be nil.
func sameTimes(a, b *fsop.Seal) bool {
	a, b = cmp.Or(a, new(fsop.Seal)), cmp.Or(b, new(fsop.Seal))
	return a.After == b.After && a.Keep == b.Keep
}

// SameSeals reports whether two lists have the same paths and times.
func SameSeals(a, b []fsop.Seal) bool {
	return slices.EqualFunc(a, b, func(a, b fsop.Seal) bool { return a.Path == b.Path && sameTimes(&a, &b) })
}

// Unsealed returns a directory that is write-once before a change, but not after it; "" if there is none.
func Unsealed(before, after []fsop.Seal) string {
	for _, s := range slices.Concat(before, after) {
		if SealAt(before, s.Path).Protects() && !SealAt(after, s.Path).Protects() {
			return s.Path
		}
	}
	return ""
}

// Shortened returns a directory that stays write-once, but keeps its files for less time; "" if there is none.
func Shortened(before, after []fsop.Seal) string {
	for _, s := range slices.Concat(before, after) {
		old, next := SealAt(before, s.Path), SealAt(after, s.Path)
		if old.Protects() && next.Protects() && next.Keep < old.Keep {
			return s.Path
		}
	}
	return ""
}

// Period writes a time as a policy file has it, such as 2557d or 1h30m.
func Period(t fsop.Time) string {
	if t%fsop.Day == 0 {
		return fmt.Sprintf("%dd", t/fsop.Day)
	}
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(time.Duration(t).String())
}
