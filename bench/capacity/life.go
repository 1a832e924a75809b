package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"bfsd/bench/internal/launch"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/loopback"
)

// life fills a cluster, replaces a disk, and reads, mirrors and removes the files.
//
// Runs of different sizes must do the same work for each file. So no schedule takes snapshots, and
// each step that needs old files begins with empty caches, even if all files would fit into them.
type life struct {
	*cluster
	view  uint64             // after the last step
	rates map[string]float64 // units a second, by step
}

// amount is how much work a step does.
type amount struct {
	count float64
	unit  string
}

// job is the measured part of a step. It may return a remark.
type job func(context.Context, user) (string, error)

const (
	stepRead   = "read large files"
	stepDisk   = "a new disk"
	stepMirror = "the first mirror"
)

func (o options) lifeSteps(c *cluster, size uint64) []step {
	l := &life{cluster: c, rates: map[string]float64{}}
	single := fileSet{name: "o", count: max(o.Calls/2, 1), size: lifeSmall, workers: 1}
	small := fileSet{name: "s", count: o.Small, size: lifeSmall, workers: 60}
	large := fileSet{name: "l", count: int(max(size/lifeLarge, 1)), size: lifeLarge, workers: 6}
	all := amount{single.mib().count + small.mib().count + large.mib().count, "MiB"}
	c.size = size + size/4 + 2*pageSize*uint64(single.count+small.count) + 500<<20
	restart := l.step("kill and restart all", l.restart)
	return []step{
		l.step("start", l.found),
		l.measure("one writer", single.files(), single.write),
		l.measure("write small files", small.files(), small.write),
		l.measure("write large files", large.mib(), large.write),
		restart,
		l.step("lose a disk", l.loseDisk),
		l.measure(stepDisk, all, besideWriter(func(ctx context.Context) error { return l.startReplicas(ctx, awayID) })),
		restart,
		l.measure("read small files", small.files(), small.check),
		l.measure(stepRead, large.mib(), large.check),
		restart,
		l.measure(stepMirror, all, besideWriter(func(ctx context.Context) error {
			return l.command(ctx, "mirror", "--dir", filepath.Join(o.Dir, "mirror"))
		})),
		l.step("snapshot", func(ctx context.Context) error { return l.command(ctx, "snapshot", "create", "full") }),
		restart,
		l.measure("remove small files", small.files(), small.remove),
		l.measure("remove large files", large.mib(), large.remove),
		{"stop", func(context.Context) (string, error) { return l.shares(), l.stop() }},
	}
}

func (l *life) shares() string {
	read := l.rates[stepRead]
	return fmt.Sprintf("of a client's reading, the new disk reached %.2f and the mirror %.2f", l.rates[stepDisk]/read, l.rates[stepMirror]/read)
}

// step returns a step that has no rate.
func (l *life) step(name string, do func(context.Context) error) step {
	return step{name, func(ctx context.Context) (string, error) {
		if err := do(ctx); err != nil {
			return "", err
		}
		return l.endedViews(ctx)
	}}
}

// measure returns a step that runs a job with a new client, which has cached nothing.
func (l *life) measure(name string, work amount, do job) step {
	return step{name, func(ctx context.Context) (string, error) {
		u, err := connect(ctx, l.Config(), filepath.Join(l.Dir, "gateway-100", "key"))
		if err != nil {
			return "", err
		}
		began, before := time.Now(), processorTime(os.Getpid())
		remark, err := do(ctx, u)
		l.rates[name] = work.count / time.Since(began).Seconds()
		used := processorTime(os.Getpid()) - before
		if err := errors.Join(err, u.Close()); err != nil {
			return "", err
		}
		views, err := l.endedViews(ctx)
		return fmt.Sprintf("%.0f %s/s, %.3f ms of processor time each; %s%s", l.rates[name], work.unit, 1000*used.Seconds()/work.count, views, remark), err
	}}
}

// endedViews says how many views have ended since its last call.
func (l *life) endedViews(ctx context.Context) (string, error) {
	out, err := l.Bfsd(ctx, "status", "--config", l.Config(), "--json", "--timeout", "10s").Output()
	if err != nil {
		return "", fmt.Errorf("bfsd status: %w: %s", err, out)
	}
	var status struct{ View uint64 }
	if err := json.Unmarshal(out, &status); err != nil {
		return "", fmt.Errorf("read the output of bfsd status: %w", err)
	}
	before := l.view
	l.view = max(before, status.View)
	return fmt.Sprint(l.view-before, " views ended"), l.Running()
}

func (l *life) command(ctx context.Context, args ...string) error {
	return l.Run(ctx, append(args, "--config", l.Config())...)
}

// found makes and starts a cluster without snapshots.
func (l *life) found(ctx context.Context) error {
	port, err := loopback.Ports(3 * replicas)
	if err != nil {
		return err
	}
	err = l.Run(ctx, "init", "--dir", l.Dir, "--hosts", hosts, "--port", strconv.Itoa(port), "--max-bytes", strconv.FormatUint(l.size, 10))
	if err != nil {
		return err
	}
	if err := l.startReplicas(ctx, 0); err != nil {
		return err
	}
	if err := l.command(ctx, "snapshot", "schedule", "--off"); err != nil {
		return err
	}
	return l.command(ctx, "snapshot", "delete", "--all", "--yes")
}

// startReplicas starts the replicas from one on, and returns when all have caught up.
func (l *life) startReplicas(ctx context.Context, first int) error {
	for id := first; id < replicas; id++ {
		cmd := l.Bfsd(context.WithoutCancel(ctx), "replica", "--config", l.Config(), "--id", strconv.Itoa(id))
		if _, err := l.Start(launch.ReplicaName(id), cmd); err != nil {
			return err
		}
	}
	return l.await(ctx)
}

// restart empties the kernel's cache last, because a start writes tables.
func (l *life) restart(ctx context.Context) error {
	for id := replicas - 1; id >= 0; id-- {
		if err := l.Kill(ctx, id); err != nil {
			return err
		}
	}
	if err := l.startReplicas(ctx, 0); err != nil {
		return err
	}
	return launch.Uncache(l.Dir)
}

func (c *cluster) loseDisk(ctx context.Context) error {
	if err := c.Kill(ctx, awayID); err != nil {
		return err
	}
	return os.RemoveAll(filepath.Join(clusterdir.Replica(c.Dir, awayID), "store"))
}
