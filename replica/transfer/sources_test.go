package transfer

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// sourced is a download from three sources, each with a link of its own, which carries a page in 100 µs. delay returns how much later an
// answer comes to a question that is asked at a moment of the download; lost: never.
type sourced struct {
	pages
	f     *Fetcher
	delay func(from wire.ReplicaID, at time.Duration) time.Duration
}

const lost = time.Duration(-1)

// run fetches all pages, and returns how long that took.
func (d *sourced) run(t *testing.T) (time.Duration, error) {
	t.Helper()
	ids, began := []wire.ReplicaID{0, 1, 2}, time.Now()
	last := make([]time.Duration, len(ids)) // by source: when its last answer arrives
	d.f = NewFetcher(wire.Digest{1}, ids, new(Cache), func(to wire.ReplicaID, digests []wire.Digest) {
		takes := d.delay(to, time.Since(began))
		if takes == lost {
			return
		}
		at := max(time.Since(began)+takes, last[to]) + time.Duration(len(digests))*100*time.Microsecond
		last[to] = at
		time.AfterFunc(at-time.Since(began), func() { d.f.Deliver(d.answer(to, wire.Digest{1}, digests)) })
	})
	got := 0
	err := d.f.Restore(t.Context(), func(fetch Fetch, _ func(uint64)) (err error) {
		got, err = d.fetchAll(fetch)
		return err
	})
	took := time.Since(began)
	t.Logf("%d of %d nodes in %v: %v", got, len(d.digests), took, err)
	return took, err
}

// The network is away for some seconds, as while a switch starts again. The sources then still have the state, and none of them is to blame.
func TestADownloadGoesOnAfterAnOutage(t *testing.T) {
	tier.Long(t)
	state := newPages(16384)
	for _, outage := range []time.Duration{2 * time.Second, 10 * time.Second} {
		for _, dead := range []wire.ReplicaID{0, wire.MaxReplicas} {
			t.Run(fmt.Sprintf("%v, %d is dead", outage, dead), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					const from = 50 * time.Millisecond
					d := &sourced{pages: state, delay: func(id wire.ReplicaID, at time.Duration) time.Duration {
						if id == dead || at > from && at < from+outage {
							return lost
						}
						return 0
					}}
					if took, err := d.run(t); err != nil || took > outage+5*time.Second {
						t.Errorf("after %v: %v", took, err)
					}
				})
			})
		}
	}
}

// Two sources have gone on to a newer state. The third one still has this one, and pauses for a moment.
func TestTheLastSourceMayPause(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		paused := false
		d := &sourced{pages: newPages(16384)}
		d.delay = func(id wire.ReplicaID, at time.Duration) time.Duration {
			switch {
			case id != 2 && at > 20*time.Millisecond:
				d.f.Deliver(&wire.MetaData{Replica: id, Root: wire.Digest{1}})
				return lost
			case id == 2 && at > 30*time.Millisecond && !paused:
				paused = true
				return 700 * time.Millisecond
			}
			return 0
		}
		if took, err := d.run(t); err != nil {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// Two sources are far away. A third one was near and quick, and has gone on to a newer state. That makes the others no worse.
func TestAQuickSourceThatIsGoneHarmsNoOthers(t *testing.T) {
	tier.Long(t)
	const trip = 700 * time.Millisecond
	run := func(near wire.ReplicaID) (took time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			d := &sourced{pages: newPages(16384)}
			d.delay = func(id wire.ReplicaID, at time.Duration) time.Duration {
				switch {
				case id != near:
					return trip
				case at > 20*time.Millisecond:
					d.f.Deliver(&wire.MetaData{Replica: id, Root: wire.Digest{1}})
					return lost
				}
				return 0
			}
			var err error
			if took, err = d.run(t); err != nil {
				t.Error(err)
			}
			time.Sleep(2 * trip)
		})
		return took
	}
	if with, without := run(0), run(wire.MaxReplicas); with > without*3/2 {
		t.Errorf("it took %v, and %v without the quick source", with, without)
	}
}

// A link breaks and loses a question for two nodes. The source answers the next question, for one of them.
func TestALostQuestionIsNoLie(t *testing.T) {
	f := downloadOf(func(wire.ReplicaID, []wire.Digest) *wire.Data { return nil })
	for _, s := range f.sources[1:] {
		f.drop(s)
	}
	s := f.sources[0]
	s.chunk = 2
	f.Want(digestsOf("a", "b"))
	now := f.now()
	for range 2 {
		if err := f.Ask(now, f.request); err != nil {
			t.Fatal(err)
		}
		now = now.Add(Retry)
		f.TimeOut(now)
		now = now.Add(Retry)
	}
	answer := dataOf("a")
	answer.Root = f.root
	if got := f.Receive(answer, now); len(got) != 1 || s.gone {
		t.Errorf("its answer brought %d nodes; it was dropped: %t", len(got), s.gone)
	}
}

// An honest source also answers the replica's question for a lost page (mend.go), which may name the same state.
func TestADownloadKeepsASourceThatSendsALostPage(t *testing.T) {
	f := downloadOf(func(_ wire.ReplicaID, digests []wire.Digest) *wire.Data {
		if digests[0] == digestsOf("first")[0] {
			return dataOf("first")
		}
		return nil
	})
	f.root = digestsOf("root")[0]
	if _, err := gather(t, f, "first"); err != nil {
		t.Fatal(err)
	}
	f.Want(digestsOf("a", "b", "c"))
	if err := f.Ask(f.now(), f.request); err != nil || len(f.sources[0].asked) == 0 {
		t.Fatalf("the first source was not asked: %v", err)
	}
	page := dataOf("root", "a lost page")
	page.Root = f.root
	if f.Receive(page, f.now()); f.sources[0].gone {
		t.Error("it was dropped")
	}
}

// On a link, small messages overtake large ones. So an honest source's answers may come in another order than it sent them.
func TestAnAnswerThatWasOvertakenIsNoLie(t *testing.T) {
	f := downloadOf(func(wire.ReplicaID, []wire.Digest) *wire.Data { return nil })
	for _, s := range f.sources[1:] {
		f.drop(s)
	}
	s, now := f.sources[0], f.now()
	s.chunk = 1
	f.Want(digestsOf("large", "small", "last"))
	if err := f.Ask(now, f.request); err != nil {
		t.Fatal(err)
	}
	for _, node := range []string{"small", "large", "last"} {
		answer := dataOf(node)
		answer.Root = f.root
		if got := f.Receive(answer, now); len(got) != 1 || s.gone {
			t.Fatalf("the answer %q brought %d nodes; its source was dropped: %t", node, len(got), s.gone)
		}
	}
	if s.Due != 0 || len(s.asked) > 0 {
		t.Errorf("%d answers are due, and %d questions remembered", s.Due, len(s.asked))
	}
}
