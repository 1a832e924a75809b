package main

import (
	"encoding/hex"
	"errors"
	"fmt"

	"bfsd/internal/admin/dump"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

type fsckCmd struct {
	configFlag
	ID      *uint32 `xor:"source,trust" name:"id" placeholder:"I" help:"The replica to check: 0 to n-1. It must not be running."`
	Dir     string  `xor:"dir" placeholder:"DIR" nonempty:"" help:"Its data directory, or a store that was set aside (default: the one with which it last ran here, or replica-I beside cluster.toml)."`
	Mirror  string  `xor:"source,dir" placeholder:"DIR" nonempty:"" help:"Check this directory of bfsd mirror instead, as bfsd backup verify does: exit code 5 says that it is damaged, forged or of another cluster."`
	Trust   string  `xor:"trust" placeholder:"FILE" nonempty:"" help:"With --mirror: a trusted copy of cluster.toml, as for bfsd backup verify (default: that of --config)."`
	NoTrust bool    `xor:"trust" help:"With --mirror: accept a mirror of any cluster."`
	JSON    bool    `name:"json" help:"Print the result as one JSON object."`
}

func (fsckCmd) Help() string {
	return `Verifies the checkpoint's digest and every invariant of the file system, and changes nothing. Give either --id or --mirror. Exit code 0: sound; 1: not.

To repair one replica, while bfsd status says that all others work, run bfsd set-aside --dir DIR, and start it. Never do that to several at once: their stores may be the only copies.`
}

func (c fsckCmd) Run(p *process) error {
	if c.Mirror != "" {
		mirror := archiveFlags{Archive: c.Mirror, trustFlags: trustFlags{c.Trust, c.NoTrust}}
		return backupVerifyCmd{mirror, c.JSON}.verify(p, c.Config)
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
	found, err := dump.CheckStopped(p.log, p.tell, cluster, c.Config, c.Dir, *c.ID)
	if errors.Is(err, dump.ErrNoCheckpoint) {
		defer p.tell("no file was checked; bfsd backup create --stopped shows which ones the log has")
		return c.print(p, fsckReport{Problems: []string{}})
	}
	if err != nil {
		return err
	}
	report := fsckReport{Checked: true, Checkpoint: uint64(found.Seq), Root: hex.EncodeToString(found.Root[:]), Problems: []string{}}
	for _, problem := range found.Problems {
		report.Problems = append(report.Problems, problem.Error())
	}
	if err := c.print(p, report); err != nil {
		return err
	}
	if len(found.Problems) > 0 {
		return fmt.Errorf("checkpoint %d: %s", found.Seq, terminal.Count(len(found.Problems), "problem"))
	}
	return nil
}

// fsckReport is the output of bfsd fsck --id --json.
type fsckReport struct {
	Checked    bool     `json:"checked"` // false: the replica has no checkpoint yet
	Checkpoint uint64   `json:"checkpoint"`
	Root       string   `json:"root"`
	Problems   []string `json:"problems"` // never null
}

func (c fsckCmd) print(p *process, r fsckReport) error {
	switch {
	case c.JSON:
		return p.printJSON(r)
	case !r.Checked:
		fmt.Fprintln(p.stdout, "there is no checkpoint yet; the replica replays its log from the beginning")
	case len(r.Problems) == 0:
		fmt.Fprintf(p.stdout, "checkpoint %d is sound; root %s\n", r.Checkpoint, r.Root)
	}
	for _, problem := range r.Problems {
		fmt.Fprintln(p.stdout, problem)
	}
	return nil
}
