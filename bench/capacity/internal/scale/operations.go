package scale

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"bfsd/bench/capacity/internal/generate"
	"bfsd/bench/internal/launch"
	"bfsd/nfs/nfs3"
)

// operation is what a user or an operator does. All servers run before its prepare and after its
// check, and it needs no earlier operation.
type operation struct {
	name     string
	prepare  func(*cluster, context.Context) error // not measured; may be nil
	run      func(*cluster, context.Context) error
	check    func(*cluster, context.Context) error // not measured; may be nil
	outage   bool                                  // no other client can work meanwhile
	baseline bool                                  // it is repeated, and runs on an empty cluster, too
}

// operations run at the full size. Only the last two have more to do in a larger cluster.
var operations = []operation{
	{name: "start", run: (*cluster).coldStart, outage: true},
	{name: "andrew", prepare: (*cluster).boot, run: (*cluster).runAndrew, check: (*cluster).verifyAndrew, baseline: true},
	{name: "snapshot", run: (*cluster).snapshot, check: (*cluster).deleteSnapshots},
	{name: "restore", prepare: (*cluster).editAfterSnapshot, run: (*cluster).restore, check: (*cluster).verifyRestore},
	{name: "crash", prepare: (*cluster).edit, run: (*cluster).crash, check: (*cluster).verifyEdits, outage: true},
	{name: "catch-up", prepare: (*cluster).editWithoutReplica, run: (*cluster).catchUp, check: (*cluster).verifyEdits},
	{name: "restart", run: (*cluster).restartInTurn},
	{name: "remove", run: (*cluster).removeProjects},
	{name: "random-writes", run: (*cluster).writeAtRandom},
	{name: "free", run: (*cluster).freeHuge},
	{name: "quota", run: (*cluster).firstQuota},
}

// removedPerCall and writtenPerCall are the files and pages of two operations, for each of Options.Calls.
const removedPerCall, writtenPerCall = 10, 25

func (c *cluster) coldStart(ctx context.Context) error {
	if err := c.stopAll(); err != nil {
		return err
	}
	return c.startUncached(ctx)
}

func (c *cluster) crash(ctx context.Context) error {
	if err := c.killAll(); err != nil {
		return err
	}
	return c.startUncached(ctx)
}

// startUncached starts all as after a boot, and reads a file.
func (c *cluster) startUncached(ctx context.Context) error {
	if err := launch.Uncache(c.dir); err != nil {
		return err
	}
	if err := c.startAll(ctx); err != nil {
		return err
	}
	_, err := c.user.read(ctx, generate.SmallPath(0))
	return err
}

// restartInTurn does what proactive recovery and an upgrade do.
func (c *cluster) restartInTurn(ctx context.Context) error {
	for id := range replicas {
		if err := c.stop(id); err != nil {
			return err
		}
		c.away = id
		if err := c.catchUp(ctx); err != nil {
			return err
		}
	}
	return nil
}

// edit overwrites the beginnings of small files all over the tree.
func (c *cluster) edit(ctx context.Context) error {
	c.edits++
	c.before, c.edited = map[string][]byte{}, map[string][]byte{}
	chosen := rand.New(rand.NewPCG(c.edits, 0)).Perm(c.shape.Small())
	var mu sync.Mutex
	return each(ctx, min(c.Calls, len(chosen)), func(ctx context.Context, i int) error {
		name := generate.SmallPath(chosen[i])
		file, err := c.user.find(ctx, name)
		if err != nil {
			return err
		}
		before, err := c.user.ReadFile(ctx, file)
		if err != nil {
			return err
		}
		edited := bytes.Clone(before)
		length := copy(edited, fmt.Sprintf("edit %d of round %d\n", i, c.edits))
		mu.Lock()
		c.before[name], c.edited[name] = before, edited
		mu.Unlock()
		return c.user.WriteAt(ctx, file, 0, edited[:length])
	})
}

func (c *cluster) verifyEdits(ctx context.Context) error { return c.verify(ctx, c.edited) }

func (c *cluster) verify(ctx context.Context, want map[string][]byte) error {
	names := slices.Collect(maps.Keys(want))
	return each(ctx, len(names), func(ctx context.Context, i int) error {
		got, err := c.user.read(ctx, names[i])
		if err == nil && !bytes.Equal(got, want[names[i]]) {
			return fmt.Errorf("file %s has wrong bytes", names[i])
		}
		return err
	})
}

func (c *cluster) snapshot(ctx context.Context) error {
	return c.run(ctx, "snapshot", "create", "before")
}

func (c *cluster) deleteSnapshots(ctx context.Context) error {
	return c.run(ctx, "snapshot", "delete", "--all", "--yes")
}

func (c *cluster) editAfterSnapshot(ctx context.Context) error {
	if err := c.snapshot(ctx); err != nil {
		return err
	}
	return c.edit(ctx)
}

// keptOnlyProbe matches the failure of a restore that has left alone what another client wrote meanwhile.
var keptOnlyProbe = regexp.MustCompile(`(?s)has skipped 1 name .*\nkept +/` + probeFile + `\n`)

func (c *cluster) restore(ctx context.Context) error {
	err := c.run(ctx, "snapshot", "restore", "before", "/")
	if err != nil && keptOnlyProbe.MatchString(err.Error()) {
		return nil
	}
	return err
}

func (c *cluster) verifyRestore(ctx context.Context) error {
	if err := c.verify(ctx, c.before); err != nil {
		return err
	}
	return c.deleteSnapshots(ctx)
}

// stopReplica stops one that is not the primary.
func (c *cluster) stopReplica(ctx context.Context) error {
	s, err := c.status(ctx)
	if err != nil {
		return err
	}
	c.away = (s.Primary + replicas - 1) % replicas
	return c.stop(c.away)
}

func (c *cluster) editWithoutReplica(ctx context.Context) error {
	if err := c.stopReplica(ctx); err != nil {
		return err
	}
	return c.edit(ctx)
}

func (c *cluster) catchUp(ctx context.Context) error {
	if err := c.start(ctx, c.away); err != nil {
		return err
	}
	return c.await(ctx)
}

func (c *cluster) removeProjects(ctx context.Context) error {
	projects := max(1, min(removedPerCall*c.Calls, c.shape.Small())/generate.PerProject)
	return each(ctx, projects, func(ctx context.Context, i int) error {
		return c.user.removeAll(ctx, generate.ProjectPath(i))
	})
}

// writeAtRandom changes pages of all films.
func (c *cluster) writeAtRandom(ctx context.Context) error {
	films := make([]nfs3.FH, c.shape.Films())
	err := each(ctx, len(films), func(ctx context.Context, i int) (err error) {
		films[i], err = c.user.find(ctx, generate.FilmPath(i))
		return err
	})
	if err != nil {
		return err
	}
	return c.user.scribble(ctx, films, generate.FilmSize, writtenPerCall*c.Calls)
}

// freeHuge truncates a tenth of all bytes, and waits until each replica has given them back to its
// host. The other client's writes bring the checkpoint that this needs.
func (c *cluster) freeHuge(ctx context.Context) error {
	const spare = 512 << 20 // more than a store keeps of its free blocks
	var before [replicas]unix.Stat_t
	for id := range replicas {
		if err := unix.Stat(blocksOf(c.dir, id), &before[id]); err != nil {
			return err
		}
	}
	huge, err := c.user.find(ctx, generate.Huge)
	if err != nil {
		return err
	}
	if _, err := c.user.SetAttr(ctx, huge, nfs3.Sattr{Size: new(uint64)}, nil); err != nil {
		return err
	}
	return launch.Await(ctx, timeout, "free space", func(context.Context) (bool, error) {
		for id := range replicas {
			var now unix.Stat_t
			if err := unix.Stat(blocksOf(c.dir, id), &now); err != nil {
				return false, err
			}
			if freed := (before[id].Blocks - now.Blocks) * 512; freed+spare < int64(c.shape.HugeSize()) {
				return false, c.running()
			}
		}
		return true, nil
	})
}

// firstQuota makes the replicas count all files.
func (c *cluster) firstQuota(ctx context.Context) error {
	return c.run(ctx, "quota", "set", "--default", "--max-bytes", strconv.FormatUint(c.shape.Limit(), 10))
}
