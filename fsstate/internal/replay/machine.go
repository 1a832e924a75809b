package replay

import (
	"encoding/binary"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// The duplicate-request cache holds a machine's answers in two generations. When the newer one is
// full, the older one is evicted as a whole, which costs no more than evicting one answer. A
// machine's latest answers are kept whatever others send: when a front end fails, a flood of calls
// cannot evict the answers for which its clients are waiting.
//
// When the whole cache is full, it evicts
//
//   - at level 1, the answers of each machine in turn,
//   - from LevelData on, the oldest generation among several machines, so that answers to silent
//     machines do not displace recent ones. The state then keeps the position of each machine's
//     newest evicted answer (see Arrival).

const (
	// dupShare says which fraction of the cache one generation of a machine may take.
	dupShare = 4
	// DupShareFirst is dupShare at level 1.
	DupShareFirst = 16
	// DupSweep is after how many answers level 1 looks for expired ones.
	DupSweep = 64
	// dupLooked is how many machines makeRoom compares before it evicts the oldest generation.
	dupLooked = 16
)

// DupMachine is a machine's record, which describes its two generations.
type DupMachine struct {
	generation uint64 // the newer one: 0 or 1
	count      uint64 // answers in it
	older      uint64 // answers in the other one

	// At level 1: the time of the last answer in each.
	last, olderLast fsop.Time

	// From LevelData on: the positions (Answer.Position) of the newer one's first answer, and of
	// the last answer in each.
	begun, lastAt, olderAt uint64
	gone                   uint64 // of the newest evicted answer
}

// The length of a record shows which level wrote it. Numbers are big-endian.
const (
	dupMachineFirst = 5 * 8
	dupMachineLen   = 7 * 8
)

func parseDupMachine(b []byte) (m DupMachine, ok bool) {
	u := func(i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }
	switch len(b) {
	case dupMachineFirst:
		return DupMachine{generation: u(0) & 1, count: u(1), last: fsop.Time(u(2)), older: u(3), olderLast: fsop.Time(u(4))}, true
	case dupMachineLen:
		return DupMachine{generation: u(0) & 1, count: u(1), older: u(2), begun: u(3), lastAt: u(4), olderAt: u(5), gone: u(6)}, true
	}
	return m, false
}

// DupMachine returns a machine's record, an empty one if there is none.
func (c *Cache) DupMachine(machine uint64) DupMachine {
	if b, found := c.tree.Get(dupMachineKey(machine)); found {
		if m, ok := parseDupMachine(b); ok {
			return m
		}
	}
	return DupMachine{gone: c.super.DupGone}
}

func (c *Cache) putDupMachine(machine uint64, m *DupMachine) {
	if m.count == 0 && m.older == 0 {
		c.super.DupGone = max(c.super.DupGone, m.gone)
		c.tree.Delete(dupMachineKey(machine))
		return
	}
	record := [...]uint64{m.generation, m.count, uint64(m.last), m.older, uint64(m.olderLast), 0, 0}
	length := dupMachineFirst
	if c.super.FeatureLevel >= fsop.LevelData {
		record = [...]uint64{m.generation, m.count, m.older, m.begun, m.lastAt, m.olderAt, m.gone}
		length = dupMachineLen
	}
	b := c.page[:0]
	for _, u := range record {
		b = binary.BigEndian.AppendUint64(b, u)
	}
	c.tree.Put(dupMachineKey(machine), b[:length])
}

// Add caches the result of a call at the place that Find has returned, unless it is too large.
func (c *Cache) Add(e *Entry, result []byte) {
	if len(result) > DupResultMax {
		return
	}
	s, call, m := c.super, e.call, &e.machine
	if generationFull(s, m) {
		c.evictOlder(call.Machine, m)
		m.turn()
	}
	pairs := c.tree.Reader().Len()
	c.tree.Put(dupAnswerKey(call.Machine, m.generation, call.index), append(appendDupHead(c.page[:0], s.Last, call.hash, e.arrival), result...))
	added := c.tree.Reader().Len() - pairs // none if it replaces one with the same index
	s.DupNext++
	if m.count == 0 {
		m.begun = s.DupNext
	}
	m.count, m.last, m.lastAt = m.count+added, s.Last, s.DupNext
	c.putDupMachine(call.Machine, m)
	s.DupCount += added
	switch {
	case s.FeatureLevel >= fsop.LevelData:
		c.makeRoom()
	case s.DupNext%DupSweep == 0 || s.DupCount > s.DupMax:
		c.sweep()
	}
}

// generationFull reports whether a machine's next answer begins a new generation. From LevelData
// on, when the cache is half full, a generation also ends when all machines together have received
// that share of answers since it began. So busy machines leave room to others, and have old
// generations to evict.
func generationFull(s *layout.Super, m *DupMachine) bool {
	if s.FeatureLevel < fsop.LevelData {
		return m.count >= max(1, s.DupMax/DupShareFirst)
	}
	share := max(1, s.DupMax/dupShare)
	return m.count >= share || m.count > 0 && (m.older == 0 || m.count >= share/64) && s.DupCount >= s.DupMax/2 && s.DupNext-m.begun >= share
}

// turn makes the newer generation the older one, which has been evicted.
func (m *DupMachine) turn() {
	m.generation, m.older, m.olderLast, m.olderAt = 1-m.generation, m.count, m.last, m.lastAt
	m.count = 0
}

// makeRoom evicts generations until the cache is within its capacity: each time the oldest one
// among the next dupLooked machines, in order of their hashes.
func (c *Cache) makeRoom() {
	for c.super.DupCount > c.super.DupMax {
		var from uint64
		var victim DupMachine
		for i := range dupLooked {
			machine, m, ok := c.nextDupMachine()
			if !ok {
				return
			}
			if i == 0 || m.oldest() < victim.oldest() {
				from, victim = machine, m
			}
		}
		if victim.older == 0 {
			victim.turn()
		}
		c.evictOlder(from, &victim)
		c.putDupMachine(from, &victim)
	}
}

// oldest returns the position of the last answer in the machine's oldest generation.
func (m *DupMachine) oldest() uint64 {
	if m.older > 0 {
		return m.olderAt
	}
	return m.lastAt
}

// sweep evicts as level 1 does. It evicts the expired generations of the next machine, in order
// of their hashes. While the cache exceeds its capacity, it evicts others too, and goes on to
// further machines.
func (c *Cache) sweep() {
	for range DupSweep {
		machine, m, ok := c.nextDupMachine()
		if !ok {
			return
		}
		if full := c.super.DupCount > c.super.DupMax; full || c.super.Last-m.olderLast > DupWindow {
			c.evictOlder(machine, &m)
		}
		if full := c.super.DupCount > c.super.DupMax; full || c.super.Last-m.last > DupWindow {
			m = DupMachine{generation: 1 - m.generation, older: m.count}
			c.evictOlder(machine, &m)
		}
		c.putDupMachine(machine, &m)
		if c.super.DupCount <= c.super.DupMax {
			return
		}
	}
}

// nextDupMachine moves the hand to the machine after the one examined last, and returns that.
func (c *Cache) nextDupMachine() (machine uint64, m DupMachine, ok bool) {
	for _, from := range [...]uint64{c.super.DupHand + 1, 0} {
		c.tree.Reader().Scan(dupMachineKey(min(from, layout.HashMask)), dupMachineKey(layout.HashMask), func(k tree.Key, b []byte) bool {
			machine, ok = k.Hi&layout.HashMask, true
			m, _ = parseDupMachine(b)
			return false
		})
		if ok {
			c.super.DupHand = machine
			break
		}
	}
	return machine, m, ok
}

func (c *Cache) evictOlder(machine uint64, m *DupMachine) {
	old := 1 - m.generation
	gone := c.tree.DeleteRange(dupAnswerKey(machine, old, 0), dupAnswerKey(machine, old, 1<<63-1))
	c.super.DupCount -= min(gone, c.super.DupCount)
	m.gone = max(m.gone, m.olderAt)
	m.older, m.olderLast, m.olderAt = 0, 0, 0
}
