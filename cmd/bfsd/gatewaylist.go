package main

import (
	"fmt"
	"strings"
	"text/tabwriter"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
)

type gatewayListCmd struct {
	operatorFlags
	JSON bool `name:"json" help:"Print one JSON object instead of a table."`
}

func (gatewayListCmd) Help() string {
	return `Asks the replicas, so the list is right even if this machine's cluster.toml is outdated. It has the clients that may connect, whether they run or not.`
}

func (c gatewayListCmd) operate(p *process, o *operator.Operator) error {
	members, err := o.Members()
	if err != nil {
		return err
	}
	if c.JSON {
		return p.printJSON(map[string]any{"clients": members})
	}
	w := tabwriter.NewWriter(p.stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "member\tname\trole")
	for _, m := range members {
		role := strings.Join(m.Roles, ", ")
		if !m.Configured {
			role += " (not in this cluster.toml)"
		}
		fmt.Fprintf(w, "%d\t%s\t%s\n", m.ID, terminal.Printable(m.Name), role)
	}
	return w.Flush()
}
