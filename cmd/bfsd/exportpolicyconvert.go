package main

import (
	"fmt"
	"net"
	"strings"

	"bfsd/internal/base/resolve"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/exports"
)

type exportPolicyConvertCmd struct {
	File string `arg:"" nonempty:"" placeholder:"FILE" help:"A file in the format of exports(5); - is standard input."`
	JSON bool   `name:"json" help:"Print the result as one JSON object."`
}

func (exportPolicyConvertCmd) Help() string {
	return `Needs no cluster, and changes nothing. Host names become their present addresses. Netgroups, wildcards and Kerberos have no equivalent: the command names their lines and leaves them out, and limits the entries that would then give their hosts more. Before you set the result, put the line with the version of the policy in force at its top.`
}

func (c exportPolicyConvertCmd) Run(p *process) error {
	data, err := readPolicyFile(c.File)
	if err != nil {
		return err
	}
	policy, notes, err := exports.Convert(string(data), func(host string) ([]net.IPAddr, error) { return resolve.Host(p.ctx, host) })
	if err != nil {
		return fmt.Errorf("%s: %w", terminal.Quote(c.File), err)
	}
	if p.ctx.Err() != nil { // hosts would be missing
		return p.ctx.Err()
	}
	for _, note := range notes {
		fmt.Fprintln(p.stderr, note)
	}
	if c.JSON {
		return p.printJSON(map[string]any{"exports": policyAsJSON(policy)["exports"]})
	}
	data, err = policy.Encode()
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(p.stdout, strings.TrimPrefix(string(data), "version = 0\n")) // only the cluster knows it
	return err
}
