package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"bfsd/bench/internal/launch"
	"bfsd/bench/internal/switches"
	"bfsd/internal/base/goruntime"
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

// startReplicas starts a replica on each host.
func (a *apart) startReplicas(ctx context.Context, b *benchmark, s *server, off switches.Off) error {
	var addresses []string
	for _, h := range a.hosts {
		addresses = append(addresses, h.Address.String())
	}
	err := s.initCluster(ctx, &b.options, off, "--hosts", strings.Join(addresses, ","))
	s.Env = append(goruntime.Environ(len(a.hosts)+1), s.Env...) // the hosts share this machine's cores
	for i := 0; i < len(a.hosts) && err == nil; i++ {
		cmd := a.hosts[i].Command(ctx, s.Binary, "replica", "--config", s.Config(), "--id", strconv.Itoa(i))
		cmd.Env = s.Env
		b.wrap(cmd)
		_, err = s.Start(launch.ReplicaName(i), cmd)
	}
	return err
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
