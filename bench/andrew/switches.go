package main

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"bfsd/bench/internal/switches"
	"bfsd/replica/config"
)

// checkSwitches refuses a --switches that would change nothing.
func (o *options) checkSwitches() error {
	if len(o.Switches) > 0 && !slices.ContainsFunc(o.Targets, isBFS) {
		return errors.New("--switches needs the target bfs")
	}
	_, err := switches.Parse(o.Switches)
	return err
}

// variants returns the target and, if it is bfs, a copy without each set of optimisations.
func (t target) variants(offs []switches.Off) []target {
	list := []target{t}
	if t.name != targetBFS {
		return list
	}
	for _, off := range offs {
		variant := t
		variant.off = off
		variant.about += "; switched off: " + off.About()
		list = append(list, variant)
	}
	return list
}

// initCluster makes a cluster without some optimisations, unless the server has run before. flags
// are further ones of bfsd init.
func (s *server) initCluster(ctx context.Context, o *options, off switches.Off, flags ...string) error {
	if s.again {
		return nil
	}
	err := s.Run(ctx, append([]string{"init", "--dir", s.Dir, "--durability", o.Durability}, flags...)...)
	if err != nil || off == "" {
		return err
	}
	cluster, err := config.Load(s.Config())
	if err != nil {
		return err
	}
	off.Apply(&cluster.Optimisations)
	return cluster.Save(s.Config())
}

// initForUp makes the cluster that bfsd up would make, because that command has no flag for
// optimisations. With --switches the variant that has all of them is made here too, so that the
// variants differ in nothing else.
func (s *server) initForUp(ctx context.Context, o *options, off switches.Off) error {
	flags := []string{"--port", strconv.Itoa(s.port + 1)}
	for range o.Replicas {
		flags = append(flags, "--hosts", s.host)
	}
	return s.initCluster(ctx, o, off, flags...)
}
