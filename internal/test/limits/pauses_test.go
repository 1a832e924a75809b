package limits

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

// The limits hold with the default timers.
const (
	pauseMax       = 2 * time.Second  // of a small write when replicas fail or restart
	changePauseMax = time.Second      // of a small write during a change of replicas
	catchUpMax     = 15 * time.Second // from the end of a partition
)

// cut silently drops all packets in one direction.
func cut(w *world.World, from, to *simnet.Machine) {
	w.Net.Set(from, to, func(l *simnet.Line) { l.Cut = true })
}

// partition cuts some machines off from the others. They stay connected to each other.
func partition(w *world.World, side ...*simnet.Machine) {
	for _, other := range w.Machines {
		if slices.Contains(side, other) {
			continue
		}
		for _, m := range side {
			cut(w, m, other)
			cut(w, other, m)
		}
	}
}

func deafen(w *world.World, m *simnet.Machine) {
	for _, other := range w.Machines {
		if other != m {
			cut(w, other, m)
		}
	}
}

func heal(w *world.World) {
	for _, from := range w.Machines {
		for _, to := range w.Machines {
			if from != to {
				w.Net.Set(from, to, func(l *simnet.Line) { l.Cut = false })
			}
		}
	}
}

// succession returns the replicas in the order in which they lead, the primary first.
func succession(w *world.World) []*world.Replica {
	primary := w.AwaitEqual().View % uint64(len(w.Replicas))
	return slices.Concat(w.Replicas[primary:], w.Replicas[:primary])
}

// awaitCaughtUp waits until each running replica has committed what the foremost had a second
// earlier, and returns how long that took. Under load they are seldom all at the same batch.
func awaitCaughtUp(w *world.World) time.Duration {
	w.T.Helper()
	committed := func() (all []uint64) {
		for _, r := range w.Replicas {
			if r.Running() {
				all = append(all, r.Status().Committed)
			}
		}
		return all
	}
	began := time.Now()
	w.Until("all replicas to catch up", func() bool {
		foremost := slices.Max(committed())
		time.Sleep(time.Second)
		return slices.Min(committed()) >= foremost
	})
	return time.Since(began)
}

// fault gets the replicas in their succession.
type fault func(w *world.World, r []*world.Replica)

func TestAnOutageDelaysAWriteBriefly(t *testing.T) {
	// Links notice silence after transport.Config.DeadAfter. After a shorter partition the old
	// connections go on; after a longer one both ends dial anew.
	const briefly, lastingly = 1500 * time.Millisecond, 10 * time.Second
	isolate := func(turns ...int) fault {
		return func(w *world.World, r []*world.Replica) {
			var side []*simnet.Machine
			for _, turn := range turns {
				side = append(side, r[turn].Machine)
			}
			partition(w, side...)
		}
	}
	kill := func(_ *world.World, r []*world.Replica) { r[0].Kill() }
	for i, outage := range []struct {
		name     string
		replicas int
		lasts    time.Duration
		begin    fault
	}{
		{"the primary is killed", 4, briefly, kill},
		{"the primary is cut off", 4, lastingly, isolate(0)},
		{"the primary is cut off briefly", 4, briefly, isolate(0)},
		{"a backup is cut off", 4, lastingly, isolate(2)},
		{"a backup is cut off briefly", 4, briefly, isolate(2)},
		{"the primary is deaf", 4, lastingly, func(w *world.World, r []*world.Replica) { deafen(w, r[0].Machine) }},
		{"the next primary is deaf", 4, lastingly, func(w *world.World, r []*world.Replica) { deafen(w, r[1].Machine) }},
		{"the gateway does not reach the primary", 4, lastingly, func(w *world.World, r []*world.Replica) {
			cut(w, w.Gateways[0].Machine, r[0].Machine)
			cut(w, r[0].Machine, w.Gateways[0].Machine)
		}},
		{"the primary is killed", 7, briefly, kill},
		{"the primary is cut off", 7, lastingly, isolate(0)},
		{"two backups are cut off together", 7, lastingly, isolate(1, 2)},
		{"the primary and the next are cut off together", 7, lastingly, isolate(0, 1)},
		{"the primary and the next are cut off, each alone", 7, lastingly, func(w *world.World, r []*world.Replica) {
			partition(w, r[0].Machine)
			partition(w, r[1].Machine)
		}},
	} {
		t.Run(fmt.Sprintf("%s of %d", outage.name, outage.replicas), func(t *testing.T) {
			if i >= 2 {
				tier.Long(t)
			}
			world.Run(t, world.Options{Replicas: outage.replicas, Empty: true}, func(t *testing.T, w *world.World) {
				p := startProbe(w)
				outage.begin(w, succession(w))
				time.Sleep(outage.lasts)
				heal(w)
				took := awaitCaughtUp(w)
				if took > catchUpMax {
					t.Errorf("it took %v to catch up, longer than %v", took, catchUpMax)
				}
				w.Must(p.within(pauseMax))
				w.AwaitEqual()
			})
		})
	}
}

func TestWritesGoOnSoonAfterCrashes(t *testing.T) {
	tier.Check(t)
	allBut := func(turn int) fault {
		return func(_ *world.World, r []*world.Replica) {
			for _, each := range r {
				each.Kill()
			}
			for _, each := range slices.Delete(r, turn, turn+1) {
				each.Launch()
			}
		}
	}
	for name, crash := range map[string]fault{
		"all crash and the primary stays down":      allBut(0),
		"all crash and the next primary stays down": allBut(1),
		"a crash while the next primary is down": func(w *world.World, r []*world.Replica) {
			w.Must(r[1].Stop())
			r[2].Kill()
			r[2].Launch()
		},
	} {
		t.Run(name, func(t *testing.T) {
			world.Run(t, world.Options{Empty: true}, func(_ *testing.T, w *world.World) {
				p := startProbe(w)
				crash(w, succession(w))
				w.Must(p.within(pauseMax))
				w.AwaitEqual()
			})
		})
	}
}

func TestAChangeOfReplicasDelaysAWriteBriefly(t *testing.T) {
	tier.Long(t)
	replace := func(w *world.World, old *world.Replica) {
		next := slices.Clone(w.Replicas)
		next[old.ID] = w.Newcomer(old.ID)
		w.Change(next...)
	}
	for name, change := range map[string]fault{
		"grow and shrink": func(w *world.World, _ []*world.Replica) {
			w.Change(append(slices.Clone(w.Replicas), w.Newcomer(4), w.Newcomer(5), w.Newcomer(6))...)
			awaitCaughtUp(w)
			w.Change(w.Replicas[:4]...)
		},
		"move": func(w *world.World, r []*world.Replica) {
			for _, old := range r {
				replace(w, old)
				awaitCaughtUp(w)
			}
		},
		"replace a dead one": func(w *world.World, r []*world.Replica) {
			r[1].Kill()
			replace(w, r[1])
		},
	} {
		t.Run(name, func(t *testing.T) {
			world.Run(t, world.Options{Empty: true}, func(_ *testing.T, w *world.World) {
				p := startProbe(w)
				change(w, succession(w))
				awaitCaughtUp(w)
				w.Must(p.within(changePauseMax))
				w.AwaitEqual()
			})
		})
	}
}
