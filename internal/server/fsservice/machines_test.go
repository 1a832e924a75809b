package fsservice_test

import (
	"errors"
	"maps"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/world"
	"bfsd/replica"
)

func stateOf(w *world.World, r *world.Replica) replica.Snapshot {
	w.T.Helper()
	var state replica.Snapshot
	w.Until("the state of "+r.Name, func() (ok bool) {
		state, ok = r.Node().State(w.Context())
		return ok
	})
	return state
}

func diskOf(r *world.Replica) *crashdisk.Disk { return r.Disk.State().Content }

// onDisks sets what runs before each operation on the replicas' disks.
func onDisks(before func(errorfs.Op) error, of ...*world.Replica) {
	for _, r := range of {
		r.Disk.Set(func(d *crashdisk.State) { d.Before = before })
	}
}

// erase fills a part of a file with zeros.
func erase(r *world.Replica, path string, at, size int64) error {
	f, err := diskOf(r).OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(make([]byte, size), at)
	return errors.Join(err, f.Close())
}

// image is what a power cut leaves of a replica.
type image struct {
	disk  *crashdisk.Disk
	files map[string]string // its keys and its chain, by their paths
}

// imageOf tries again if the replica changes its files meanwhile.
func imageOf(r *world.Replica, kept vfs.CrashCloneCfg) image {
	for {
		files := filesOf(r)
		if disk := diskOf(r).CrashClone(kept); maps.Equal(files, filesOf(r)) {
			return image{disk, files}
		}
	}
}

func filesOf(r *world.Replica) map[string]string {
	files := map[string]string{}
	paths, _ := filepath.Glob(filepath.Join(r.Dir, "*"))
	for _, path := range paths {
		if content, err := os.ReadFile(path); err == nil { // or it was just removed
			files[path] = string(content)
		}
	}
	return files
}

// restore takes a stopped replica back to the image.
func (i image) restore(r *world.Replica) error {
	r.Disk.Set(func(d *crashdisk.State) { d.Content = i.disk })
	err := errors.Join(os.RemoveAll(r.Dir), os.Mkdir(r.Dir, 0o700))
	for path, content := range i.files {
		err = errors.Join(err, os.WriteFile(path, []byte(content), 0o600))
	}
	return err
}
