package main

import (
	"bfsd/internal/admin/operator"
	"bfsd/replica/config"
)

type operatorCmd struct {
	List   operatorListCmd   `cmd:"" aliases:"show" help:"Print the operators that the replicas accept."`
	Add    operatorAddCmd    `cmd:"" help:"Make a key for another operator."`
	Remove operatorRemoveCmd `cmd:"" help:"Revoke an operator's key for good."`
}

func (operatorCmd) Help() string {
	return `An operator administers the cluster: exports, quotas, snapshots, keys and replicas. All operators have the same rights, and each has a key of their own. Keep at least two, so that one can replace the other's lost key.`
}

type operatorListCmd struct{ clientListFlags }

func (c operatorListCmd) operate(p *process, o *operator.Operator) error {
	return c.list(p, o, roleOperator)
}

type operatorAddCmd struct {
	Name string `arg:"" nonempty:"" help:"The new operator's name, such as ann."`
	newClientFlags
}

func (operatorAddCmd) Help() string {
	return `Makes the key file operator-ID/key beside cluster.toml, registers it with the replicas, and prints what to give to the new operator. The command needs the key of an existing operator. Nothing restarts.`
}

func (c operatorAddCmd) Run(p *process) error {
	return c.add(p, config.Client{Name: c.Name, Operator: true})
}

type operatorRemoveCmd struct{ removeClientFlags }

func (operatorRemoveCmd) Help() string {
	return `The replicas refuse the key from the next operation on. Operators cannot remove themselves.`
}

func (c operatorRemoveCmd) operate(p *process, o *operator.Operator) error {
	return c.remove(p, o, roleOperator)
}
