package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"bfsd/internal/clusterdir"
	"bfsd/internal/mirror"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/store"
)

type setAsideCmd struct {
	Dir    string `xor:"what" required:"" placeholder:"DIR" nonempty:"" help:"The data directory of a stopped replica."`
	Mirror string `xor:"what" required:"" placeholder:"DIR" nonempty:"" help:"The directory of a stopped mirror."`
	Keep   string `placeholder:"FILE" nonempty:"" help:"Change nothing if the data belong to the cluster of this cluster.toml, so that a restore can be repeated."`
}

func (setAsideCmd) Help() string {
	return `Renames a replica's store to store.old-N, or moves a mirror to DIR/mirror.old-N. The data stay on their disk, also behind a mount point or a symbolic link, until you delete them. Keys stay in place. Root acts as the owner of DIR. Repeat an interrupted command.

At its next start the replica fetches everything from the others. Unless you restore a backup, do this to one replica at a time, while all others work. Never put the old store back.`
}

func (c setAsideCmd) Run(p *process) (err error) {
	var keep *config.Cluster
	if c.Keep != "" {
		keep, err = config.Load(c.Keep)
		if err != nil {
			return err
		}
	}
	dir, what, move := cmp.Or(c.Dir, c.Mirror), "store", setStoreAside
	if c.Mirror != "" {
		what, move = "mirror", mirror.SetAside
	}
	var aside string
	release, err := clusterdir.EnterStopped(dir)
	if err == nil {
		defer release()
		aside, err = move(".", keep)
	} else if keep != nil && errors.Is(err, fs.ErrNotExist) { // a restore after the loss of this disk
		err = nil
	}
	switch {
	case err != nil:
		return fmt.Errorf("setting the %s in %s aside: %w", what, dir, err)
	case aside != "":
		fmt.Fprintf(p.stdout, "the old %s is now %s; delete it when you miss no file\n", what, filepath.Join(dir, aside))
	case keep != nil:
		fmt.Fprintf(p.stdout, "%s has no %s of another cluster\n", dir, what)
	case !hasOld(what):
		return fmt.Errorf("%s has no %s, nor one that was set aside: name the directory with which it runs", dir, what)
	default:
		fmt.Fprintf(p.stdout, "%s has no %s\n", dir, what)
	}
	return nil
}

// hasOld reports whether an earlier run has set a store or a mirror aside in the working directory.
func hasOld(what string) bool {
	beside, _ := filepath.Glob(what + ".old-*") // the patterns are valid
	inside, _ := filepath.Glob(filepath.Join(what, what+".old-*"))
	_, notInStore := os.Lstat("LOCK")
	return len(beside)+len(inside) > 0 && notInStore != nil
}

func setStoreAside(dir string, keep *config.Cluster) (string, error) {
	var owners [][]byte
	if keep != nil {
		for _, r := range keep.Replicas {
			owners = append(owners, replica.StoreOwner(keep, r.ID))
		}
	}
	return store.Retire(nil, filepath.Join(dir, "store"), owners...)
}
