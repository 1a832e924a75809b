// Package membership carries out an operator's change of the replicas: bfsd member. It divides the
// change into steps of one epoch each (change.go), notes them so that a repeated command goes on
// with the same change (record.go), and takes each from plan to working group (step.go). Start
// reading at run.go.
//
// The safety of the history does not depend on this package, but on replica/epoch. The checks here
// keep the cluster available. They rest on the replicas' statuses, of which f may be lies.
package membership

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"

	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/listen"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
)

// Kind is a subcommand of bfsd member.
type Kind string

// The kinds of changes.
const (
	Replace    Kind = "replace"
	Grow       Kind = "grow"
	Shrink     Kind = "shrink"
	RotateKeys Kind = "rotate-keys"
	Move       Kind = "move"
)

const (
	usualPort = 12050 // as for bfsd init
	portsEach = 3     // peer, NFS, status
	sizeStep  = 3     // replicas for one more fault
)

// Change is what an operator asks for. Its fields are flags, which its errors name.
type Change struct {
	Kind    Kind
	ID      uint32   // of the replica to replace
	Hosts   []string // of the newcomers
	Port    int
	Listen  string
	Address string           // of this machine, for replicas that leave loopback
	Public  []auth.PublicKey // join keys, by host; none: they are made here
}

// String returns the command line, which identifies the change.
func (c Change) String() string {
	line, hosts := "bfsd member "+string(c.Kind), "--hosts"
	if c.Kind == Replace {
		line, hosts = fmt.Sprint(line, " ", c.ID), "--host"
	}
	flag := func(name string, values ...string) {
		before := " " + name + " "
		for _, value := range values {
			if value != "" {
				line, before = line+before+terminal.Quote(value), ","
			}
		}
	}
	flag(hosts, c.Hosts...)
	if c.Port != 0 {
		flag("--port", strconv.Itoa(c.Port))
	}
	flag("--listen", c.Listen)
	flag("--address", c.Address)
	for _, key := range c.Public {
		flag("--public", key.String())
	}
	return line
}

func usagef(format string, args ...any) error {
	return exit.With(exit.Usage, fmt.Errorf(format, args...))
}

// Check refuses what is wrong for any cluster, and drops the spaces around hosts.
func (c *Change) Check() (err error) {
	if c.Hosts, err = clusterdir.Hosts(c.Hosts); err != nil {
		if c.Kind == Replace {
			return usagef("--host %s: want only the name or address of a machine; --port sets the replica's ports", terminal.Quote(c.Hosts[0]))
		}
		return err
	}
	switch {
	case c.Kind == Grow && len(c.Hosts) != sizeStep:
		return usagef("--hosts names %s: want three, which let the cluster tolerate one more fault", terminal.Count(len(c.Hosts), "machine"))
	case len(c.Public) > 0 && len(c.Public) != len(c.Hosts):
		return usagef("--public names %s: want one for each new machine, in the same order", terminal.Count(len(c.Public), "key"))
	case c.Listen != "" && net.ParseIP(c.Listen) == nil:
		return usagef("--listen %s: want an IP address of the new machine without a port, or 0.0.0.0 for all", terminal.Quote(c.Listen))
	case c.Port < 0 || c.Port > 1<<16-portsEach:
		return usagef("--port %d: a replica needs that port and the next two, from 1 to 65535", c.Port)
	}
	return nil
}

// group is the replicas of an epoch, by ID. In a step only the newcomers' keys count.
type group []epoch.Replica

func groupOf(c *config.Cluster) group {
	return new(epoch.Ledger).Draft(c, epoch.Operator{}, nil).Replicas
}

// staying returns a copy of g as the basis of the next step.
func (g group) staying() group {
	next := slices.Clone(g)
	for i := range next {
		next[i].New = false
	}
	return next
}

func (g group) newcomers() (ids []int) {
	for i := range g {
		if g[i].New {
			ids = append(ids, i)
		}
	}
	return ids
}

// like reports whether two groups differ in their keys at most.
func (g group) like(other group) bool {
	return slices.EqualFunc(g, other, func(a, b epoch.Replica) bool {
		a.Key, a.KeyNumber = b.Key, b.KeyNumber
		return a == b
	})
}

// in returns a copy of a cluster with these replicas.
func (g group) in(c *config.Cluster) *config.Cluster {
	next := *c
	next.Replicas = epoch.Entries(g)
	return &next
}

func (g group) uses(addr string) bool {
	return addr != "" && slices.ContainsFunc(g, func(r epoch.Replica) bool {
		return r.Peer == addr || r.NFS == addr || r.Status == addr
	})
}

// steps returns the group of each epoch through which the change leads. up says which replicas of
// now answer.
func (c Change) steps(now group, up []bool) ([]group, error) {
	switch c.Kind {
	case Replace:
		return c.replace(now, up)
	case Grow:
		return c.grow(now)
	case Move:
		return c.move(now, up)
	case Shrink:
		if !slices.Contains(clusterdir.GroupSizes, len(now)-sizeStep) {
			return nil, fmt.Errorf("the cluster has %d replicas, and fewer would tolerate no fault", len(now))
		}
		return []group{now[:len(now)-sizeStep]}, nil
	default:
		return []group{now}, nil
	}
}

func (c Change) replace(now group, up []bool) ([]group, error) {
	if int64(c.ID) >= int64(len(now)) {
		return nil, usagef("there is no replica %d: the cluster has replicas 0 to %d", c.ID, len(now)-1)
	}
	next, old := now.staying(), now[c.ID]
	next[c.ID] = epoch.Replica{} // its ports are free
	r := c.newcomer(0, old, portOf(old.Peer), next)
	if up[c.ID] && slices.ContainsFunc([]string{r.Peer, r.NFS, r.Status}, group{old}.uses) {
		return nil, fmt.Errorf("replica %d runs at %s: stop it first, or give the new one another --host or --port", c.ID, old.Peer)
	}
	if servesOnlyItsMachine(old) && hostOf(old.Peer) == c.Hosts[0] && !up[c.ID] {
		r.NFS = old.NFS
	} else if servesOnlyItsMachine(old) {
		r.NFS = ""
	}
	next[c.ID] = r
	return []group{next}, c.reaches(now)
}

func (c Change) grow(now group) ([]group, error) {
	if !slices.Contains(clusterdir.GroupSizes, len(now)+sizeStep) {
		return nil, fmt.Errorf("the cluster has %d replicas, which is the most", len(now))
	}
	next := now.staying()
	for i := range c.Hosts {
		r := c.newcomer(i, now[0], portOf(now[0].Peer), next)
		if servesOnlyItsMachine(now[0]) {
			r.NFS = ""
		}
		next = append(next, r)
	}
	return []group{next}, c.reaches(now)
}

// servesOnlyItsMachine reports whether a replica on a network keeps NFS on loopback. The exports
// may rely on that, so its successor on another machine serves none.
func servesOnlyItsMachine(r epoch.Replica) bool { return onLoopback(r.NFS) && !onLoopback(r.Peer) }

func (c Change) move(now group, up []bool) (steps []group, err error) {
	if len(c.Hosts) != len(now) {
		return nil, usagef("--hosts names %s: want one for each of the %d replicas", terminal.Count(len(c.Hosts), "machine"), len(now))
	}
	if onLoopback(now[0].Peer) && !listen.IsLoopback(c.Hosts[0]) {
		if now, err = c.leaveLoopback(now); err != nil {
			return nil, err
		}
		steps = append(steps, now)
	}
	if err := c.reaches(now); err != nil {
		return nil, err
	}
	for _, answers := range []bool{false, true} { // dead ones first, for the sake of the quorum
		for i, host := range c.Hosts {
			if up[i] == answers && hostOf(now[i].Peer) != host {
				now = now.staying()
				now[i] = c.newcomer(i, now[i], usualPort, now)
				steps = append(steps, now)
			}
		}
	}
	return steps, nil
}

// newcomer places a replica like model on host i, at the first ports that no other one has. Unless
// the operator has named its join key, it gets a stand-in for the checks.
func (c Change) newcomer(i int, model epoch.Replica, port int, others group) epoch.Replica {
	r := epoch.Replica{New: true, Listen: c.Listen, Key: auth.GenerateKey().Public()}
	if len(c.Public) > 0 {
		r.Key = c.Public[i]
	}
	if net.ParseIP(model.Listen).IsUnspecified() { // any other is an address of the old machine
		r.Listen = cmp.Or(c.Listen, model.Listen)
	}
	for port = cmp.Or(c.Port, port); ; port += portsEach {
		r.Peer, r.Status = address(c.Hosts[i], port), address(c.Hosts[i], port+2)
		if model.NFS != "" {
			r.NFS = address(c.Hosts[i], port+1)
		}
		if !slices.ContainsFunc([]string{r.Peer, r.NFS, r.Status}, others.uses) {
			return r
		}
	}
}

// brought reports whether a signed change has brought the very newcomers that the change names.
func (c Change) brought(o *epoch.Change) bool {
	ids := group(o.Replicas).newcomers()
	if len(ids) == 0 || c.Kind == Move || c.Kind == Replace && ids[0] != int(c.ID) {
		return false
	}
	return (c.Port == 0 || c.Port == portOf(o.Replicas[ids[0]].Peer)) &&
		slices.EqualFunc(ids, c.Hosts, func(id int, host string) bool { return hostOf(o.Replicas[id].Peer) == host })
}
