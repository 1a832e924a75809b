package store

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A large store often has a disk of its own: its directory is a mount point, or a symbolic link. The first cannot be renamed. Renaming
// the second would put the next store on the small disk that has the link. So the files of such a store move into a directory inside it.
//
// A move takes many steps. Files in the directory movingName still belong to the store, and one rename makes them a store set aside.
// So a crash on the way leaves the store whole, once gather has run.
const (
	movingName = "moving"
	insideStem = "store" // of the names of stores set aside there
)

// ownNames are the files of a store: Pebble's, and ours. Its disk may have others, which must stay where they are.
var ownNames = regexp.MustCompile(`^(\d+\.(sst|log|blob)|(MANIFEST|OPTIONS)-\d+|marker\..+|.+\.dbtmp|LOCK|` +
	strings.Join([]string{markName + `(\.new)?`, condemnedName, witnessName, spillName, blocksName, cacheName, tornName + `\d+`}, "|") + `)$`)

// Foreign reports whether a name in a store's directory is no part of the store.
func Foreign(name string) bool { return !ownNames.MatchString(name) }

// moveOut makes room for another store in dir, and returns the new path of this one, which ends in suffix.
func moveOut(fs vfs.FS, dir, suffix string) (string, error) {
	if !isLink(fs, dir) {
		aside, err := moveBeside(fs, dir, suffix)
		if !errors.Is(err, syscall.EBUSY) { // a mount point is busy
			return aside, err
		}
	}
	return moveInside(fs, dir, suffix)
}

func moveBeside(fs vfs.FS, dir, suffix string) (string, error) {
	return dir + suffix, rename(fs, dir, dir+suffix)
}

func moveInside(fs vfs.FS, dir, suffix string) (string, error) {
	moving, aside := fs.PathJoin(dir, movingName), fs.PathJoin(dir, insideStem+suffix)
	err := private{fs}.MkdirAll(moving, 0)
	if err == nil {
		err = syncDir(fs, dir)
	}
	if err == nil {
		err = moveFiles(fs, dir, moving)
	}
	if err != nil {
		return aside, fmt.Errorf("moving the files of %s to %s: %w", dir, aside, err)
	}
	return aside, rename(fs, moving, aside)
}

// moveIn is the inverse of moveOut.
func moveIn(fs vfs.FS, aside, dir string) error {
	if !isInside(fs, aside, dir) {
		return rename(fs, aside, dir)
	}
	if err := rename(fs, aside, fs.PathJoin(dir, movingName)); err != nil {
		return err
	}
	return gather(fs, dir)
}

// inPlace reports whether another store has taken the place of one that was set aside.
func inPlace(fs vfs.FS, dir, aside string) (bool, error) {
	if !isInside(fs, aside, dir) {
		return exists(fs, dir)
	}
	if err := gather(fs, dir); err != nil {
		return false, err
	}
	names, err := ownFiles(fs, dir)
	return len(names) > 0, err
}

// isMoving reports whether a move did not end.
func isMoving(fs vfs.FS, dir string) bool {
	there, _ := exists(fs, fs.PathJoin(dir, movingName)) // gather reports the error
	return there
}

// gather brings back the files of a move that did not end.
func gather(fs vfs.FS, dir string) error {
	moving := fs.PathJoin(dir, movingName)
	if there, err := exists(fs, moving); !there {
		return err
	}
	err := moveFiles(fs, moving, dir)
	if err == nil {
		err = fs.Remove(moving)
	}
	if err == nil {
		err = syncDir(fs, dir)
	}
	if err != nil {
		return fmt.Errorf("moving the files of %s back to %s: %w", moving, dir, err)
	}
	return nil
}

// moveFiles moves a store's files durably to another directory.
func moveFiles(fs vfs.FS, from, to string) error {
	names, err := ownFiles(fs, from)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := fs.Rename(fs.PathJoin(from, name), fs.PathJoin(to, name)); err != nil {
			return err
		}
	}
	return errors.Join(syncDir(fs, to), syncDir(fs, from))
}

func ownFiles(fs vfs.FS, dir string) ([]string, error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", dir, err)
	}
	return slices.DeleteFunc(names, Foreign), nil
}

func isInside(fs vfs.FS, aside, dir string) bool { return fs.PathDir(aside) == fs.PathJoin(dir) }

// isLink asks the operating system, because Pebble's file systems know no links.
func isLink(fs vfs.FS, dir string) bool {
	_, err := os.Readlink(dir)
	return err == nil && vfs.Root(fs) == vfs.Default
}
