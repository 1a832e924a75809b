package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

type machineListCmd struct {
	operatorFlags
	JSON bool `name:"json" help:"Print the result as one JSON object."`
}

func (machineListCmd) Help() string {
	return `Lists the client hosts of bfsd machine add. Those with a gateway of their own are in bfsd gateway list, and networks that may mount are in bfsd export-policy show.`
}

// machineAccess is a row of bfsd machine list --json.
type machineAccess struct {
	Name      string   `json:"name"`
	Export    string   `json:"export"`
	ReadOnly  bool     `json:"read_only"`
	Squash    string   `json:"squash"`
	FrontEnds []string `json:"front_ends"` // empty: all
}

func (c machineListCmd) operate(p *process, o *operator.Operator) error {
	policy, err := namedPolicy(o)
	if err != nil {
		return err
	}
	rows := machinesOf(policy)
	if c.JSON {
		return p.printJSON(map[string]any{"machines": rows})
	}
	if len(rows) == 0 {
		fmt.Fprintln(p.stdout, "no client host has a certificate; bfsd machine add makes one, and bfsd gateway list shows the gateways")
		return nil
	}
	table := terminal.NewTable(p.stdout, "name", "access", "squash", "front ends", "export")
	for _, m := range rows {
		access := "read-write"
		if m.ReadOnly {
			access = "read-only"
		}
		table.Row(m.Name, access, m.Squash, cmp.Or(strings.Join(m.FrontEnds, ", "), "all"), terminal.Quote(m.Export))
	}
	return table.Flush()
}

// machinesOf returns the rows by name. Those of one name keep the policy's order, in which they apply.
func machinesOf(policy *config.ExportPolicy) []machineAccess {
	rows := []machineAccess{}
	for _, e := range policy.Exports {
		for _, name := range e.Machines {
			if fsop.IsMachineName(name) {
				rows = append(rows, machineAccess{name, e.Path, e.ReadOnly, cmp.Or(e.Squash, config.SquashNone), append([]string{}, e.FrontEnds...)})
			}
		}
	}
	slices.SortStableFunc(rows, func(a, b machineAccess) int { return cmp.Compare(a.Name, b.Name) })
	return rows
}
