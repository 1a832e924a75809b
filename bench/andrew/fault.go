package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"bfsd/bench/internal/launch"
	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/workload"
)

// faultNone is normal operation. An option sets the delay of slowPrimary.
const (
	faultNone   = result.NoFault
	slowPrimary = "slow-primary"
)

// fault is a failure in a cluster while a workload runs. The final comparison of states leaves out permanently faulty
// replicas.
type fault struct {
	name  string
	about string
	// byzantine is the value of BFSD_BYZANTINE (replica/byzantine.go); nil: use an ordinary build.
	byzantine func(o options) string
	// lost lists the replicas, out of n, that are faulty from start to end.
	lost func(n int) []int
	// begin happens before the workload.
	begin func(ctx context.Context, i *injection) error
	// strike runs during the workload, from the middle of the struck phase on. Its context ends with the workload.
	strike func(ctx context.Context, i *injection) error
}

// Durations of faults, and the amount of state to fetch.
const (
	outage        = 10 * time.Second       // of a stopped primary
	stormViews    = 8                      // successive primaries to stop
	stormRespite  = 500 * time.Millisecond // for each new primary
	ballastBlocks = 64                     // blocks of state that a replica misses
)

func last(n int) []int { return []int{n - 1} }

var faults = []fault{
	{name: faultNone, about: "nothing is wrong"},
	{
		name: "crashed-backup", about: "a backup was killed before the run",
		lost: last,
		begin: func(ctx context.Context, i *injection) error {
			return i.cluster.server.Kill(ctx, i.cluster.n()-1)
		},
	},
	{
		name: "crashed-primary", about: "the primary is killed in the middle of the run",
		strike: func(ctx context.Context, i *injection) error {
			id, _, err := i.cluster.primary(ctx)
			if err != nil {
				return err
			}
			i.lost = append(i.lost, id) // a strike ends before this is read
			return i.cluster.server.Kill(ctx, id)
		},
	},
	{
		name: "stopped-primary", about: fmt.Sprintf("the primary stops for %v in the middle of the run, then continues", outage),
		strike: func(ctx context.Context, i *injection) error {
			id, _, err := i.cluster.primary(ctx)
			if err != nil {
				return err
			}
			return i.stopped(id, func() error {
				_ = launch.Sleep(ctx, outage) // the workload may end sooner
				return nil
			})
		},
	},
	{
		name: slowPrimary, about: "the first f primaries are Byzantine and propose every batch late, within the view-change timeout",
		lost: func(n int) (ids []int) {
			for id := range (n - 1) / 3 {
				ids = append(ids, id)
			}
			return ids
		},
		byzantine: func(o options) string {
			how := "slow"
			if o.Slow > 0 {
				how += ":" + o.Slow.String()
			}
			var each []string
			for id := range (o.Replicas - 1) / 3 {
				each = append(each, fmt.Sprintf("%d=%s", id, how))
			}
			return strings.Join(each, ",")
		},
	},
	{
		name: "lying-replica", about: "a Byzantine backup answers clients with wrong results and vouches for wrong state",
		lost:      last,
		byzantine: func(o options) string { return fmt.Sprintf("%d=lie", o.Replicas-1) },
	},
	{
		name: "catching-up", about: fmt.Sprintf("a backup that missed %d MiB comes back in the middle of the run and fetches them", ballastBlocks*workload.BlockBytes>>20),
		begin:  missState,
		strike: func(_ context.Context, i *injection) error { return i.comeBack(i.cluster.n() - 1) },
	},
	{
		name: "restarting", about: "from the middle of the run on, a backup is killed and started again, over and over",
		strike: func(ctx context.Context, i *injection) (err error) {
			for ctx.Err() == nil && err == nil {
				err = i.restart(i.cluster.n() - 1)
			}
			return err
		},
	},
	{
		name: "recovering", about: "from the middle of the run on, every replica in turn, the primary too, is killed and started again, each when the one before votes: proactive recovery without its pauses",
		strike: func(ctx context.Context, i *injection) error {
			for id := 0; id < i.cluster.n() && ctx.Err() == nil; id++ {
				if err := i.restart(id); err != nil {
					return err
				}
				if err := i.cluster.awaitVoting(i.whole, id); err != nil {
					return err
				}
			}
			return nil
		},
	},
	{
		name: "view-change-storm", about: fmt.Sprintf("from the middle of the run on, each new primary is stopped %v after it came to lead, %d times at most", stormRespite, stormViews),
		strike: storm,
	},
	{
		name: "snapshots", about: fmt.Sprintf("no fault: there are %d snapshots, and in the middle of the run another one comes and the oldest goes", snapshotsKept),
		begin: takeSnapshots, strike: turnTheHour,
	},
}

// missState stops a backup and writes the state that it will have to fetch.
func missState(ctx context.Context, i *injection) error {
	if err := i.cluster.server.Kill(ctx, i.cluster.n()-1); err != nil {
		return err
	}
	fs, err := newNFSFS(ctx, &i.cluster.server.endpoint)
	if err != nil {
		return err
	}
	defer fs.client.Close()
	all := workload.NewContent(0)
	return fs.WriteStream(ctx, "/ballast", ballastBlocks, all.Fill, func(int, float64) {})
}

// storm stops every primary until another takes over.
func storm(ctx context.Context, i *injection) error {
	for range stormViews {
		id, view, err := i.cluster.primary(i.whole)
		if err != nil {
			return err
		}
		err = i.stopped(id, func() error {
			return launch.Await(i.whole, equalTimeout, fmt.Sprintf("a view after %d", view), func(context.Context) (bool, error) {
				now, err := i.cluster.view(i.whole)
				return err == nil && now > view || ctx.Err() != nil, nil
			})
		})
		if err != nil || ctx.Err() != nil {
			return err
		}
		i.count++
		_ = launch.Sleep(ctx, stormRespite) // the workload may end sooner
	}
	return nil
}

// chooseFaults finds faults by name; "all" means all, and an empty list none.
func chooseFaults(names []string) ([]fault, error) {
	if len(names) == 0 {
		names = []string{faultNone}
	}
	for _, name := range names {
		if name != "all" && !slices.ContainsFunc(faults, func(f fault) bool { return f.name == name }) {
			return nil, fmt.Errorf("no fault is called %q; there are all and %s", name, strings.Join(faultNames(), ", "))
		}
	}
	return result.Where(faults, func(f fault) bool { return slices.Contains(names, "all") || slices.Contains(names, f.name) }), nil
}

func faultNames() []string { return result.Distinct(faults, func(f fault) string { return f.name }) }

// stopped runs during while a replica is stopped.
func (i *injection) stopped(id int, during func() error) error {
	if _, err := i.cluster.server.Signal(id, syscall.SIGSTOP); err != nil {
		return err
	}
	err := during()
	_, contErr := i.cluster.server.Signal(id, syscall.SIGCONT)
	return cmp.Or(err, contErr)
}
