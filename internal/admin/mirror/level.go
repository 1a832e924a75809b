package mirror

import (
	"errors"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
)

// CheckLevel is CheckSuperblock for the draft.
func (m *Mirror) CheckLevel() (err error) {
	_, _ = m.pairs(tree.Key{}, tree.Key{}, func(key, value []byte) { // damage is the scrub's to report
		if tree.ParseKey(key) == (tree.Key{}) {
			err = CheckSuperblock(value)
		}
	})
	return err
}

// CheckSuperblock fails with fsop.ErrTooOld if the first value of a state names a later feature level
// than this program knows. It leaves all other faults to those who load the state.
func CheckSuperblock(value []byte) error {
	err := fsstate.New(fsstate.Config{}).Load(func(yield func(key, value []byte) bool) { yield(tree.Key{}.Append(nil), value) })
	if later, ok := errors.AsType[*fsop.LevelError](err); ok {
		return later
	}
	return nil
}
