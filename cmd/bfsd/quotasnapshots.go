package main

import (
	"fmt"

	"bfsd/internal/admin/operator"
)

type quotaSnapshotsCmd struct {
	On   bool `xor:"on" help:"Let them count, as in a new cluster."`
	Off  bool `xor:"on" help:"Let them count for no quota."`
	JSON bool `name:"json" help:"Print the result as one JSON object."`
	signingFlags
}

func (quotaSnapshotsCmd) Help() string {
	return `With --on, what snapshots hold of a directory counts towards its quota while the file system is in its last eighth. A directory that is rewritten often then gets "Disk quota exceeded" instead of filling the file system. Without a flag, the command prints the setting. See docs/quotas.md.`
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
