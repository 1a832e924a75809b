package main

import (
	"fmt"

	"bfsd/internal/admin/operator"
)

type handlesCmd struct {
	Renew handlesRenewCmd `cmd:"" help:"Replace the file handles that can be computed."`
}

type handlesRenewCmd struct {
	signingFlags
	yesFlag
}

func (handlesRenewCmd) Help() string {
	return `In an upgraded cluster, the handles of the oldest files may be computable from cluster.toml, which lets a user open a file in a closed directory; bfsd doctor says so. In such a cluster, this command gives all files new handles, and releases all locks.

Unmount the file system on all client hosts first, and stop programs that use the Go package. On a mount that stays, open files and working directories go stale, and what they have not written is lost.`
}

func (c handlesRenewCmd) operate(p *process, o *operator.Operator) error {
	computable, err := o.HasComputableHandles()
	if err != nil {
		return err
	}
	if !computable {
		fmt.Fprintln(p.stdout, "no file has a handle that can be computed, so nothing was changed")
		return nil
	}
	err = c.ask(p, "All files get new handles, and all locks are released. All client hosts must have unmounted: open files go stale, and lose what they have not written.")
	if err != nil {
		return err
	}
	if err := o.RenewHandles(); err != nil {
		return err
	}
	fmt.Fprintln(p.stdout, "all files have new handles; client hosts can mount again")
	return nil
}
