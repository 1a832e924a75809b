package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"bfsd/bench/internal/launch"
	"bfsd/internal/base/child"
	"bfsd/internal/server/statuspage"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// cluster observes a running cluster from outside, by its status pages.
type cluster struct {
	server *server
	f      int
	status []string // addresses of the replicas' status pages

	settings *settings
}

const (
	statusTimeout = 500 * time.Millisecond // a stopped replica's kernel still accepts connections, but nothing answers
	equalTimeout  = time.Minute
)

func newCluster(s *server) (*cluster, error) {
	c, err := config.Load(s.Config())
	if err != nil {
		return nil, err
	}
	k := &cluster{server: s, f: c.F()}
	t := c.Tunables
	k.settings = &settings{
		CheckpointInterval: t.CheckpointInterval, BatchRequests: t.BatchRequests, BatchBytes: t.BatchBytes, BatchWindow: t.BatchWindow,
		ViewChangeTimeoutMS: t.ViewChangeTimeoutMS, Processes: c.N() + len(s.endpoints()),
	}
	for _, r := range c.Replicas {
		k.status = append(k.status, r.Status)
	}
	return k, nil
}

func (k *cluster) n() int { return len(k.status) }

func (k *cluster) ask(ctx context.Context, id int) (observe.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	s, err := statuspage.Status(ctx, k.server.launcher.dial, k.status[id])
	if err != nil {
		return s, fmt.Errorf("ask replica %d for its status: %w", id, err)
	}
	return s, nil
}

// view is the highest view that f+1 replicas have reached, at least one of them correct.
func (k *cluster) view(ctx context.Context) (uint64, error) {
	var views []uint64
	var errs []error
	for id := range k.n() {
		s, err := k.ask(ctx, id)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		views = append(views, s.View)
	}
	if len(views) <= k.f {
		return 0, fmt.Errorf("only %d replicas answer: %w", len(views), errors.Join(errs...))
	}
	slices.Sort(views)
	return views[len(views)-1-k.f], nil
}

// primary is the primary of that view.
func (k *cluster) primary(ctx context.Context) (id int, view uint64, err error) {
	view, err = k.view(ctx)
	return int(view % uint64(k.n())), view, err
}

// awaitStarted waits until every replica has loaded its state. A quorum serves the mount before
// that, but a run must neither measure the last one's start nor miss its counters.
func (k *cluster) awaitStarted(ctx context.Context) error {
	for id := range k.n() {
		err := launch.Await(ctx, equalTimeout, fmt.Sprintf("replica %d to start", id), func(ctx context.Context) (bool, error) {
			s, err := k.ask(ctx, id)
			return err == nil && s.Root != "", nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitCaughtUp waits until a restarted replica has executed what the others had executed at its restart, and so has
// the state.
func (k *cluster) awaitCaughtUp(ctx context.Context, id int, p *child.Process) error {
	var target uint64
	for other := range k.n() {
		if s, err := k.ask(ctx, other); err == nil && other != id {
			target = max(target, s.Executed)
		}
	}
	return launch.Await(ctx, equalTimeout, fmt.Sprintf("replica %d to catch up with batch %d", id, target), func(context.Context) (bool, error) {
		if err := p.Running(); err != nil {
			return false, err
		}
		s, err := k.ask(ctx, id)
		return err == nil && !s.Fetching && s.Executed >= target, nil
	})
}

// awaitVoting waits until a restarted replica knows that it cannot contradict its earlier votes, and votes again.
func (k *cluster) awaitVoting(ctx context.Context, id int) error {
	return launch.Await(ctx, equalTimeout, fmt.Sprintf("replica %d to vote again", id), func(context.Context) (bool, error) {
		s, err := k.ask(ctx, id)
		return err == nil && !s.InDoubt, nil
	})
}

// awaitEqual waits until all replicas, except those given, have executed and committed the same operations, and
// compares their roots. It returns the number of compared replicas.
func (k *cluster) awaitEqual(ctx context.Context, except []int) (compared int, err error) {
	var roots map[string]bool
	var said []string
	err = launch.Await(ctx, equalTimeout, "the replicas to have one state", func(context.Context) (bool, error) {
		settled, executed := true, map[uint64]bool{}
		roots, said = map[string]bool{}, nil
		for id := range k.n() {
			if slices.Contains(except, id) {
				continue
			}
			r, err := k.ask(ctx, id)
			text := fmt.Sprintf("replica %d has executed %d, committed %d, root %.16s, fetching %t", id, r.Executed, r.Committed, r.Root, r.Fetching)
			if err != nil {
				text = err.Error()
			}
			said = append(said, text)
			executed[r.Executed], roots[r.Root] = true, true
			settled = settled && err == nil && r.Committed == r.Executed && !r.Fetching && r.Root != ""
		}
		return settled && len(executed) == 1, nil
	})
	if err == nil && len(roots) > 1 {
		err = errors.New("they have executed the same and have other states")
	}
	if err != nil {
		return 0, fmt.Errorf("compare the replicas' states: %w; %s", err, strings.Join(said, "; "))
	}
	return len(said), nil
}
