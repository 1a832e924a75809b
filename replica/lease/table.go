package lease

import (
	"slices"

	"bfsd/replica/wire"
)

// table has one replica's watches for one client, and the recalls that the client has not
// acknowledged. applied + len(open) ≤ recalls; the numbers between them are a gap.
type table struct {
	// words has a bit for each watched object, by its number divided by wordBits. A word stays when
	// its watches end, because the map would keep its memory anyway.
	words      map[uint64]uint64
	everything bool   // all objects are watched, and words is empty
	version    uint64 // counts the times when watches were set

	recalls uint64   // the number of the last recall
	applied uint64   // the client has acknowledged the recalls up to this number
	open    []Object // those of the last recalls, one each
	last    Object   // that of the last one
}

const (
	wordBits = 64
	// wordsMax bounds the words of all tables together. Each takes up to 40 bytes.
	wordsMax = 1 << 20
)

func (t *table) watches(o Object) bool {
	return t.everything || t.words[o/wordBits]>>(o%wordBits)&1 != 0
}

func (t *table) unwatch(o Object) {
	if t.words[o/wordBits] != 0 {
		t.words[o/wordBits] &^= 1 << (o % wordBits)
	}
}

// recall ends a watch, and notes that for the client.
func (t *table) recall(o Object) {
	t.unwatch(o)
	t.last = o
	t.recalls++
	t.open = append(t.open, o)
}

func (t *table) acknowledge(applied uint64) {
	t.applied = max(t.applied, min(applied, t.recalls))
	done := len(t.open) - int(min(t.recalls-t.applied, uint64(len(t.open))))
	t.open = slices.Delete(t.open, 0, done)
}

// watch adds objects to a client's table.
func (g *Grantor) watch(c *client, objects []Object) {
	c.version++
	if c.everything {
		return
	}
	if c.words == nil {
		c.words = make(map[uint64]uint64)
	}
	g.words -= len(c.words)
	for _, o := range objects {
		c.words[o/wordBits] |= 1 << (o % wordBits)
	}
	g.words += len(c.words)
	for g.words > wordsMax {
		largest := slices.MaxFunc(g.order, func(a, b *client) int { return len(a.words) - len(b.words) })
		g.free(largest)
		largest.everything = true
	}
}

func (g *Grantor) free(c *client) {
	g.words -= len(c.words)
	c.words = nil
}

// emptyTable ends all watches of a client with a gap (rule 8).
func (g *Grantor) emptyTable(c *client) {
	g.free(c)
	c.everything = false
	c.recalls++
	c.open = nil
}

// recallWatched recalls those of some changed objects that a client watches (rule 3). nil stands for
// all objects.
func (g *Grantor) recallWatched(c *client, objects []Object, now int64) {
	if objects == nil || c.everything {
		g.recallAll(c, now)
		return
	}
	for _, o := range objects {
		if !c.watches(o) {
			continue
		}
		if len(c.open) == wire.MaxRecalls {
			g.recallAll(c, now)
			return
		}
		c.recall(o)
		if c.until > now {
			c.owed = c.recalls
			g.await(c, now)
		}
	}
}

// recallAll empties a table, and recalls the lease itself.
func (g *Grantor) recallAll(c *client, now int64) {
	g.emptyTable(c)
	if c.until > now && !c.recalled {
		c.recalled = true
		g.await(c, now)
	}
}

// history has the objects of the last changes, for reads that ran on a fork.
type history struct {
	objects [4096]Object // a ring
	count   uint64       // of all that were added
}

func (h *history) add(objects []Object) {
	if objects == nil {
		h.count += uint64(len(h.objects)) + 1 // no earlier moment is within reach any more
	}
	for _, o := range objects {
		h.objects[h.count%uint64(len(h.objects))] = o
		h.count++
	}
}

// mayHaveChanged reports whether one of some objects may have changed since a moment.
func (h *history) mayHaveChanged(objects []Object, since Moment) bool {
	switch missed := h.count - uint64(since); {
	case missed == 0:
		return false
	case missed > uint64(len(h.objects)):
		return true
	}
	sorted := slices.Sorted(slices.Values(objects))
	for i := uint64(since); i < h.count; i++ {
		if _, found := slices.BinarySearch(sorted, h.objects[i%uint64(len(h.objects))]); found {
			return true
		}
	}
	return false
}
