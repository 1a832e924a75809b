package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/fsstate"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/server/fsservice"
	"bfsd/internal/test/loopback"
	"bfsd/nfs/nfs3"
	"bfsd/replica"
	"bfsd/replica/config"
)

const (
	perDirectory = 1000
	smallSize    = 100 // bytes of each small file
	usersAtOnce  = 16
)

// smallFiles are many files in many directories. The cluster begins with them, as with a backup, because ten million calls would take hours.
type smallFiles struct {
	*cluster
	count int
}

func (o options) smallSteps(c *cluster) []step {
	s := smallFiles{c, o.Small}
	c.size = 4*uint64(o.Small)*pageSize + 1<<30
	reads := func(ctx context.Context) (string, error) { return s.reads(ctx, o.Calls) }
	return []step{
		{fmt.Sprint("make ", o.Small, " files"), func(context.Context) (string, error) { return "", s.found() }},
		{"store them", c.start},
		{"read at random", reads},
		{"add files at random", func(ctx context.Context) (string, error) { return s.add(ctx, 10*o.Calls) }},
		{"stop", func(context.Context) (string, error) { return "", c.stop() }},
		{"start again", c.start},
		{"read at random", reads},
		{"fetch them all", func(ctx context.Context) (string, error) {
			if err := errors.Join(c.loseDisk(ctx), os.Remove(filepath.Join(c.Dir, "genesis"))); err != nil {
				return "", err
			}
			return c.startReplica(ctx)
		}},
	}
}

func smallContent(n int) []byte { return fmt.Appendf(nil, "%0*d", smallSize, n) }

// state returns a file system with the files.
func (s smallFiles) state(cluster *config.Cluster) (fs *fsstate.FS, err error) {
	fs = fsstate.New(fsstate.Config{
		Seed: fsstate.Seed(cluster.Seed), MaxBytes: cluster.Limits.MaxBytes, MaxInodes: cluster.Limits.MaxInodes, Mode: 0o777, Rules: fsstate.RulesNewest,
	})
	now := fsstate.Time(time.Now().UnixNano())
	do := func(args fsstate.Args) fsstate.Result {
		now++
		r := fs.Apply(&fsstate.Op{Args: args}, now)
		if r.Code() != fsstate.OK {
			err = fmt.Errorf("%v: status %d", args.Kind(), r.Code())
		}
		return r
	}
	root, open := do(&fsstate.Resolve{Path: "/"}).(*fsstate.LookupResult).Object, fsstate.SetAttrs{Mode: new(uint32(0o777))}
	var dir fsstate.Handle
	for n := 0; n < s.count && err == nil; n++ {
		if n%perDirectory == 0 {
			dir = do(&fsstate.Mkdir{Dir: root, Name: fmt.Sprint("dir", n/perDirectory), Set: open}).(*fsstate.CreateResult).Object
		}
		file := do(&fsstate.Create{Dir: dir, Name: fmt.Sprint("file", n), Set: open}).(*fsstate.CreateResult).Object
		do(&fsstate.Write{Object: file, Data: smallContent(n)})
	}
	return fs, err
}

// found makes the cluster's directory, as bfsd import does.
func (s smallFiles) found() error {
	defer debug.FreeOSMemory()
	port, err := loopback.Ports(3 * replicas)
	if err != nil {
		return err
	}
	o := config.Options{Gateways: []string{"gateway"}, Durability: config.Disk, Limits: config.DefaultLimits(), Rules: uint32(fsstate.RulesNewest)}
	o.Limits.MaxBytes, o.Limits.MaxInodes = s.size, 2*uint64(s.count)+1<<20
	o.Replicas = clusterdir.Plan{Hosts: slices.Repeat([]string{"127.0.0.1"}, replicas), Port: port}.Options(o.Limits).Replicas
	cluster, ids, err := config.Generate(o)
	if err != nil {
		return err
	}
	fs, err := s.state(cluster)
	if err != nil {
		return err
	}
	state := fsservice.New(fs, 0).Snapshot()
	at := replica.GenesisRef(cluster, state.Root())
	cluster.Genesis = &config.Genesis{Sequence: uint64(at.Seq), Root: config.Root(at.Root)}
	proof, err := replica.SignGenesis(cluster, ids, at)
	if err != nil {
		return err
	}
	return clusterdir.Write(s.Dir, cluster, ids, nil, func() error {
		f, err := os.Create(filepath.Join(s.Dir, "genesis"))
		if err != nil {
			return err
		}
		return errors.Join(replica.WriteGenesis(f, proof, state), f.Close())
	})
}

// reads looks up and reads some files, one after the other.
func (s smallFiles) reads(ctx context.Context, calls int) (string, error) {
	return latencies(calls, func() error {
		n, got := rand.IntN(s.count), make([]byte, smallSize)
		found, err := s.files.nfs.Walk(ctx, s.files.root, fmt.Sprint("dir", n/perDirectory, "/file", n))
		if err == nil {
			_, err = s.files.nfs.ReadAt(ctx, found.Object, got, 0)
		}
		if err == nil && !bytes.Equal(got, smallContent(n)) {
			err = fmt.Errorf("file %d has %q", n, got)
		}
		return err
	})
}

// add makes new files in any directories.
func (s smallFiles) add(ctx context.Context, count int) (string, error) {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(usersAtOnce)
	began := time.Now()
	for n := range count {
		g.Go(func() error {
			dir, err := s.files.nfs.Lookup(ctx, s.files.root, fmt.Sprint("dir", rand.IntN(s.count)/perDirectory))
			if err != nil {
				return err
			}
			made, err := s.files.nfs.Create(ctx, dir.Object, fmt.Sprint("new", n), nfs3.Unchecked, nfs3.Sattr{})
			if err != nil {
				return err
			}
			return s.files.nfs.WriteAt(ctx, made.Object, 0, smallContent(n))
		})
	}
	err := g.Wait()
	return fmt.Sprintf("%.0f files/s", float64(count)/time.Since(began).Seconds()), err
}
