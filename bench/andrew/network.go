package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"bfsd/internal/child"
	"bfsd/internal/goruntime"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/netlab"
)

// apart is a network in which each replica has a host of its own, behind a link of limited speed (--network). The first host has the
// servers without replicas instead. The client's host, which also has the gateway, is the kernel client's network.
type apart struct {
	lab   *netlab.Lab
	hosts []*netlab.Host
}

func newApart(ctx context.Context, n *kernelclient.Network, o options) (*apart, error) {
	const firstHost, hub = 202, 254 // lower addresses are for kernel clients
	at := func(host int) netip.Addr {
		address := netip.MustParseAddr(kernelclient.Address).As4()
		address[3] = byte(host)
		return netip.AddrFrom4(address)
	}
	lab, err := netlab.New(ctx, netip.PrefixFrom(at(hub), 24))
	if err != nil {
		return nil, err
	}
	a := &apart{lab: lab}
	err = lab.Join(ctx, n.Namespace(), kernelclient.Bridge, o.Network)
	for i := 0; i < o.Replicas && err == nil; i++ {
		var h *netlab.Host
		if h, err = lab.AddHost(ctx, at(firstHost+i)); err == nil {
			a.hosts = append(a.hosts, h)
			err = lab.Limit(ctx, h, o.Network)
		}
	}
	if err == nil && o.Latency > 0 {
		err = lab.Delay(ctx, o.Latency)
	}
	if err != nil {
		return nil, errors.Join(err, lab.Close())
	}
	return a, nil
}

// launcher starts servers on the first host, which clients in the network n reach.
func (a *apart) launcher(n *kernelclient.Network) launcher {
	l := networkLauncher(n)
	l.remote, l.host, l.command = a.hosts[0], a.hosts[0].Address.String(), a.hosts[0].Command
	return l
}

// start starts a cluster with a replica on each host, and a gateway on the client's.
func (a *apart) start(ctx context.Context, b *benchmark, s *server, binary string, env []string) (*server, error) {
	ctx = context.WithoutCancel(ctx)
	var addresses []string
	for _, h := range a.hosts {
		addresses = append(addresses, h.Address.String())
	}
	out, err := s.launcher.command(ctx, binary, "init", "--dir", s.clusterDir(), "--durability", b.options.Durability, "--hosts", strings.Join(addresses, ",")).CombinedOutput()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("make a cluster: %w: %s", err, out), s.clean())
	}
	config := filepath.Join(s.clusterDir(), "cluster.toml")
	var replicas []*child.Process
	s.halt = func() error {
		var errs []error
		if s.process != nil {
			errs = append(errs, s.process.Stop(stopTimeout))
		}
		for _, p := range replicas {
			if p.Running() == nil { // a fault may have ended it
				errs = append(errs, p.Stop(stopTimeout))
			}
		}
		return errors.Join(errs...)
	}
	env = append(goruntime.Environ(len(a.hosts)+1), env...) // the hosts share this machine's cores
	for i, h := range a.hosts {
		cmd := h.Command(ctx, binary, "replica", "--config", config, "--id", strconv.Itoa(i))
		cmd.Env = env
		b.wrap(cmd)
		p, err := child.Start(fmt.Sprintf("replica %d", i), cmd, nil)
		if err != nil {
			return nil, errors.Join(err, s.stop())
		}
		replicas = append(replicas, p)
	}
	gateway := s.launcher.command(ctx, binary, "gateway", "--config", config, "--key", filepath.Join(s.clusterDir(), "gateway-100", "key"), "--nfs", s.address(), "--status", s.statusAddress())
	gateway.Env = env
	if s.process, err = child.Start("gateway", gateway, nil); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

// checkNetwork refuses what --network cannot measure.
func (o *options) checkNetwork() error {
	if o.Latency < 0 || o.Latency > 0 && o.Network == "" {
		return fmt.Errorf("--latency %v: a positive time is needed, and --network, because processes on one machine have no network between them", o.Latency)
	}
	if o.Network == "" {
		return nil
	}
	for _, t := range o.Targets {
		if isPath(t) {
			return fmt.Errorf("--network cannot measure %s: it has no host with a limited link", t)
		}
	}
	for _, f := range o.Faults {
		if slices.Contains([]string{"all", "catching-up", "restarting", "recovering"}, f) {
			return fmt.Errorf("--network cannot measure the fault %s, which starts replicas again", f)
		}
	}
	return nil
}
