package voted

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/replica/store"
)

// Refusals of Undo.
var (
	ErrInPlace  = errors.New("the replica has voted with its present store, and must keep that: start it as it is")
	ErrOutdated = errors.New("the store with which the replica last voted is not among those set aside, " +
		"and with another it could contradict itself; bfsd backup create --stopped still reads their files")
	ErrNone = errors.New("no store with which the replica has voted is set aside there")
)

// Undo takes back the store with which a stopped replica has last voted, after store.Retire. To the
// others it is then as if the machine had been off. A store that was made in dir meanwhile is set
// aside. Undo returns the former path of the one, and the new path of the other, if any. After an
// interruption it can be repeated, and the replica can be started.
func Undo(disk vfs.FS, dir, recordFile string) (taken, displaced string, err error) {
	displaced, err = store.Reinstate(disk, dir, func(old []string) (string, error) {
		chosen, err := choose(disk, dir, old, read(recordFile))
		taken = chosen.path
		return taken, err
	})
	return taken, displaced, err
}

// choose finds the old store that has all the replica's votes. Besides the record it examines the
// stores, because an earlier release may have run since.
func choose(disk vfs.FS, dir string, old []string, last record) (examined, error) {
	present, err := examine(disk, dir, last)
	if err != nil {
		return examined{}, fmt.Errorf("%w; if the present store is damaged, set it aside first", err)
	}
	if present.voted {
		return examined{}, ErrInPlace
	}
	owner := cmp.Or(last.Owner, present.Owner)
	stores, unread := examineAll(disk, old, owner, last)
	voters := slices.DeleteFunc(slices.Clone(stores), func(e examined) bool { return !e.voted })
	if len(voters) == 0 {
		return examined{}, cmp.Or(unread, ErrNone)
	}
	newest := slices.MaxFunc(voters, compare)
	if last == (record{}) {
		err = cmp.Or(unread, checkUnrivalled(newest, voters))
		if err != nil {
			return examined{}, fmt.Errorf("it is unknown with which store the replica last voted: %w; "+
				"move those that were set aside before that one out of this directory", err)
		}
	} else if newest.Store != last.Store {
		return examined{}, errors.Join(ErrOutdated, unread)
	}
	// A store that has entered a later epoch counts as new there, and has vouched for others.
	movedOn := func(e examined) bool { return e.Owner == newest.Owner && e.Epoch > newest.Epoch }
	if movedOn(present) || slices.ContainsFunc(stores, movedOn) {
		return examined{}, ErrOutdated
	}
	return newest, nil
}

// examineAll returns the stores of an owner, or with "" of all, and why some cannot be read.
func examineAll(disk vfs.FS, paths []string, owner string, last record) (stores []examined, unread error) {
	for _, path := range paths {
		e, err := examine(disk, path, last)
		if err != nil {
			unread = errors.Join(unread, err)
		} else if owner == "" || e.Owner == owner {
			stores = append(stores, e)
		}
	}
	return stores, unread
}

// checkUnrivalled fails if another store may be a later one than newest.
func checkUnrivalled(newest examined, voters []examined) error {
	for _, e := range voters {
		earlier := e.Owner == newest.Owner && compare(e, newest) < 0
		if e != newest && !earlier {
			return fmt.Errorf("it may be %s or %s", e.path, newest.path)
		}
	}
	return nil
}
