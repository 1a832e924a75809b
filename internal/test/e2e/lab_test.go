package e2e

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netlab"
)

// firstHostAddress is the first replica's address, above those of kernelclient's guests.
const firstHostAddress = 210

// newLab is newCluster for replicas on separate hosts: network namespaces with one address each.
// The gateway, the kernel client and the test are at the site, the lab's hub.
func newLab(t *testing.T, hosts int) *cluster {
	t.Helper()
	c := newCluster(harness.NewSite(t))
	c.addLab()
	c.machines(hosts)
	return c
}

// addLab makes the site the hub of a lab without hosts.
func (c *cluster) addLab() {
	c.T.Helper()
	var err error
	c.lab, err = netlab.On(c.T.Context(), c.Network.Namespace(), kernelclient.Bridge, netip.MustParsePrefix(c.Host()+"/24"))
	c.must(err)
	c.T.Cleanup(func() { c.must(c.lab.Close()) })
}

// machines adds hosts to the lab, and returns them as the value of --hosts.
func (c *cluster) machines(n int) string {
	c.T.Helper()
	for range n {
		octets := netip.MustParseAddr(c.Host()).As4()
		octets[3] = byte(firstHostAddress + len(c.hosts))
		host, err := c.lab.AddHost(c.T.Context(), netip.AddrFrom4(octets))
		c.must(err)
		c.hosts = append(c.hosts, host)
	}
	return addresses(c.hosts[len(c.hosts)-n:])
}

func addresses(hosts []*netlab.Host) string {
	var all []string
	for _, host := range hosts {
		all = append(all, host.Address.String())
	}
	return strings.Join(all, ",")
}

// hostAt returns the lab's host with an address, which may have a port, or nil.
func (c *cluster) hostAt(addr string) *netlab.Host {
	ip, _, _ := strings.Cut(addr, ":")
	for _, host := range c.hosts {
		if host.Address.String() == ip {
			return host
		}
	}
	return nil
}

// ask returns every replica's status, requested on its own host so that partitions do not matter.
func (c *cluster) ask() []harness.Replica {
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		if host := c.hostAt(addr); host != nil {
			return host.Dial(ctx, addr)
		}
		return c.Dial(ctx, addr)
	}
	return doctor.AskOver(c.T.Context(), dial, c.file(), 10*time.Second).Replicas
}

// await polls all replicas until the condition holds, and returns how long that took.
func (c *cluster) await(what string, holds func([]harness.Replica) bool) time.Duration {
	c.T.Helper()
	began := time.Now()
	var all []harness.Replica
	harness.Await(c.T, what, func() bool {
		all = c.ask()
		kit.Must(c.T, harness.Diverged(all))
		return holds(all)
	}, func() string { return fmt.Sprintf("%+v", all) })
	return time.Since(began)
}

// awaitVotes waits until all replicas vote.
func (c *cluster) awaitVotes() {
	c.T.Helper()
	c.await("all replicas to vote", func(all []harness.Replica) bool {
		return !slices.ContainsFunc(all, func(r harness.Replica) bool { return !r.Up || r.InDoubt })
	})
}

// agreed reports whether all replicas have executed the same operations, have nothing left to commit, and have the same
// state.
func agreed(all []harness.Replica) bool {
	return all[0].Root != "" && harness.EqualRoots(harness.Status{Report: doctor.Report{Replicas: all}})
}
