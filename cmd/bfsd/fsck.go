package main

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"

	"bfsd/fsstate"
	"bfsd/internal/exit"
	"bfsd/internal/fsservice"
	"bfsd/internal/spill"
	"bfsd/replica/config"
)

type fsckCmd struct {
	Config string `default:"${config}" env:"BFSD_CONFIG" placeholder:"FILE" help:"The cluster's cluster.toml (default: the first in ., bfsd-data, cluster and /etc/bfsd)."`
	ID     uint32 `required:"" name:"id" placeholder:"I" help:"The replica to check: 0 to n-1. It must not be running."`
	Dir    string `placeholder:"DIR" nonempty:"" help:"Its data directory (default: replica-I beside cluster.toml)."`
}

func (fsckCmd) Help() string {
	return `Reads a stopped replica's last checkpoint, compares its root with the one the replica recorded, and checks every invariant of the file system: link counts, parents, reachability, orphaned pages and entries, sizes, quotas and counters. Nothing is changed. To repair a replica, move its store directory away: it fetches the state from the others. Exit code 0: sound; 1: not.`
}

func (c fsckCmd) Run(p *process) (err error) {
	defer lostPage(&err)
	cluster, err := config.Load(c.Config)
	if err != nil {
		return err
	}
	if int64(c.ID) >= int64(cluster.N()) {
		return exit.With(exit.Usage, fmt.Errorf("--id %d: the cluster has replicas 0 to %d", c.ID, cluster.N()-1))
	}
	if cluster.Durability == config.Memory {
		return errors.New("the cluster's durability is memory: there is nothing on disk to check")
	}
	s, done, err := openStopped(p, cluster, c.Config, c.Dir, c.ID)
	if err != nil {
		return err
	}
	defer done()
	meta, ok, err := s.Meta()
	if err != nil {
		return err
	}
	if !ok {
		fmt.Fprintln(p.stdout, "there is no checkpoint yet; the replica replays its log from the beginning")
		return nil
	}
	fs := fsstate.New(fsstate.Config{Seed: fsstate.Seed(cluster.Seed)})
	pages := spill.Over(s, os.TempDir())
	defer pages.Close()
	fs.CachePages(pages, pagesAtHand)
	if err := fsservice.New(fs, 0).Load(s.Pages); err != nil {
		return fmt.Errorf("reading the pages of checkpoint %d: %w", meta.Seq, err)
	}
	snapshot := fs.Snapshot()
	defer snapshot.Release()
	root := snapshot.Root()
	if root != meta.Root {
		return fmt.Errorf("checkpoint %d: the pages' root is %x, the recorded one %x: the data on disk are damaged, unless the replica was stopped during a state transfer", meta.Seq, root[:], meta.Root[:])
	}
	problems := fsstate.Check(snapshot)
	for _, problem := range problems {
		fmt.Fprintln(p.stdout, problem)
	}
	if len(problems) > 0 {
		return fmt.Errorf("checkpoint %d: %d problems", meta.Seq, len(problems))
	}
	fmt.Fprintf(p.stdout, "checkpoint %d is sound; root %s\n", meta.Seq, hex.EncodeToString(root[:]))
	return nil
}
