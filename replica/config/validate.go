package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"bfsd/internal/base/parse"
	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// replicaCounts are the tested cluster sizes: 3f+1 for f = 0 to 4.
var replicaCounts = []int{1, 4, 7, 10, 13}

const clientsMax = 1024

// DefaultLimits fit a machine with a few GiB of memory, which then holds the whole file system.
func DefaultLimits() Limits {
	return Limits{MaxBytes: 1 << 30, MaxInodes: 1 << 20, Duplicates: 1 << 16}
}

// DefaultTunables suit replicas in one data center or on one machine.
//
// With LargeRequestBytes, an NFS write of one page fits into the batch. Sending such a write to all
// replicas is slower (e2e.BenchmarkCalls).
func DefaultTunables() Tunables {
	return Tunables{
		CheckpointInterval:  128,
		BatchRequests:       64,
		BatchBytes:          1 << 20,
		BatchWindow:         8,
		LargeRequestBytes:   16 << 10,
		ViewChangeTimeoutMS: 400,
		RequestTimeoutMS:    150,
		ClockSkewMS:         10_000,
		ClientSlots:         64,
	}
}

// Validate checks everything that can be checked without the network, and reports all problems, one per line.
func (c *Cluster) Validate() error {
	v := &validation{}
	c.validateHead(v)
	c.Limits.validate(v)
	c.Tunables.validate(v)
	if _, window := c.Batch(); uint64(window) > c.Tunables.CheckpointInterval {
		v.failf("tunables.batch_window is %d: it may be at most checkpoint_interval, %d", window, c.Tunables.CheckpointInterval)
	}
	c.validateRecovery(v)
	c.validateGenesis(v)
	c.Epoch.validate(v)
	c.validateReplicas(v)
	c.validateClients(v)
	c.validateKeys(v)
	c.validateExports(v, c.Exports)
	refuseWriteOnce(v, c.Exports)
	return v.err()
}

type validation struct{ problems []error }

func (v *validation) err() error { return errors.Join(v.problems...) }

func (v *validation) failf(format string, args ...any) {
	const enough = 20 // more would not help
	if len(v.problems) < enough {
		v.problems = append(v.problems, fmt.Errorf(format, args...))
	}
}

func (c *Cluster) validateHead(v *validation) {
	if c.Version != Version {
		v.failf("version is %d, this bfsd reads version %d", c.Version, Version)
	}
	if c.ID == (auth.ClusterID{}) {
		v.failf("cluster is missing: it is 16 random hex digits")
	}
	if c.Seed == (Seed{}) {
		v.failf("seed is missing: it is 64 random hex digits")
	}
	switch c.Durability {
	case Memory, OS, Disk:
	default:
		v.failf("durability is %q: it must be %q, %q or %q", c.Durability, Memory, OS, Disk)
	}
}

func (l *Limits) validate(v *validation) {
	inRange(v, "limits.max_bytes", l.MaxBytes, 1<<20, 1<<50)
	inRange(v, "limits.max_inodes", l.MaxInodes, 16, 1<<32)
	inRange(v, "limits.duplicates", l.Duplicates, 0, 1<<22)
}

func (t *Tunables) validate(v *validation) {
	inRange(v, "tunables.checkpoint_interval", t.CheckpointInterval, 1, wire.MaxWindow/2)
	inRange(v, "tunables.batch_requests", t.BatchRequests, 1, wire.MaxBatch)
	inRange(v, "tunables.batch_bytes", t.BatchBytes, 4<<10, wire.MaxFrame/4)
	inRange(v, "tunables.batch_window", t.BatchWindow, 1, wire.MaxWindow)
	inRange(v, "tunables.large_request_bytes", t.LargeRequestBytes, 1, wire.MaxOp)
	inRange(v, "tunables.view_change_timeout_ms", t.ViewChangeTimeoutMS, 10, 600_000)
	inRange(v, "tunables.request_timeout_ms", t.RequestTimeoutMS, 5, 600_000)
	inRange(v, "tunables.clock_skew_ms", t.ClockSkewMS, 10, 86_400_000)
	inRange(v, "tunables.client_slots", t.ClientSlots, 1, wire.MaxSlots)
}

// recoverySlotS is the minimum time in seconds for one replica's restart, during which no other restarts.
const recoverySlotS = 5

func (c *Cluster) validateRecovery(v *validation) {
	if p := c.Recovery.PeriodS; p != 0 {
		inRange(v, "recovery.period_s", p, recoverySlotS*max(1, c.N()), 31*24*3600)
		// With durability memory, a restarted replica has forgotten its votes and does not vote for a while, so the
		// next restart would be one fault too many.
		if c.Durability == Memory {
			v.failf("recovery.period_s is %d: it must be 0 with durability %q, where a start forgets everything", p, Memory)
		}
	}
}

// validateGenesis checks that a checkpoint can have the sequence number.
func (c *Cluster) validateGenesis(v *validation) {
	g, k := c.Genesis, c.Tunables.CheckpointInterval
	if g == nil {
		return
	}
	if g.Sequence == 0 || k == 0 || g.Sequence%k != 0 {
		v.failf("genesis.sequence is %d: it must be a multiple of tunables.checkpoint_interval, %d", g.Sequence, k)
	}
	if g.Root == (Root{}) {
		v.failf("genesis.root is missing: it is 64 hex digits")
	}
}

func (e Epoch) validate(v *validation) {
	if e == (Epoch{}) {
		return
	}
	inRange(v, "epoch.number", e.Number, 1, wire.MaxNumber)
	inRange(v, "epoch.sequence", e.Sequence, 1, wire.MaxNumber)
	if e.Root == (Root{}) || e.Change == (Root{}) {
		v.failf("epoch.root or epoch.order is missing: copy the file from another member")
	}
}

// CheckReplicas is the part of Validate that concerns the replicas alone. Replicas call it while they
// execute a signed change, so a change to its verdict needs a new feature level.
func CheckReplicas(replicas []Replica) error {
	c, v := &Cluster{Replicas: replicas}, &validation{}
	c.validateReplicas(v)
	c.validateKeys(v)
	return v.err()
}

func inRange[T int | uint64](v *validation, field string, value, low, high T) {
	if value < low || value > high {
		v.failf("%s is %d: it must be %d to %d", field, value, low, high)
	}
}

func (c *Cluster) validateReplicas(v *validation) {
	if !slices.Contains(replicaCounts, c.N()) {
		v.failf("there are %d [[replica]] entries: a cluster has 3f+1 replicas, one of %v", c.N(), replicaCounts)
	}
	used := map[string]string{}
	for i, r := range c.Replicas {
		if int64(r.ID) != int64(i) {
			v.failf("[[replica]] entry %d has id %d: the ids are 0, 1, 2 … in order", i+1, r.ID)
			continue
		}
		inRange(v, fmt.Sprintf("replica %d: key_number", r.ID), uint64(r.KeyNumber), 0, wire.KeyNumberMax)
		if _, err := netip.ParseAddr(r.Listen); r.Listen != "" && err != nil {
			v.failf("replica %d: listen is %q: it must be an IP address of its machine, or 0.0.0.0 for all", r.ID, clip(r.Listen))
		}
		for _, a := range []struct{ field, addr string }{{"peer", r.Peer}, {"nfs", r.NFS}, {"status", r.Status}} {
			if a.addr == "" && a.field != "peer" {
				continue
			}
			field := fmt.Sprintf("replica %d: %s", r.ID, a.field)
			if err := checkAddress(a.addr, a.field == "peer"); err != nil {
				v.failf("%s: %w", field, err)
				continue
			}
			if other := used[a.addr]; other != "" {
				v.failf("%s is %s, and so is %s: give each its own port", field, a.addr, other)
			}
			used[a.addr] = field
		}
	}
}

// checkAddress checks host:port; an address that others dial must name a host.
func checkAddress(addr string, dialed bool) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("%q is not an address: it must be host:port", clip(addr))
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("%q has no port from 1 to 65535", clip(addr))
	}
	if !hostForm.MatchString(host) {
		return fmt.Errorf("%q has no host name or IP address in front of the port", clip(addr))
	}
	if ip, err := netip.ParseAddr(host); dialed && err == nil && ip.IsUnspecified() {
		return fmt.Errorf("%q is an address to listen on, but others need one to connect to: give this replica's own address", addr)
	}
	return nil
}

var hostForm = regexp.MustCompile(`^[0-9A-Za-z_.:%-]{1,253}$`)

func (c *Cluster) validateClients(v *validation) {
	if len(c.Clients) > clientsMax {
		v.failf("there are %d [[client]] entries, at most %d are allowed", len(c.Clients), clientsMax)
	}
	names, ids := map[string]bool{}, map[wire.ClientID]bool{}
	for i, g := range c.Clients {
		switch name, err := parse.Name(g.Name); {
		case g.ID < FirstGateway:
			v.failf("[[client]] entry %d has id %d: ids below %d belong to the replicas' own front ends", i+1, g.ID, FirstGateway)
		case g.KeyNumber > wire.KeyNumberMax:
			v.failf("client %d: key_number is %d: it must be at most %d", g.ID, g.KeyNumber, wire.KeyNumberMax)
		case ids[g.ID]:
			v.failf("[[client]] entry %d: there are two clients %d", i+1, g.ID)
		case err != nil:
			v.failf("client %d: name: %w", g.ID, err)
		case name != g.Name:
			v.failf("client %d: name is %q: remove the spaces", g.ID, clip(g.Name))
		case strings.HasPrefix(g.Name, replicaName):
			v.failf("client %d: name is %q: such names are reserved for the replicas' own front ends", g.ID, clip(g.Name))
		case names[g.Name]:
			v.failf("client %d: there are two clients with the name %s: give it another name, or remove the other with bfsd gateway remove", g.ID, g.Name)
		}
		ids[g.ID], names[g.Name] = true, true
	}
}

// validateKeys refuses missing keys and shared ones, because members that share a key could impersonate each other.
func (c *Cluster) validateKeys(v *validation) {
	sign, exchange := map[[32]byte]string{}, map[[32]byte]string{}
	check := func(who string, key auth.PublicKey) {
		if key == (auth.PublicKey{}) {
			v.failf("%s: key is missing", who)
			return
		}
		if other := sign[key.Sign]; other != "" {
			v.failf("%s and %s have the same key: each needs its own", other, who)
		} else if other := exchange[key.Exchange]; other != "" {
			v.failf("%s and %s have the same exchange key: each needs its own", other, who)
		}
		sign[key.Sign], exchange[key.Exchange] = who, who
	}
	for i := range c.Replicas {
		check(fmt.Sprintf("replica %d", c.Replicas[i].ID), c.Replicas[i].Key)
	}
	// In a change each replica chooses its key. The state refuses those of its clients, but a faulty
	// replica can name a former one that this file still has. That must not make the file unusable.
	if c.Epoch.Number > 0 {
		clear(sign)
		clear(exchange)
	}
	for i := range c.Clients {
		check(fmt.Sprintf("client %d", c.Clients[i].ID), c.Clients[i].Key)
	}
}

// clip shortens a quoted value for an error message.
func clip(s string) string {
	const longest = 60
	if len(s) > longest {
		return s[:longest] + "…"
	}
	return s
}
