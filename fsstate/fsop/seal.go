package fsop

import (
	"fmt"
	"slices"
)

// Write-once directories. A file in one is sealed by its ctime: once that is old enough, every call
// that would alter it fails, so it stays old. docs/archive.md has the rules for users.

// LevelSeals is the level from which a policy may have seals. Caches are not concerned.
const LevelSeals FeatureLevel = 11

// The limits of a Seal's times.
const (
	SealAfterMin = Second
	KeepMax      = 36525 * Day // a hundred years
)

// SealedDirsMax bounds the directories below one that becomes write-once.
const SealedDirsMax = 4096

// Seal is the rule for a directory with everything below it, except what is below another Seal's
// directory. One without times protects nothing. Seals are a list beside the exports, so that no
// change of those lifts one.
type Seal struct {
	Path  string // as Export.Path
	Dir   uint64 // as Export.Dir
	After Time   // for how long a file must have been unchanged
	Keep  Time   // from its last change
}

// Protects reports whether a seal, which may be nil, has times.
func (s *Seal) Protects() bool { return s != nil && s.Keep > 0 }

// Holds reports whether a file with a ctime is sealed. A ctime in the future counts, too, so that
// files stay sealed when clocks jump back.
func (s *Seal) Holds(ctime, now Time) bool {
	age := now - ctime
	return s.Protects() && max(age, -age) >= s.After && age < s.Keep
}

// CheckSeals verifies what does not depend on the state.
func CheckSeals(seals []Seal) error {
	if len(seals) > ExportsMax {
		return fmt.Errorf("%d write-once directories and exceptions, %d at most", len(seals), ExportsMax)
	}
	for i, s := range seals {
		if _, err := (&Export{Path: s.Path}).check(); err != nil {
			return fmt.Errorf("%q: %w", Clipped(s.Path), err)
		}
		if slices.ContainsFunc(seals[:i], func(o Seal) bool { return o.Path == s.Path }) {
			return fmt.Errorf("%q has two seals", Clipped(s.Path))
		}
		exception := s.After == 0 && s.Keep == 0
		ordered := SealAfterMin <= s.After && s.After < s.Keep && s.Keep <= KeepMax
		if !exception && !ordered {
			return fmt.Errorf("%q: seal_after must be a second at least, and keep longer, but 100 years at most", Clipped(s.Path))
		}
	}
	return nil
}

// Target is an object, or with a Name the entry of a directory.
type Target struct {
	Object Handle
	Name   string
}

// TargetsOf returns the existing objects whose ctime an operation may alter, apart from the
// directories that get or lose a name. An unused Target is zero.
func TargetsOf(args Args) [2]Target {
	if !WritesFiles(args) {
		return [2]Target{}
	}
	switch a := args.(type) {
	case *Create:
		if a.How == Unchecked && a.Set.Size != nil {
			return [2]Target{{a.Dir, a.Name}}
		}
		return [2]Target{}
	case *Mkdir, *Symlink, *Mknod, *Rmdir:
		return [2]Target{}
	case *Remove:
		return [2]Target{{a.Dir, a.Name}}
	case *Rename:
		return [2]Target{{a.FromDir, a.FromName}, {a.ToDir, a.ToName}}
	}
	return [2]Target{{Object: *ObjectsOf(args)[0]}}
}

// GetSeals reads the seals.
type GetSeals struct{}

// GetSealsResult answers GetSeals.
type GetSealsResult struct {
	Head
	Version   uint64 // of the policy
	Seals     []Seal
	Unlimited []string // the paths of those that protect, and have no quota of bytes
}

// FindSeal asks whether a file was sealed at the time of the last change, for a front end's log.
type FindSeal struct{ Target Target }

// FindSealResult answers FindSeal.
type FindSealResult struct {
	Head
	Path  string // of the seal
	Until Time   // 0: the file is not sealed
}

// Kind implements Args.
func (*GetSeals) Kind() Kind { return KindGetSeals }

// Kind implements Args.
func (*FindSeal) Kind() Kind { return KindFindSeal }
