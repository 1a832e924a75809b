package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"bfsd/internal/admin/mirror"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/store"
	"bfsd/replica/voted"
)

type setAsideCmd struct {
	Dir    string `xor:"what" placeholder:"DIR" nonempty:"" help:"The data directory of a stopped replica."`
	Mirror string `xor:"what,undo" placeholder:"DIR" nonempty:"" help:"Instead of --dir: the directory of a stopped mirror."`
	Keep   string `xor:"keep" placeholder:"FILE" nonempty:"" help:"Change nothing if the data belong to the cluster of this cluster.toml, so that a restore can be repeated."`
	Undo   bool   `xor:"undo,keep" help:"Take the old store back, and set a newer one aside, unless the replica has voted without it."`
}

func (setAsideCmd) Help() string {
	return `Renames a replica's store to store.old-N, or moves a mirror to DIR/mirror.old-N, until you delete it. Keys stay in place. Root acts as the owner of DIR. Repeat an interrupted command.

At its next start the replica fetches everything from the others. Unless you restore a backup, do this to one replica at a time, while all others work: with two of four stores set aside, the file system is unavailable. Never put a store back by hand; use --undo. See docs/recovery.md.`
}

func (c setAsideCmd) Run(p *process) (err error) {
	if c.Dir == "" && c.Mirror == "" {
		return exit.With(exit.Usage, errors.New("name a stopped replica's data directory with --dir, or a stopped mirror with --mirror"))
	}
	if c.Undo {
		return c.undo(p)
	}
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
		return fmt.Errorf("setting the %s in %s aside: %w", what, terminal.Quote(dir), err)
	case aside != "":
		fmt.Fprintf(p.stdout, "the old %s is now %s; delete it when you miss no file\n", what, terminal.Quote(filepath.Join(dir, aside)))
		if c.Dir != "" && keep == nil {
			p.tell(setAsideWarning + terminal.Quote(dir))
		}
	case keep != nil:
		fmt.Fprintf(p.stdout, "%s has no %s of another cluster\n", terminal.Quote(dir), what)
	case !hasOld(what):
		return fmt.Errorf("%s has no %s, nor one that was set aside: name the directory with which it runs", terminal.Quote(dir), what)
	default:
		fmt.Fprintf(p.stdout, "%s has no %s\n", terminal.Quote(dir), what)
	}
	return nil
}

const setAsideWarning = "WARNING: this replica votes again only if three others of four replicas (five of seven) work. " +
	"Keep the old store, and set no other aside, until bfsd wait succeeds. Until the replica votes, you can stop it and go back, if it is not fetching:\n" +
	"  bfsd set-aside --undo --dir "

func (c setAsideCmd) undo(p *process) error {
	failed := func(err error) error {
		return fmt.Errorf("taking the old store in %s back: %w", terminal.Quote(c.Dir), err)
	}
	release, err := clusterdir.EnterStopped(c.Dir)
	if err != nil {
		return failed(err)
	}
	defer release()
	if !clusterdir.HasRun(".") { // in a store's own disk, the old one would come back a level too deep
		return failed(errors.New("no replica has run there: name the directory with which it runs"))
	}
	taken, displaced, err := voted.Undo(nil, "store", clusterdir.Voted("."))
	if err != nil {
		return failed(err)
	}
	fmt.Fprintf(p.stdout, "%s is the store again; start the replica\n", terminal.Quote(filepath.Join(c.Dir, taken)))
	if displaced != "" {
		fmt.Fprintf(p.stdout, "the store that stood in for it is now %s; delete it when the cluster works\n", terminal.Quote(filepath.Join(c.Dir, displaced)))
	}
	return nil
}

var errForeignStore = errors.New("no replica has run there, and its store is not one of bfsd: name the directory with which the replica runs")

// hasOld reports whether an earlier run has set a store or a mirror aside in the working directory.
func hasOld(what string) bool {
	beside, _ := filepath.Glob(what + ".old-*") // the patterns are valid
	inside, _ := filepath.Glob(filepath.Join(what, what+".old-*"))
	_, notInStore := os.Lstat("LOCK")
	return len(beside)+len(inside) > 0 && notInStore != nil
}

func setStoreAside(dir string, keep *config.Cluster) (string, error) {
	if clusterdir.HasForeignStore(dir) {
		return "", errForeignStore
	}
	var owners [][]byte
	if keep != nil {
		for _, r := range keep.Replicas {
			owners = append(owners, replica.StoreOwner(keep, r.ID))
		}
	}
	return store.Retire(nil, filepath.Join(dir, "store"), owners...)
}
