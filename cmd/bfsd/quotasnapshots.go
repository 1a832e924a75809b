package main

import (
	"fmt"

	"bfsd/internal/admin/operator"
)

type quotaSnapshotsCmd struct {
	On   bool `xor:"on" help:"Let them count, as in a new cluster."`
	Off  bool `xor:"on" help:"Let them count for no quota."`
	JSON bool `name:"json" help:"Print one JSON object instead of text."`
	signingFlags
}

func (quotaSnapshotsCmd) Help() string {
	return `Snapshots keep what users overwrite or remove, so a directory that is rewritten can fill the file system within its quota. With --on, what snapshots hold of a directory counts towards its quota while the file system is in its last eighth. That directory then gets "Disk quota exceeded", and the others go on. Removing files always works, and no snapshot is deleted. Without a flag, the command prints the setting.`
}

func (c quotaSnapshotsCmd) operate(p *process, o *operator.Operator) error {
	if c.On || c.Off {
		if err := o.CountHeld(c.On); err != nil {
			return err
		}
	}
	now, err := o.DirQuota("/")
	if err != nil {
		return err
	}
	switch {
	case c.JSON:
		return p.printJSON(map[string]bool{"on": now.HeldCounts})
	case now.HeldCounts:
		fmt.Fprintln(p.stdout, "on: in the last eighth of the file system, what snapshots hold of a directory counts towards its quota")
	default:
		fmt.Fprintln(p.stdout, "off: snapshots count for no quota, so a directory that is rewritten can fill the file system")
	}
	return nil
}
