package store

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Retired returns the paths of the stores that Retire has set aside from dir. Their numbers are
// reused, and so say nothing about their age.
func Retired(fs vfs.FS, dir string) ([]string, error) {
	fs = cmp.Or(fs, vfs.Default)
	var paths []string
	for _, stem := range stems(fs, dir) {
		names, err := fs.List(fs.PathDir(stem))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, (&findings{}).unread(fmt.Errorf("looking for stores that were set aside: %w", err))
		}
		for _, name := range names {
			number, isOld := strings.CutPrefix(name, fs.PathBase(stem)+asideOld)
			_, err := strconv.Atoi(number)
			if isOld && err == nil {
				paths = append(paths, stem+asideOld+number)
			}
		}
	}
	slices.Sort(paths)
	return paths, nil
}

// Reinstate is the inverse of Retire. choose gets the retired stores, and must return one that has
// all the replica's promises. A store in dir is retired in its turn, and displaced is its new name.
// No replica may run on dir. An interruption leaves both stores whole.
func Reinstate(fs vfs.FS, dir string, choose func(retired []string) (string, error)) (displaced string, err error) {
	fs = cmp.Or(fs, vfs.Default)
	if err := gather(fs, dir); err != nil {
		return "", err
	}
	retired, err := Retired(fs, dir)
	if err != nil {
		return "", err
	}
	old, err := choose(retired)
	if err != nil {
		return "", err
	}
	move := moveBeside
	if isInside(fs, old, dir) {
		move = moveInside
	} else if isLink(fs, dir) {
		return "", fmt.Errorf("%s is a symbolic link now: first move %s into it", dir, old)
	}
	there, err := inPlace(fs, dir, old)
	if err != nil {
		return "", err
	}
	if there {
		displaced, err = retire(fs, dir, move)
		if err != nil {
			return "", err
		}
	}
	return displaced, moveIn(fs, old, dir)
}
