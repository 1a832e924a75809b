package worlds

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

type disk = crashdisk.State

// harm lets one episode follow the other. In some worlds the replicas change during one of them.
func (w *life) harm(rng *rand.Rand) {
	episodes := 1 + rng.IntN(3)
	change := rng.IntN(episodes)
	for i := range episodes {
		time.Sleep(world.Span(rng, time.Millisecond, 300*time.Millisecond))
		if i == change && w.Options.Seed%4 == 2 {
			w.changeReplicas(rng)
		} else {
			w.episode(rng)
		}
	}
}

// mildFaults are the kinds after which a replica has not crashed: those of its disk's speed, its clock
// and its lines.
var mildFaults = []int{3, 4, 7, 8, 9}

// troubleBackup lets one backup suffer alone, which must end no view.
func (w *life) troubleBackup(rng *rand.Rand) {
	// On a simulated narrow link, what one slow line brings holds up all that was sent later. That would
	// be a second replica's trouble.
	w.Narrow.Machine.Limit(0, 0)
	defer w.Narrow.Machine.Limit(w.NarrowRate, w.NarrowRate)
	leader := primary(w.World)
	backups := slices.DeleteFunc(slices.Clone(w.hosts), func(h *host) bool { return h.Replica == leader })
	h, views := backups[rng.IntN(len(backups))], w.viewsLeft()
	w.stir()
	time.Sleep(world.Span(rng, 100*time.Microsecond, 50*time.Millisecond))
	what, _, undo := w.begin(h, mildFaults[rng.IntN(len(mildFaults))], rng)
	lasts := world.Span(rng, 400*time.Millisecond, 1200*time.Millisecond)
	w.Tracef("%s alone: %s for %v", h.Name, what, lasts.Round(time.Millisecond))
	time.Sleep(lasts)
	undo()
	time.Sleep(200 * time.Millisecond)
	if now := w.viewsLeft(); now != views {
		w.failf("only %s had %s, but the replicas had left %s, and now %s", h.Name, what, views, now)
	}
}

// episode makes up to f replicas suffer, or all lose their power at once.
// Gateways may fail meanwhile.
func (w *life) episode(rng *rand.Rand) {
	var gateways sync.WaitGroup
	defer gateways.Wait()
	for _, m := range w.mounts {
		own := fork(rng)
		if m, repeats := m.(*mount4); repeats && own.IntN(3) == 0 {
			gateways.Go(func() { w.interrupt(m, own) })
		}
	}
	if rng.IntN(5) == 0 {
		own := fork(rng)
		gateways.Go(func() { w.isolate(w.Gateways[own.IntN(len(w.Gateways))], own) })
	}
	if rng.IntN(5) == 0 {
		w.blackout(rng)
		return
	}
	var ended sync.WaitGroup
	for _, i := range rng.Perm(len(w.hosts))[:1+rng.IntN((len(w.hosts)-1)/3)] {
		for range 1 + rng.IntN(2) {
			own := fork(rng)
			ended.Go(func() { w.impair(w.hosts[i], own) })
		}
	}
	ended.Wait()
}

// interrupt breaks a mount's connection, or kills its gateway and starts it again. Half of the time
// that happens at the worst moment: a change is done, and its reply has not arrived.
func (w *life) interrupt(m *mount4, rng *rand.Rand) {
	time.Sleep(world.Span(rng, time.Millisecond, time.Second))
	g, kills := m.gateway, rng.IntN(4) != 0
	fail := m.disconnect
	if kills {
		fail = g.Kill
	}
	w.stir()
	if rng.IntN(2) == 0 {
		m.loseReply(time.Second, fail)
	} else {
		time.Sleep(world.Span(rng, time.Millisecond, 100*time.Millisecond))
		fail()
	}
	if !kills {
		w.Tracef("%s: its mount loses the connection", g.Name)
		return
	}
	w.Tracef("%s: killed", g.Name)
	w.stir()
	time.Sleep(world.Span(rng, 10*time.Millisecond, time.Second))
	g.Launch()
	w.Tracef("%s: started again", g.Name)
}

// isolate lets a gateway hear no replica for a while, so it misses their recalls.
func (w *life) isolate(g *world.Gateway, rng *rand.Rand) {
	cut := func(cut bool) {
		for _, h := range w.hosts {
			w.Net.Set(h.Machine, g.Machine, func(l *simnet.Line) { l.Cut = cut })
		}
		w.stir()
	}
	time.Sleep(world.Span(rng, time.Millisecond, 300*time.Millisecond))
	lasts := world.Span(rng, 100*time.Millisecond, time.Second)
	w.Tracef("%s: hears no replica for %v", g.Name, lasts.Round(time.Millisecond))
	cut(true)
	time.Sleep(lasts)
	cut(false)
}

// changeReplicas replaces a replica, shrinks a large group, or only changes the keys. An episode
// begins with the operator's command.
func (w *life) changeReplicas(rng *rand.Rand) {
	w.awaitCaughtUp() // as bfsd member does
	next := slices.Clone(w.Replicas)
	if i := rng.IntN(len(next)); rng.IntN(3) == 0 {
		next = next[:4]
	} else {
		next[i] = w.Newcomer(next[i].ID)
		w.supervise(next[i], diskPatience)
	}
	w.Tracef("the replicas change")
	w.Plan(next...)
	func() {
		var faults sync.WaitGroup
		defer faults.Wait()
		faults.Go(func() { w.episode(rng) })
		w.SubmitChange(next...)
	}()
	w.awaitCaughtUp()
	w.hosts = slices.DeleteFunc(w.hosts, func(h *host) bool { return !slices.Contains(next, h.Replica) })
}

// blackout cuts the power of all replicas. The storage network may need longer to come back than the machines.
func (w *life) blackout(rng *rand.Rand) {
	if rng.IntN(2) == 0 { // slow disks have much that is not synced
		slow := world.Span(rng, 10*time.Millisecond, 300*time.Millisecond)
		for _, h := range w.hosts {
			h.Disk.Set(func(d *disk) { d.Flush = slow })
			defer h.Disk.Set(func(d *disk) { d.Flush = h.flush })
		}
		time.Sleep(world.Span(rng, slow, 500*time.Millisecond))
	}
	w.Tracef("the power fails everywhere")
	w.stir()
	away, gone, kept := rng.IntN(3) == 0, rng.IntN(2) == 0, []int{0, 0, 30, 100}[rng.IntN(4)]
	var back sync.WaitGroup
	for _, h := range w.hosts {
		own := fork(rng)
		start := h.kill(true, kept)
		h.Disk.Set(func(d *disk) { d.Away, d.Gone = away, gone })
		back.Go(func() {
			time.Sleep(world.Span(own, 10*time.Millisecond, time.Second))
			start()
		})
	}
	back.Wait()
	w.stir()
	if away {
		time.Sleep(world.Span(rng, 100*time.Millisecond, diskPatience*2/5))
		for _, h := range w.hosts {
			h.Disk.Set(func(d *disk) { d.Away = false })
		}
		w.stir()
	}
	w.Tracef("the power is back")
}

// impair does something bad to a replica's machine, and undoes it.
func (w *life) impair(h *host, rng *rand.Rand) {
	time.Sleep(world.Span(rng, time.Millisecond, 300*time.Millisecond))
	w.stir()
	what, least, undo := w.begin(h, rng.IntN(10), rng)
	lasts := world.Span(rng, least, 3*time.Second)
	w.Tracef("%s: %s for %v", h.Name, what, lasts.Round(time.Millisecond))
	time.Sleep(lasts)
	w.stir()
	undo()
	w.Tracef("%s: the end of %s", h.Name, what)
}

// begin starts a kind of fault, and returns how long it should last at least.
func (w *life) begin(h *host, kind int, rng *rand.Rand) (what string, least time.Duration, undo func()) {
	const short = 20 * time.Millisecond
	onDisk := func(begin, end func(*disk)) func() {
		h.Disk.Set(begin)
		return func() { h.Disk.Set(end) }
	}
	switch kind {
	case 0:
		return "killed", short, h.kill(false, 100)
	case 1:
		return "without power", short, h.kill(true, []int{0, 30, 100}[rng.IntN(3)])
	case 2:
		start := h.kill(rng.IntN(2) == 0, 100)
		gone := rng.IntN(2) == 0
		readable := onDisk(func(d *disk) { d.Away, d.Gone = true, gone }, func(d *disk) { d.Away = false })
		start()
		return "started without its disk", restartAfter, readable
	case 3:
		return "a stalled disk", short, onDisk(func(d *disk) { d.Stalled = true }, func(d *disk) { d.Stalled = false })
	case 4:
		slow := world.Span(rng, 5*time.Millisecond, 300*time.Millisecond)
		return fmt.Sprint("a disk that takes ", slow.Round(time.Millisecond)), short, onDisk(func(d *disk) { d.Flush = slow }, func(d *disk) { d.Flush = h.flush })
	case 5:
		return "an error of the disk", short, onDisk(func(d *disk) { d.Failing = 1 }, func(d *disk) { d.Failing = 0 })
	case 6:
		if rng.IntN(2) == 0 {
			return "a disk with too many files", short, onDisk(func(d *disk) { d.Crowded = true }, func(d *disk) { d.Crowded = false })
		}
		return "a full disk", short, onDisk(func(d *disk) { d.Full = true }, func(d *disk) { d.Full = false })
	case 7:
		off := world.Span(rng, 10*time.Millisecond, time.Hour) * time.Duration(1-2*rng.IntN(2))
		h.Skew.Store(int64(off))
		return fmt.Sprint("a clock that is off by ", off.Round(time.Millisecond)), short, func() { h.Skew.Store(0) }
	case 8:
		what, undo = w.lines(h, rng, "cut", func(l *simnet.Line) { l.Cut = true }, func(l, _ *simnet.Line) { l.Cut = false })
		return what, short, undo
	}
	delay, rate := world.Span(rng, time.Millisecond, 300*time.Millisecond), world.Span(rng, 50e3, 50e6)
	what, undo = w.lines(h, rng, fmt.Sprintf("slow (%v, %.0f kB/s)", delay.Round(time.Millisecond), rate/1e3),
		func(l *simnet.Line) { l.Delay, l.Rate = delay, rate }, func(l, sound *simnet.Line) { l.Delay, l.Rate = sound.Delay, sound.Rate })
	return what, short, undo
}

// lines changes the lines between a replica and some other machines, in one direction or in both.
func (w *life) lines(h *host, rng *rand.Rand, how string, begin func(*simnet.Line), end func(l, sound *simnet.Line)) (what string, undo func()) {
	var changed []ends
	var names []string
	share := rng.Float64()
	for _, m := range w.Machines {
		if m != h.Machine && rng.Float64() <= share {
			both := []ends{{h.Machine, m}, {m, h.Machine}}
			changed = append(changed, [][]ends{both[:1], both[1:], both, both}[rng.IntN(4)]...)
			names = append(names, m.IP.String())
		}
	}
	for _, e := range changed {
		w.Net.Set(e.from, e.to, func(l *simnet.Line) {
			w.soundLines.LoadOrStore(e, new(*l))
			begin(l)
		})
	}
	return fmt.Sprintf("%s lines with %s", how, strings.Join(names, " ")), func() {
		for _, e := range changed {
			sound, _ := w.soundLines.Load(e)
			w.Net.Set(e.from, e.to, func(l *simnet.Line) { end(l, sound.(*simnet.Line)) })
		}
	}
}

type ends struct{ from, to *simnet.Machine }

// Few seeds draw this: no disk can be read when the power comes back. Patient replicas wait for their
// stores, and hasty ones take them back.
func TestAllDisksAreAwayAfterAPowerCut(t *testing.T) {
	tier.Check(t)
	for _, wait := range []time.Duration{diskPatience, hastyPatience} {
		live(t, 1, func(w *life, rng *rand.Rand) {
			for _, h := range w.hosts {
				h.wait = wait
				h.Disk.Set(func(d *disk) { d.Away = true })
				h.kill(true, 0)()
				time.AfterFunc(2*time.Second, func() { h.Disk.Set(func(d *disk) { d.Away = false }) })
			}
			w.awaitEqual()
			w.Must(w.newClerk(rng).verify(w.Context()))
		})
	}
}

// A replica that is slower than the users' calls is never level with the others while these go on.
// It is correct, and the replicas must change all the same. In generated worlds such a replica has a
// slow disk and no memory for files. Here long lines make its lag steady.
func TestTheReplicasChangeBesideOneThatAlwaysLags(t *testing.T) {
	tier.Check(t)
	live(t, 1, func(w *life, rng *rand.Rand) {
		leader := primary(w.World)
		slow := w.hosts[slices.IndexFunc(w.hosts, func(h *host) bool { return h.Replica != leader })]
		for _, m := range w.Machines {
			if m != slow.Machine {
				w.Net.Set(m, slow.Machine, func(l *simnet.Line) { l.Delay = 400 * time.Millisecond })
			}
		}
		users := w.newUserGroup()
		defer users.abandon()
		users.add(fork(rng), 20*time.Millisecond, func(ctx context.Context, rng *rand.Rand) error {
			return w.mounts[0].chmod(ctx, ".", 0o700|rng.Uint32N(0o100))
		})
		w.Until("a lag", func() bool { return slow.Status().Executed+4 < leader.Status().Executed })
		w.changeReplicas(rng)
		close(users.enough)
		users.running.Wait()
		w.awaitEqual()
	})
}
