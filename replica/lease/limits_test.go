package lease

import (
	"runtime"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// spaced returns objects that are each in a word of their own.
func spaced(count int) []Object {
	objects := make([]Object, count)
	for i := range objects {
		objects[i] = Object(i+1) * wordBits
	}
	return objects
}

func TestTooManyOpenRecallsBecomeAGap(t *testing.T) {
	for changed, want := range map[int]uint64{wire.MaxRecalls: all, wire.MaxRecalls + 1: 0} {
		g := newGroup(t)
		objects := spaced(changed)
		g.learn(file)
		g.learn(objects...)
		g.pass(2 * term)
		g.change(peer, objects...)
		g.renew()
		g.counts("an object that has not changed", file, want)
		for _, o := range objects {
			g.counts("an object that has changed", o, 0)
		}
	}
}

func TestAClientWhoseTableIsFreedWatchesEverything(t *testing.T) {
	tier.Long(t)
	g := newGroup(t)
	g.learn(file)
	full := g.grantors[0]
	full.Renew(&wire.Renew{Client: peer + 1, Life: 1, Number: 1}, g.now)
	full.Read(&wire.Request{Client: me}, wire.Digest{}, spaced(wordsMax-1), full.Moment())
	full.Read(&wire.Request{Client: peer + 1}, wire.Digest{}, []Object{file}, full.Moment())
	if full.words != 1 {
		t.Errorf("%d words are left, want that of the smaller table", full.words)
	}
	g.counts("after the table was freed", file, all)
	g.deaf = true
	g.change(peer, other)
	g.shown("a change of an object that is not cached", 3)
	g.deaf = false
	g.deliver()
	g.shown("after the recall", 1)
	g.renew()
	g.counts("after the recall", file, 0b1110)
	g.deaf = true
	g.change(peer, other)
	g.shown("with a new table", 4)
}

func heapBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// README.md promises 64 MiB. A map takes most for each entry just after it has grown, which is at 897
// and 1,793 entries.
func TestTheTablesOfAllClientsFitIntoTheirBound(t *testing.T) {
	tier.Long(t)
	const clients, bound = 1024, 64 << 20
	for name, words := range map[string]func(client int) int{
		"equal tables":           func(int) int { return wordsMax / clients },
		"tables that have grown": func(client int) int { return 897 + 896*min(1, client%8/7) },
		"tables that overflow":   func(int) int { return 3 * wordsMax / clients / 2 },
	} {
		before := heapBytes()
		g := NewGrantor(term, 0, 1, func(wire.ClientID, wire.Message) {})
		recalled := make([]Object, wire.MaxRecalls)
		for i := range recalled {
			recalled[i] = wordBits + Object(i)
		}
		for i := range clients {
			r := &wire.Request{Client: peer + 1 + wire.ClientID(i)}
			g.Renew(&wire.Renew{Client: r.Client, Life: 1, Number: 1}, 0)
			g.Read(r, wire.Digest{}, append(spaced(words(i)), recalled...), g.Moment())
		}
		g.Executed(&wire.Request{Client: peer}, 0, 0, Effects{Extent: Objects, Changed: recalled})
		used := heapBytes() - before
		open := 0
		for _, c := range g.order {
			open += len(c.open)
		}
		t.Logf("%s: %d words and %d open recalls take %.1f MiB", name, g.words, open, float64(used)/(1<<20))
		if used > bound || g.words > wordsMax {
			t.Errorf("%s: %d words take %d bytes, want at most %d and %d", name, g.words, used, wordsMax, bound)
		}
		if g.words < wordsMax*9/10 || open < clients*wire.MaxRecalls/2 {
			t.Errorf("%s: only %d words and %d open recalls were measured", name, g.words, open)
		}
	}
}
