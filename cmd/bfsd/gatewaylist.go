package main

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
)

// The roles are those of operator.Member.
const (
	anyRole      = ""
	roleBackup   = "backup"
	roleOperator = "operator"
)

func hasRole(m *operator.Member, role string) bool {
	return role == anyRole || slices.Contains(m.Roles, role)
}

type gatewayListCmd struct{ clientListFlags }

func (gatewayListCmd) Help() string {
	return `Asks the replicas, so the list is right even if cluster.toml is outdated. It includes members that do not run.`
}

func (c gatewayListCmd) operate(p *process, o *operator.Operator) error {
	return c.list(p, o, anyRole)
}

// clientListFlags belong to the commands that list gateways, operators and backup keys.
type clientListFlags struct {
	operatorFlags
	JSON bool `name:"json" help:"Print the result as one JSON object."`
}

func (c clientListFlags) list(p *process, o *operator.Operator, role string) error {
	members, err := o.Members()
	if err != nil {
		return err
	}
	members = slices.DeleteFunc(members, func(m operator.Member) bool { return !hasRole(&m, role) })
	required := uint32(1)
	if role == roleOperator {
		required, err = o.Required()
	}
	if err != nil {
		return err
	}
	if c.JSON {
		data := map[string]any{"clients": members}
		if role == roleOperator {
			data["required"] = required
		}
		return p.printJSON(data)
	}
	if required > 1 {
		fmt.Fprintf(p.stdout, "%s\n\n", requirementText(required))
	}
	table := terminal.NewTable(p.stdout, "member", "name", "role")
	for _, m := range members {
		roles := strings.Join(m.Roles, ", ")
		if !m.Configured {
			roles += " (not in this cluster.toml)"
		}
		table.Row(m.ID, terminal.Quote(m.Name), roles)
	}
	return table.Flush()
}
