package main

import (
	"fmt"
	"strings"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
)

type exportPolicyRestrictCmd struct {
	Entry     int      `arg:"" help:"The entry's place in the output of bfsd export-policy show, from 1."`
	FrontEnds []string `name:"front-end" required:"" nonempty:"" placeholder:"NAME" help:"The gateways and replicas (replica-0, …) that keep the entry."`
	Open      bool     `name:"force" help:"Accept that another front end gets more rights, because a later entry applies to it instead."`
	signingFlags
}

func (exportPolicyRestrictCmd) Help() string {
	return `Sets the entry's front_ends, but only to front ends that the entry serves already. For any other change, use bfsd export-policy set.`
}

func (c exportPolicyRestrictCmd) operate(p *process, o *operator.Operator) error {
	dir, version, err := o.RestrictExport(c.Entry, c.FrontEnds, c.Open)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "export policy %d is in force: entry %d, for %s, serves only %s\n",
		version, c.Entry, terminal.Quote(dir), terminal.Printable(strings.Join(c.FrontEnds, ", ")))
	return nil
}
