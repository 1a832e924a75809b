package operator

import (
	"slices"

	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// Member is a client that the replicas accept.
type Member struct {
	ID         wire.ClientID `json:"id"`
	Name       string        `json:"name"`
	Roles      []string      `json:"roles"`      // gateway, or else backup, operator or both
	Configured bool          `json:"configured"` // this machine's cluster.toml has it
}

// Members returns the clients in the replicated state, by id. Another operator may have added or
// removed some, which this machine's cluster.toml does not show.
func (o *Operator) Members() ([]Member, error) {
	now, err := o.settings()
	if err != nil {
		return nil, err
	}
	members := make([]Member, 0, len(now.Settings.Members))
	for _, held := range now.Settings.Members {
		m := Member{ID: wire.ClientID(held.ID), Name: held.Name}
		m.Configured = slices.ContainsFunc(o.Cluster.Clients, func(c config.Client) bool { return c.ID == m.ID })
		if isGateway(held) {
			m.Roles = append(m.Roles, "gateway")
		}
		if held.Backup {
			m.Roles = append(m.Roles, "backup")
		}
		if held.Operator {
			m.Roles = append(m.Roles, "operator")
		}
		members = append(members, m)
	}
	return members, nil
}
