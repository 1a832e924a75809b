package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A store that cannot be used is renamed, never deleted: if more replicas are damaged than the group tolerates, it may
// be the only copy. The new name says whether the replica may use it again:
//
//	DIR.unread-N    Reading it failed, so it may be whole. The replica has made no promise since, as a replica in doubt
//	                makes none at first. It is therefore as if the machine had been off, and TakeBack is safe.
//	DIR.damaged-N   Its content is wrong, or the replica has voted without it. It must never be used again.
//	DIR.old-N       An administrator has given it up (Retire). Only Reinstate brings it back.
//
// A store that has a disk of its own stays on it: its new name is DIR/store.unread-N or DIR/store.damaged-N (move.go).
const (
	asideUnread  = ".unread-"
	asideDamaged = ".damaged-"
	asideOld     = ".old-"

	asideMax = 3 // with so many stores beside it, another one is not set aside
)

// SetAside renames a store that has the given damage, and returns its new name. After asideMax stores it returns an
// error, because such a disk should not be trusted with another one.
func SetAside(fs vfs.FS, dir string, damage *DamageError) (string, error) {
	fs = cmp.Or(fs, vfs.Default)
	suffix, err := nextSuffix(fs, stems(fs, dir), damage)
	if err == nil {
		return moveOut(fs, dir, suffix)
	}
	if !IsUnread(err) || isLink(fs, dir) {
		return "", err
	}
	// A directory that cannot be read can still be renamed whole. Only the names beside it matter then.
	suffix, err = nextSuffix(fs, []string{dir}, damage)
	if err != nil {
		return "", err
	}
	return dir + suffix, rename(fs, dir, dir+suffix)
}

// nextSuffix chooses the new name of a store. It never guesses what it cannot read, because there must
// be one spare at most: TakeBack could not tell which of two has the promises.
func nextSuffix(fs vfs.FS, stems []string, damage *DamageError) (string, error) {
	spare, err := findSpare(fs, stems)
	if err != nil {
		return "", err
	}
	i, err := unused(fs, stems)
	if err != nil {
		return "", err
	}
	if i > asideMax {
		return "", fmt.Errorf("%s was damaged %d times before (store%s*, beside it or in it): replace the disk; when the other replicas are healthy, remove those directories",
			stems[0], asideMax, asideDamaged)
	}
	if damage.Unread && spare == "" { // a store that was made in a spare's place holds no promise
		return fmt.Sprint(asideUnread, i), nil
	}
	return fmt.Sprint(asideDamaged, i), nil
}

// Retire is SetAside for an administrator: it works any number of times, and its stores do not count
// as damage of the disk. It returns the new name; "" if there is no store, or if its Options.Owner
// is in keep. No replica may run on dir. An interruption leaves the store whole.
func Retire(fs vfs.FS, dir string, keep ...[]byte) (string, error) {
	fs = cmp.Or(fs, vfs.Default)
	if err := gather(fs, dir); err != nil {
		return "", err
	}
	names, err := ownFiles(fs, dir)
	missing := errors.Is(err, os.ErrNotExist)
	if missing && isLink(fs, dir) {
		return "", fmt.Errorf("%w; the disk behind that link may not be mounted", err)
	}
	empty := missing || (err == nil && len(names) == 0) // it may be a mount point without its disk
	if !empty && len(keep) > 0 {
		owner, err := ownerOf(fs, dir)
		if err != nil || slices.ContainsFunc(keep, func(o []byte) bool { return bytes.Equal(o, owner) }) {
			return "", err
		}
	}
	// This comes first: only the current store can tell that the spare is outdated.
	if err := GiveUpSpare(fs, dir); err != nil || empty {
		return "", err
	}
	return retire(fs, dir, moveOut)
}

// retire moves a store to the first free name of an old one.
func retire(fs vfs.FS, dir string, move func(fs vfs.FS, dir, suffix string) (string, error)) (string, error) {
	for i := 1; ; i++ {
		taken, err := find(fs, stems(fs, dir), asideOld, i)
		if err != nil {
			return "", err
		}
		if taken == "" {
			return move(fs, dir, fmt.Sprint(asideOld, i))
		}
	}
}

// ownerOf returns nil for a store that nobody can use.
func ownerOf(fs vfs.FS, dir string) ([]byte, error) {
	s, err := Open(Options{FS: fs, Dir: dir, Durability: Disk, ReadOnly: true, Epoch: math.MaxUint64})
	var damage *DamageError
	if errors.As(err, &damage) && !damage.Unread {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return s.kept[prefixOwner], s.Close()
}

// stems returns how the paths of stores set aside begin: beside dir, and in it.
func stems(fs vfs.FS, dir string) []string { return []string{dir, fs.PathJoin(dir, insideStem)} }

// find returns the path of the store that was set aside with a kind and a number; "" if there is none. If the disk
// cannot be read, the error is a *DamageError.
func find(fs vfs.FS, stems []string, kind string, i int) (string, error) {
	for _, stem := range stems {
		path := fmt.Sprint(stem, kind, i)
		if there, err := exists(fs, path); err != nil {
			return "", (&findings{}).unread(err)
		} else if there {
			return path, nil
		}
	}
	return "", nil
}

// unused returns the first number that no store set aside has.
func unused(fs vfs.FS, stems []string) (int, error) {
	for i := 1; ; i++ {
		damaged, err1 := find(fs, stems, asideDamaged, i)
		unread, err2 := find(fs, stems, asideUnread, i)
		if err := cmp.Or(err1, err2); err != nil {
			return 0, err
		}
		if damaged == "" && unread == "" {
			return i, nil
		}
	}
}

// Spare returns the name of the store that TakeBack may put back; "" if there is none.
func Spare(fs vfs.FS, dir string) (string, error) {
	fs = cmp.Or(fs, vfs.Default)
	return findSpare(fs, stems(fs, dir))
}

func findSpare(fs vfs.FS, stems []string) (string, error) {
	for i := 1; i <= asideMax; i++ {
		if path, err := find(fs, stems, asideUnread, i); path != "" || err != nil {
			return path, err
		}
	}
	return "", nil
}

// GiveUpSpare renames the spare, if there is one, so that it is never taken back. Call it before the replica's first
// promise without it.
func GiveUpSpare(fs vfs.FS, dir string) error {
	fs = cmp.Or(fs, vfs.Default)
	spare, err := Spare(fs, dir)
	if err != nil || spare == "" {
		return err
	}
	i, err := unused(fs, stems(fs, dir))
	if err != nil {
		return err
	}
	if err := rename(fs, spare, fmt.Sprint(spare[:strings.LastIndex(spare, asideUnread)], asideDamaged, i)); err != nil {
		return err
	}
	return GiveUpSpare(fs, dir) // releases up to 0.6 may have left a second one
}

// TakeBack puts the spare in the place of the current store, which is set aside, if the spare can be read to its end.
// The options are those of the current store. A crash in between leaves no current store; the next call goes on.
func TakeBack(o Options) (taken bool, err error) {
	fs := cmp.Or(o.FS, vfs.Default)
	spare, err := Spare(fs, o.Dir)
	if err != nil || spare == "" {
		return false, err
	}
	there, err := inPlace(fs, o.Dir, spare)
	if err != nil {
		return false, err
	}
	if there {
		m, _, ok, err := readMark(fs, fs.PathJoin(o.Dir, markName))
		if passing(err) {
			return false, fmt.Errorf("reading the high-water mark in %s: %w", o.Dir, err)
		}
		if !ok || !m.doubt { // an earlier release, which knows no spares, has voted
			return false, GiveUpSpare(fs, o.Dir)
		}
	}
	if err := Readable(o, spare); err != nil {
		return false, err
	}
	if there {
		i, err := unused(fs, stems(fs, o.Dir))
		if err == nil {
			_, err = moveOut(fs, o.Dir, fmt.Sprint(asideDamaged, i))
		}
		if err != nil {
			return false, err
		}
	}
	return true, moveIn(fs, spare, o.Dir)
}

// Readable reads the store in a directory to its end, without changing it. The other options are those of Open.
func Readable(o Options, dir string) error {
	o.Dir, o.ReadOnly = dir, true
	s, err := Open(o)
	if err != nil {
		return err
	}
	err = s.Pages(func(_, _ []byte) error { return nil })
	for _, prefix := range []byte{prefixBeginning, prefixRecord} {
		err = errors.Join(err, s.scan(prefix, "the store in "+dir, func(_, _ []byte) error { return nil }))
	}
	return errors.Join(err, s.Serve(), s.Close())
}

func exists(fs vfs.FS, path string) (bool, error) {
	_, err := fs.Stat(path)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("looking for %s: %w", path, err)
	}
	return true, nil
}

func rename(fs vfs.FS, from, to string) error {
	err := fs.Rename(from, to)
	if err == nil {
		err = syncDir(fs, fs.PathDir(from))
	}
	if err != nil {
		return fmt.Errorf("renaming %s to %s: %w", from, to, err)
	}
	return nil
}
