package main

import (
	"fmt"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
)

// squashFlag belongs to the commands that admit hosts.
type squashFlag struct {
	Squash string `enum:"none,root,all," default:"" placeholder:"none|root|all" help:"Which users of the admitted hosts become nobody (default: root)."`
}

type exportPolicyAllowCmd struct {
	FrontEnds []string `name:"front-end" required:"" nonempty:"" placeholder:"NAME" help:"The gateways and replicas (replica-0, …) that the hosts mount."`
	Networks  []string `name:"nfs-clients" nonempty:"" placeholder:"NETWORK" help:"The hosts' addresses or networks, such as 10.0.0.0/8 (default: each front end's own host)."`
	Export    string   `nonempty:"" placeholder:"PATH" help:"The directory that they may use. Required if the policy has several."`
	ReadOnly  bool     `help:"They may change nothing there."`
	squashFlag
	signingFlags
}

func (exportPolicyAllowCmd) Help() string {
	return `Adds the hosts to the export policy, or replaces their rights in this directory. Other exports stay as they are, also those below it. Where a front end's own host may only read, so may its --nfs-clients.`
}

func (c exportPolicyAllowCmd) checkFlags() error {
	_, err := clusterPath(c.Export)
	return err
}

func (c exportPolicyAllowCmd) operate(p *process, o *operator.Operator) error {
	dir, _ := clusterPath(c.Export)
	given, version, err := o.Allow(operator.Allowance{FrontEnds: c.FrontEnds, Networks: c.Networks, Dir: dir, ReadOnly: c.ReadOnly, Squash: c.Squash})
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "export policy %d is in force\n", version)
	for _, e := range given {
		fmt.Fprintf(p.stdout, "%s may %s.\n", terminal.Printable(e.FrontEnds[0]), describeRights(&e))
	}
	return nil
}
