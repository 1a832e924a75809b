package main

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"bfsd/internal/admin/operator"
	"bfsd/internal/admin/rollout"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
)

type gatewayRemoveCmd struct{ removeClientFlags }

func (gatewayRemoveCmd) Help() string {
	return `The replicas refuse the gateway from the next operation on, without a restart and whatever cluster.toml says. The command also accepts an operator or a backup key.`
}

func (c gatewayRemoveCmd) operate(p *process, o *operator.Operator) error {
	return c.remove(p, o, anyRole)
}

// removeClientFlags belong to the commands that revoke a gateway, an operator or a backup key.
type removeClientFlags struct {
	Member string `arg:"" nonempty:"" help:"Its name or number, as bfsd key show lists them."`
	yesFlag
	signingFlags
}

func (c removeClientFlags) remove(p *process, o *operator.Operator, role string) error {
	members, err := o.Members()
	if err != nil {
		return err
	}
	// If the replicas do not know the member, RemoveClient fails, or finishes an interrupted removal.
	m := findMember(members, c.Member)
	if m != nil {
		if err := c.approve(p, o, m, role); err != nil {
			return err
		}
	}
	removed, err := o.RemoveClient(c.Member)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "revoked: the replicas refuse %s (%s %d) from now on\n", removed.Name, clusterdir.Kind(&removed), removed.ID)
	if err := rollout.ForgetHost(filepath.Dir(c.Config), &removed); err != nil {
		p.tell(fmt.Sprintf("WARNING: deploy.json may still name its host: %v", err))
	}
	isOtherGateway := func(m operator.Member) bool { return m.ID != removed.ID && slices.Contains(m.Roles, "gateway") }
	if removed.IsGateway() && !slices.ContainsFunc(members, isOtherGateway) {
		fmt.Fprintf(p.stdout, "no gateway is left: mounts through one hang until you add another (%s gateway add NAME --config %s)\n", terminal.OwnName(), terminal.Quote(c.Config))
	}
	return nil
}

// approve fails if the member has another role, or if the user wants to keep it.
func (c removeClientFlags) approve(p *process, o *operator.Operator, m *operator.Member, role string) error {
	who := fmt.Sprintf("%s (%s %d)", terminal.Quote(m.Name), strings.Join(m.Roles, " and "), m.ID)
	if !hasRole(m, role) {
		return exit.With(exit.Usage, fmt.Errorf("%s is no %s, so nothing was changed; bfsd gateway list shows each member's role", who, role))
	}
	if o.Is(m.ID) { // RemoveClient refuses
		return nil
	}
	return c.ask(p, "This revokes the key of "+who+" for good.")
}

// findMember returns the member with a name, or else that with a number, as operator.Client does.
// It returns nil if there is none.
func findMember(members []operator.Member, text string) *operator.Member {
	var named, numbered *operator.Member
	number, err := strconv.ParseUint(text, 10, 32)
	for i, m := range members {
		if m.Name == text {
			named = &members[i]
		}
		if err == nil && uint64(m.ID) == number {
			numbered = &members[i]
		}
	}
	return cmp.Or(named, numbered)
}
