package transfer

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/wire"
)

// downloadOf begins a download from three sources; ask answers its FETCHes.
func downloadOf(ask func(to wire.ReplicaID, digests []wire.Digest) *wire.Data) *Fetcher {
	var f *Fetcher
	f = NewFetcher(wire.Digest{1}, []wire.ReplicaID{0, 1, 2}, new(Cache), func(to wire.ReplicaID, digests []wire.Digest) {
		if answer := ask(to, digests); answer != nil {
			answer.Replica, answer.Root = to, f.root
			f.Deliver(answer)
		}
	})
	return f
}

func dataOf(nodes ...string) *wire.Data {
	m := &wire.Data{}
	for _, n := range nodes {
		m.Nodes = append(m.Nodes, []byte(n))
	}
	return m
}

func digestsOf(nodes ...string) (list []wire.Digest) {
	for _, n := range nodes {
		list = append(list, wire.ResultDigest([]byte(n)))
	}
	return list
}

// gather fetches all nodes and returns them sorted.
func gather(t *testing.T, d *Fetcher, nodes ...string) (got []string, err error) {
	t.Helper()
	for more := digestsOf(nodes...); len(got) < len(nodes); more = nil {
		some, err := d.fetch(t.Context(), more)
		if err != nil {
			return got, err
		}
		if len(some) == 0 {
			t.Fatal("fetch came back with nothing")
		}
		for _, n := range some {
			if wire.ResultDigest(n.Encoding) != n.Digest {
				t.Errorf("node %q came with the wrong digest", n.Encoding)
			}
			got = append(got, string(n.Encoding))
		}
	}
	slices.Sort(got)
	return got, nil
}

func TestADownloadFromSilentSourcesEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, asked := time.Now(), 0
		d := downloadOf(func(wire.ReplicaID, []wire.Digest) *wire.Data { asked++; return nil })
		_, err := gather(t, d, "wanted")
		if took := time.Since(began); !errors.Is(err, ErrGone) || took < 10*time.Second || took > 2*time.Minute {
			t.Errorf("after %v: %v", took, err)
		}
		if asked < 12 || asked > 60 {
			t.Errorf("%d FETCHes were sent to 3 sources, want 4 to 20 to each", asked)
		}
	})
}

// Two of three sources have gone on to newer states. The third says nothing, and must not keep the replica from them.
func TestASilentSourceHoldsUpNoOutdatedDownload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var f *Fetcher
		f = downloadOf(func(to wire.ReplicaID, _ []wire.Digest) *wire.Data {
			if to != 2 {
				f.Deliver(&wire.MetaData{Replica: to, Root: wire.Digest{1}})
			}
			return nil
		})
		_, err := gather(t, f, "wanted")
		if took := time.Since(began); !errors.Is(err, ErrGone) || took > 5*time.Second {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// The first source lies, the second is silent, and the third has the node.
func TestADownloadToleratesLyingAndSilentSources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := downloadOf(func(to wire.ReplicaID, digests []wire.Digest) *wire.Data {
			if digests[0] == digestsOf("first")[0] {
				return dataOf("first")
			}
			return []*wire.Data{dataOf("a lie"), nil, dataOf("wanted")}[to]
		})
		for _, node := range []string{"first", "wanted"} {
			d.table.Next = 0
			if got, err := gather(t, d, node); err != nil || !slices.Equal(got, []string{node}) {
				t.Fatalf("got %q, %v", got, err)
			}
		}
		if !d.sources[0].gone || d.sources[2].gone {
			t.Errorf("dropped the lying source: %t; the honest one: %t", d.sources[0].gone, d.sources[2].gone)
		}
	})
}

// A source that omits or changes a node is dropped, but its correct nodes are used.
func TestADownloadUsesCorrectNodesOfAWrongAnswer(t *testing.T) {
	var again []wire.Digest
	d := downloadOf(func(to wire.ReplicaID, digests []wire.Digest) *wire.Data {
		if to == 0 {
			return dataOf("a", "B")
		}
		again = append(again, digests...)
		return dataOf("b")
	})
	d.sources[0].chunk = 2
	if got, err := gather(t, d, "a", "b"); err != nil || !slices.Equal(got, []string{"a", "b"}) {
		t.Fatalf("got %q, %v", got, err)
	}
	if !d.sources[0].gone || !slices.Equal(again, digestsOf("b")) {
		t.Errorf("dropped: %t; asked others for %v", d.sources[0].gone, again)
	}
}

// One source is silent while the others answer. They are soon asked for its nodes, and its late answers are not taken
// for wrong ones.
func TestADownloadDoesNotWaitForASlowSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nodes []string
		for i := range 3 * chunkMax {
			nodes = append(nodes, fmt.Sprintf("%03d", i))
		}
		byDigest := map[wire.Digest]string{}
		for i, digest := range digestsOf(nodes...) {
			byDigest[digest] = nodes[i]
		}
		answer := func(digests []wire.Digest) *wire.Data {
			var list []string
			for _, digest := range digests {
				list = append(list, byDigest[digest])
			}
			return dataOf(list...)
		}
		var owed []*wire.Data
		d := downloadOf(func(to wire.ReplicaID, digests []wire.Digest) *wire.Data {
			if to == 0 {
				owed = append(owed, answer(digests))
				return nil
			}
			return answer(digests)
		})
		began := time.Now()
		if got, err := gather(t, d, nodes...); err != nil || !slices.Equal(got, nodes) {
			t.Fatalf("got %d nodes, %v", len(got), err)
		}
		if took := time.Since(began); took > 2*Retry {
			t.Errorf("it waited %v", took)
		}
		slow := d.sources[0]
		if slow.gone || len(owed) == 0 {
			t.Fatalf("dropped: %t; it was asked %d times", slow.gone, len(owed))
		}
		slow.asked = append(slow.asked, sentFetch{digests: digestsOf("other")})
		for _, m := range owed {
			m.Replica, m.Root = 0, d.root
			if got := d.Receive(m, time.Now()); len(got) != 0 {
				t.Errorf("%d nodes came twice", len(got))
			}
		}
		if slow.gone || len(slow.asked) != 1 {
			t.Errorf("a late answer was taken for a wrong one (dropped: %t; unanswered: %d)", slow.gone, len(slow.asked))
		}
	})
}

// Sources that are slow now and then are kept, however long the download takes.
func TestALongDownloadKeepsItsSources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var node string
		var d *Fetcher
		asked := make([]chan *wire.Data, 3)
		defer time.Sleep(2 * Retry) // until they have answered everything
		for i := range asked {
			asked[i] = make(chan *wire.Data, 8)
			defer close(asked[i])
			go func() {
				for n := 1; ; n++ {
					m, more := <-asked[i]
					if !more {
						return
					}
					if n%10 == 0 {
						time.Sleep(Retry + time.Millisecond)
					}
					d.Deliver(m)
				}
			}()
		}
		d = NewFetcher(wire.Digest{1}, []wire.ReplicaID{0, 1, 2}, new(Cache), func(to wire.ReplicaID, _ []wire.Digest) {
			m := dataOf(node)
			m.Replica, m.Root = to, wire.Digest{1}
			asked[to] <- m
		})
		for i := range 1000 {
			node = fmt.Sprint(i)
			if _, err := gather(t, d, node); err != nil {
				t.Fatalf("after %d nodes: %v", i, err)
			}
		}
	})
}

// An honest source first answers the FETCHes of an earlier download of the same state.
func TestADownloadKeepsASourceThatAnswersAnEarlierOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d *Fetcher
		d = downloadOf(func(_ wire.ReplicaID, digests []wire.Digest) *wire.Data {
			for range ahead {
				d.Deliver(&wire.Data{Root: d.root, Nodes: [][]byte{[]byte("earlier")}})
			}
			return dataOf("wanted")
		})
		if _, err := gather(t, d, "wanted"); err != nil || d.sources[0].gone {
			t.Errorf("%v; it was dropped: %t", err, d.sources[0].gone)
		}
	})
}

// A faulty source sends answers without end. Those of the others still arrive, and little of its rubbish stays in memory.
func TestASourceThatFloodsDoesNotCrowdOutOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d *Fetcher
		rubbish := make([]byte, wire.MaxNode)
		d = downloadOf(func(to wire.ReplicaID, digests []wire.Digest) *wire.Data {
			for range 1000 { // from the flood's own goroutine, while this one is busy
				d.Deliver(&wire.Data{Replica: 0, Root: d.root, Nodes: [][]byte{rubbish}})
			}
			if held := len(d.answers); held > 3*waitingMax || held*wire.MaxNode > 2*wire.MaxFrame {
				t.Fatalf("%d of its answers stay in memory", held)
			}
			if to == 0 {
				return nil
			}
			return dataOf("wanted")
		})
		began := time.Now()
		for range 3 {
			if _, err := gather(t, d, "wanted"); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took > 2*Retry {
			t.Errorf("it took %v", took)
		}
	})
}

// A source that keeps sending unsolicited nodes is dropped.
func TestADownloadDropsASourceOfUnsolicitedNodes(t *testing.T) {
	d := downloadOf(func(wire.ReplicaID, []wire.Digest) *wire.Data { return nil })
	d.missing[digestsOf("wanted")[0]] = struct{}{}
	say := func(from wire.ReplicaID, node string) int {
		m := dataOf(node)
		m.Replica, m.Root = from, d.root
		return len(d.Receive(m, time.Now()))
	}
	for range unsolicitedMax {
		say(1, "rubbish")
	}
	if d.sources[1].gone {
		t.Error("it was dropped within the limit for honest late answers")
	}
	say(1, "rubbish")
	if !d.sources[1].gone {
		t.Error("it was not dropped")
	}
	if say(1, "wanted") != 0 {
		t.Error("an answer from a dropped source was used")
	}
	if say(2, "wanted") != 1 {
		t.Error("an honest answer was not used")
	}
}

// A copy ends if the state seems too large for its disk, so one liar must not decide the size.
func TestOneSourceCannotInflateTheCredibleSize(t *testing.T) {
	f := NewFetcher(wire.Digest{1}, []wire.ReplicaID{0, 1, 2, 3}, nil, func(wire.ReplicaID, []wire.Digest) {})
	for i, step := range []struct{ claim, want uint64 }{{1 << 60, 0}, {1000, 1000}, {1000, 1000}} {
		f.Receive(&wire.Data{Replica: wire.ReplicaID(i), Root: f.root, Size: step.claim}, time.Now())
		if got := f.sizeLeast.Load(); got != step.want {
			t.Errorf("after %d answers the size is %d, want %d", i+1, got, step.want)
		}
	}
}
