package main

import (
	"encoding/hex"
	"errors"
	"fmt"

	"bfsd/internal/admin/dump"
	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

type fsckCmd struct {
	Config string  `default:"${config}" env:"BFSD_CONFIG" placeholder:"FILE" help:"The cluster's cluster.toml (default: the first in ., bfsd-data, cluster, bfsd-cluster and /etc/bfsd)."`
	ID     *uint32 `xor:"source,trust" name:"id" placeholder:"I" help:"The replica to check: 0 to n-1. It must not be running."`
	Dir    string  `xor:"dir" placeholder:"DIR" nonempty:"" help:"Its data directory, or a store that was set aside (default: the one with which it last ran here, or replica-I beside cluster.toml)."`
	Mirror string  `xor:"source,dir" placeholder:"DIR" nonempty:"" help:"Check this directory of bfsd mirror instead, as bfsd import --check does: exit code 5 says that it is damaged or forged."`
	Trust  string  `xor:"trust" placeholder:"FILE" nonempty:"" help:"With --mirror: a trusted copy of cluster.toml, as for bfsd import."`
}

func (fsckCmd) Help() string {
	return `Reads a stopped replica's last checkpoint, compares its root with the one the replica recorded, and checks every invariant of the file system: link counts, parents, reachability, orphaned pages and entries, sizes, quotas and counters. Nothing is changed. Exit code 0: sound; 1: not.

To repair one replica, while bfsd status says that all others work, run bfsd set-aside --dir DIR, and start it: it fetches the state from them. Never do that to several at once: their stores may be the only copies.

Give either --id or --mirror.`
}

func (c fsckCmd) Run(p *process) error {
	if c.Mirror != "" {
		return importCmd{Archive: c.Mirror, Check: true, Trust: c.Trust}.Run(p)
	}
	if c.ID == nil {
		return exit.With(exit.Usage, errors.New("--id I or --mirror DIR is missing: the stopped replica or the mirror to check"))
	}
	cluster, err := config.Load(c.Config)
	if err != nil {
		return err
	}
	if c.Dir == "" {
		c.Dir = clusterdir.DefaultPlace(cluster, c.Config, wire.ReplicaID(*c.ID)).LastDir()
	}
	found, err := dump.CheckStopped(p.log, cluster, c.Config, c.Dir, *c.ID)
	if errors.Is(err, dump.ErrNoCheckpoint) {
		fmt.Fprintln(p.stdout, "there is no checkpoint yet; the replica replays its log from the beginning")
		p.tell("no file was checked; bfsd export --stopped shows which ones the log has")
		return nil
	}
	if err != nil {
		return err
	}
	for _, problem := range found.Problems {
		fmt.Fprintln(p.stdout, problem)
	}
	if len(found.Problems) > 0 {
		return fmt.Errorf("checkpoint %d: %d problems", found.Seq, len(found.Problems))
	}
	fmt.Fprintf(p.stdout, "checkpoint %d is sound; root %s\n", found.Seq, hex.EncodeToString(found.Root[:]))
	return nil
}
