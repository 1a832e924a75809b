package mirror

import (
	"errors"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
)

// CheckLevel is CheckSuperblock for the draft.
func (m *Mirror) CheckLevel() error { return CheckSuperblock(m.superblock()) }

// superblock returns the first value of the draft; nil if it cannot be read.
func (m *Mirror) superblock() (first []byte) {
	_, _ = m.pairs(tree.Key{}, tree.Key{}, func(key, value []byte) { // damage is the scrub's to report
		if tree.ParseKey(key) == (tree.Key{}) {
			first = value
		}
	})
	return first
}

// loadSuperblock returns a state that has only its first value.
func loadSuperblock(value []byte) (*fsstate.FS, error) {
	fs := fsstate.New(fsstate.Config{})
	return fs, fs.Load(func(yield func(key, value []byte) bool) { yield(tree.Key{}.Append(nil), value) })
}

// CheckSuperblock fails with fsop.ErrTooOld if the first value of a state names a later feature level
// than this program knows. It leaves all other faults to those who load the state.
func CheckSuperblock(value []byte) error {
	_, err := loadSuperblock(value)
	if later, ok := errors.AsType[*fsop.LevelError](err); ok {
		return later
	}
	return nil
}
