package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netlab"
	"bfsd/internal/test/tier"
)

// partition is a way to drop packets between the hosts of a cluster.
type partition struct {
	name     string
	replicas int
	lasts    time.Duration
	hours    bool // only in make test-hours
	// cut starts it, and returns the replicas that cannot take part meanwhile, at most f.
	cut func(ctx context.Context, c *cluster, primary uint32) (without []uint32, err error)
}

// Links notice silence after transport.Config.DeadAfter. After a shorter partition the old connections recover from
// their backoff; after a longer one both ends dial anew.
const (
	briefly   = 1500 * time.Millisecond
	lastingly = 6 * time.Second
)

// isolated cuts off count replicas, in the order of succession from the primary plus offset; they stay connected to
// each other.
func isolated(offset, count int) func(context.Context, *cluster, uint32) ([]uint32, error) {
	return func(ctx context.Context, c *cluster, primary uint32) ([]uint32, error) {
		without := c.succession(primary, offset, count)
		return without, c.lab.Isolate(ctx, c.at(without)...)
	}
}

func partitions() []partition {
	return []partition{
		{"a backup is cut off", 4, lastingly, true, isolated(2, 1)},
		{"the primary is cut off", 4, lastingly, false, isolated(0, 1)},
		{"a backup is cut off briefly", 4, briefly, true, isolated(2, 1)},
		{"the primary is cut off briefly", 4, briefly, true, isolated(0, 1)},
		{"the primary is deaf", 4, lastingly, true, func(ctx context.Context, c *cluster, primary uint32) ([]uint32, error) {
			return []uint32{primary}, c.lab.Deafen(ctx, c.hosts[primary])
		}},
		{"the next primary is deaf", 4, lastingly, true, func(ctx context.Context, c *cluster, primary uint32) ([]uint32, error) {
			without := c.succession(primary, 1, 1)
			return without, c.lab.Deafen(ctx, c.hosts[without[0]])
		}},
		{"the gateway does not reach the primary", 4, lastingly, true, func(ctx context.Context, c *cluster, primary uint32) ([]uint32, error) {
			return nil, c.lab.Partition(ctx, []*netlab.Host{c.lab.Hub()}, []*netlab.Host{c.hosts[primary]})
		}},
		{"one backup is cut off", 7, lastingly, true, isolated(3, 1)},
		{"the primary is cut off", 7, lastingly, true, isolated(0, 1)},
		{"two backups are cut off together", 7, lastingly, true, isolated(1, 2)},
		{"the primary and the next are cut off together", 7, lastingly, true, isolated(0, 2)},
		{"the primary and the next are cut off, each alone", 7, lastingly, true, func(ctx context.Context, c *cluster, primary uint32) ([]uint32, error) {
			without := c.succession(primary, 0, 2)
			rest := []*netlab.Host{c.lab.Hub()}
			for i, h := range c.hosts {
				if !slices.Contains(without, uint32(i)) {
					rest = append(rest, h)
				}
			}
			return without, c.lab.Partition(ctx, c.at(without[:1]), c.at(without[1:]), rest)
		}},
	}
}

// succession lists count replicas in the order in which they become primaries, from the primary plus offset.
func (c *cluster) succession(primary uint32, offset, count int) []uint32 {
	ids := make([]uint32, count)
	for i := range ids {
		ids[i] = (primary + uint32(offset+i)) % uint32(len(c.hosts))
	}
	return ids
}

func (c *cluster) at(ids []uint32) []*netlab.Host {
	hosts := make([]*netlab.Host, len(ids))
	for i, id := range ids {
		hosts[i] = c.hosts[id]
	}
	return hosts
}

// While trees are copied through a kernel mount, the network silently drops all packets between some replicas and the
// rest, and then recovers. No call fails, no byte is wrong, and the other replicas go on. The isolated ones catch up
// during the work, and all end with the same state.
func TestAPartitionIsSurvived(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	for _, p := range partitions() {
		t.Run(fmt.Sprintf("%s of %d", p.name, p.replicas), func(t *testing.T) {
			if p.hours {
				tier.Hours(t)
			}
			p.test(t)
		})
	}
}

func (p partition) test(t *testing.T) {
	c := newLab(t, p.replicas).init().start().mountable()
	guest := c.Guest()
	mnt := c.Mount(guest, harness.Port)
	work := startCopies(c.Site, guest, mnt, tier.Stretch("errors", "go/ast"), "loud", rest())
	primary := c.ask()[0].Primary
	c.await("the copies to be under way", func(all []harness.Replica) bool { return all[primary].Committed > tier.Stretch[uint64](50, 500) })

	without, err := p.cut(t.Context(), c, primary)
	kit.Must(t, err)
	time.Sleep(p.lasts)
	then := slices.MaxFunc(c.ask(), byCommitted).Committed
	lead := tier.Stretch[uint64](30, 100) // batches
	c.await("the others to go on without those that are cut off", func(all []harness.Replica) bool {
		newest := slices.MaxFunc(all, byCommitted).Committed
		keepsUp := func(id uint32) bool { return all[id].Committed+lead > newest }
		return newest >= then+lead && !slices.ContainsFunc(without, keepsUp)
	})
	kit.Must(t, c.lab.Heal(t.Context()))
	t.Logf("all have caught up under load after %v", c.awaitCaughtUp())
	work.stop()
	c.await("equal roots", agreed)

	// Repeat it, and end the partition when no client is active: the replicas must synchronise without any request.
	_, err = p.cut(t.Context(), c, c.ask()[0].Primary)
	kit.Must(t, err)
	quiet := startCopies(c.Site, guest, mnt, "errors", "quiet", rest())
	time.Sleep(p.lasts)
	quiet.stop()
	kit.Must(t, c.lab.Heal(t.Context()))
	c.await("equal roots", agreed)

	work.compare()
	quiet.compare()
	c.await("equal roots", agreed)
	c.await("one view", func(all []harness.Replica) bool {
		return !slices.ContainsFunc(all, func(r harness.Replica) bool { return r.View != all[0].View })
	})
}

func byCommitted(a, b harness.Replica) int { return int(int64(a.Committed) - int64(b.Committed)) }

// awaitCaughtUp waits until every replica has links to all and has committed what the most advanced one had a moment
// ago, and returns how long that took. During the work they are never all at the same batch.
func (c *cluster) awaitCaughtUp() time.Duration {
	c.T.Helper()
	foremost := uint64(1 << 62)
	return c.await("those that were cut off to catch up", func(all []harness.Replica) bool {
		least := slices.MinFunc(all, byCommitted).Committed
		fewest := slices.MinFunc(all, func(a, b harness.Replica) int { return a.Peers - b.Peers }).Peers
		caught := least >= foremost && fewest == len(all)-1
		foremost = slices.MaxFunc(all, byCommitted).Committed
		return caught
	})
}
