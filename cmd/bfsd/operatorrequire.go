package main

import (
	"fmt"
	"path/filepath"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
	"bfsd/internal/client/audit"
	"bfsd/internal/cluster/clusterdir"
)

type operatorRequireCmd struct {
	Operators uint32 `arg:"" placeholder:"N" help:"From 1 to 4. The cluster needs one operator more, so that one may lose a key."`
	yesFlag
	signingFlags
}

func (operatorRequireCmd) Help() string {
	return `From then on, a command needs the signatures of that many operators, also this one. One operator adds --propose FILE to the command, and the others run bfsd approve FILE. A few harmless commands still need only one, and root on most replicas stays above the rule. See docs/approvals.md.`
}

func (c operatorRequireCmd) checkFlags() error {
	if c.Operators < 1 || c.Operators > fsop.ApprovalsMax {
		return fmt.Errorf("a cluster can require 1 to %d operators, not %d", fsop.ApprovalsMax, c.Operators)
	}
	return nil
}

func (c operatorRequireCmd) operate(p *process, o *operator.Operator) error {
	agrees := func() error {
		return c.ask(p, "From now on, "+requirementText(c.Operators)+", also to change this again.")
	}
	if err := o.Require(c.Operators, agrees); err != nil {
		return err
	}
	fmt.Fprintln(p.stdout, requirementText(c.Operators))
	if c.Operators == 1 {
		return nil
	}
	if owners := clusterdir.OperatorsWithKeys(filepath.Dir(c.Config), o.Cluster.Clients); len(owners) > 1 {
		p.tell(fmt.Sprintf("WARNING: this machine has the keys of %s: whoever has several can approve alone, so each must replace theirs (bfsd key make)", terminal.List("operator", owners)))
	}
	log, err := audit.Describe(o.Ask)
	if err == nil && !log.AuditLog.Settings.On {
		p.tell("WARNING: the audit log is off, so nothing records who has signed: bfsd audit policy --on")
	}
	return err
}

func requirementText(operators uint32) string {
	if operators == 1 {
		return "each operator may give any command alone"
	}
	return fmt.Sprintf("%d operators must sign each command that is not harmless", operators)
}
