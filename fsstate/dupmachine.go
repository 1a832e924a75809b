package fsstate

import (
	"encoding/binary"

	"bfsd/internal/tree"
)

// The duplicate-request cache holds a machine's answers in two generations. When the newer one is full, the older one is evicted
// as a whole, which costs no more than evicting one answer. A machine's latest answers are kept whatever others send: when a
// front end fails, a flood of calls cannot evict the answers for which its clients are waiting.
//
// When the whole cache is full, it evicts
//
//   - by the first rules, the answers of each machine in turn,
//   - from rulesData on, the oldest generation among several machines, so that answers to silent machines do not displace recent
//     ones. The state then keeps the position of each machine's newest evicted answer (see Arrival).

const (
	// dupShare and, by the first rules, dupShareFirst say which fraction of the cache one generation of a machine may take.
	dupShare      = 4
	dupShareFirst = 16
	// dupSweep is after how many answers the first rules look for expired ones.
	dupSweep = 64
	// dupLooked is how many machines makeRoom compares before it evicts the oldest generation.
	dupLooked = 16
)

// dupMachine is a machine's record, which describes its two generations.
type dupMachine struct {
	generation uint64 // the newer one: 0 or 1
	count      uint64 // answers in it
	older      uint64 // answers in the other one

	// By the first rules: the time of the last answer in each.
	last, olderLast Time

	// From rulesData on: the positions (Answer.Position) of the newer one's first answer, and of the last answer in each.
	begun, lastAt, olderAt uint64
	gone                   uint64 // of the newest evicted answer
}

// The length of a record shows which rules wrote it. Numbers are big-endian.
const (
	dupMachineFirst = 5 * 8
	dupMachineLen   = 7 * 8
)

func parseDupMachine(b []byte) (m dupMachine, ok bool) {
	u := func(i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }
	switch len(b) {
	case dupMachineFirst:
		return dupMachine{generation: u(0) & 1, count: u(1), last: Time(u(2)), older: u(3), olderLast: Time(u(4))}, true
	case dupMachineLen:
		return dupMachine{generation: u(0) & 1, count: u(1), older: u(2), begun: u(3), lastAt: u(4), olderAt: u(5), gone: u(6)}, true
	}
	return m, false
}

// dupMachine returns a machine's record, an empty one if there is none.
func (v view) dupMachine(machine uint64) dupMachine {
	if b, found := v.Get(dupMachineKey(machine)); found {
		if m, ok := parseDupMachine(b); ok {
			return m
		}
	}
	return dupMachine{gone: v.super.dupGone}
}

func (fs *FS) putDupMachine(machine uint64, m *dupMachine) {
	if m.count == 0 && m.older == 0 {
		fs.super.dupGone = max(fs.super.dupGone, m.gone)
		fs.tree.Delete(dupMachineKey(machine))
		return
	}
	record := [...]uint64{m.generation, m.count, uint64(m.last), m.older, uint64(m.olderLast), 0, 0}
	length := dupMachineFirst
	if fs.super.rules >= rulesData {
		record = [...]uint64{m.generation, m.count, m.older, m.begun, m.lastAt, m.olderAt, m.gone}
		length = dupMachineLen
	}
	b := fs.page[:0]
	for _, u := range record {
		b = binary.BigEndian.AppendUint64(b, u)
	}
	fs.tree.Put(dupMachineKey(machine), b[:length])
}

// remember caches an answer to the machine with record m.
func (fs *FS) remember(call dupCall, m *dupMachine, result []byte) {
	s := &fs.super
	if s.generationFull(m) {
		fs.evictOlder(call.machine, m)
		m.turn()
	}
	pairs := fs.tree.Reader().Len()
	fs.tree.Put(dupAnswerKey(call.machine, m.generation, call.index), append(appendDupHead(fs.page[:0], s.last, call.hash, fs.arrival), result...))
	added := fs.tree.Reader().Len() - pairs // none if it replaces one with the same index
	s.dupNext++
	if m.count == 0 {
		m.begun = s.dupNext
	}
	m.count, m.last, m.lastAt = m.count+added, s.last, s.dupNext
	fs.putDupMachine(call.machine, m)
	s.dupCount += added
	switch {
	case s.rules >= rulesData:
		fs.makeRoom()
	case s.dupNext%dupSweep == 0 || s.dupCount > s.dupMax:
		fs.sweep()
	}
}

// generationFull reports whether a machine's next answer begins a new generation. From rulesData on, when the cache is half full,
// a generation also ends when all machines together have received that share of answers since it began. So busy machines leave
// room to others, and have old generations to evict.
func (s *super) generationFull(m *dupMachine) bool {
	if s.rules < rulesData {
		return m.count >= max(1, s.dupMax/dupShareFirst)
	}
	share := max(1, s.dupMax/dupShare)
	return m.count >= share || m.count > 0 && (m.older == 0 || m.count >= share/64) && s.dupCount >= s.dupMax/2 && s.dupNext-m.begun >= share
}

// turn makes the newer generation the older one, which has been evicted.
func (m *dupMachine) turn() {
	m.generation, m.older, m.olderLast, m.olderAt = 1-m.generation, m.count, m.last, m.lastAt
	m.count = 0
}

// makeRoom evicts generations until the cache is within its capacity: each time the oldest one among the next dupLooked machines,
// in order of their hashes.
func (fs *FS) makeRoom() {
	for fs.super.dupCount > fs.super.dupMax {
		var from uint64
		var victim dupMachine
		for i := range dupLooked {
			machine, m, ok := fs.nextDupMachine()
			if !ok {
				return
			}
			fs.super.dupHand = machine
			if i == 0 || m.oldest() < victim.oldest() {
				from, victim = machine, m
			}
		}
		if victim.older == 0 {
			victim.turn()
		}
		fs.evictOlder(from, &victim)
		fs.putDupMachine(from, &victim)
	}
}

// oldest returns the position of the last answer in the machine's oldest generation.
func (m *dupMachine) oldest() uint64 {
	if m.older > 0 {
		return m.olderAt
	}
	return m.lastAt
}

// sweep evicts by the first rules. It evicts the expired generations of the next machine, in order of their hashes. While the
// cache exceeds its capacity, it evicts others too, and goes on to further machines.
func (fs *FS) sweep() {
	for range dupSweep {
		machine, m, ok := fs.nextDupMachine()
		if !ok {
			return
		}
		fs.super.dupHand = machine
		if full := fs.super.dupCount > fs.super.dupMax; full || fs.super.last-m.olderLast > dupWindow {
			fs.evictOlder(machine, &m)
		}
		if full := fs.super.dupCount > fs.super.dupMax; full || fs.super.last-m.last > dupWindow {
			m = dupMachine{generation: 1 - m.generation, older: m.count}
			fs.evictOlder(machine, &m)
		}
		fs.putDupMachine(machine, &m)
		if fs.super.dupCount <= fs.super.dupMax {
			return
		}
	}
}

// nextDupMachine returns the machine after the one examined last.
func (fs *FS) nextDupMachine() (machine uint64, m dupMachine, ok bool) {
	for _, from := range [...]uint64{fs.super.dupHand + 1, 0} {
		fs.tree.Reader().Scan(dupMachineKey(min(from, hashMask)), dupMachineKey(hashMask), func(k tree.Key, b []byte) bool {
			machine, ok = k.Hi&hashMask, true
			m, _ = parseDupMachine(b)
			return false
		})
		if ok {
			break
		}
	}
	return machine, m, ok
}

func (fs *FS) evictOlder(machine uint64, m *dupMachine) {
	old := 1 - m.generation
	gone := fs.tree.DeleteRange(dupAnswerKey(machine, old, 0), dupAnswerKey(machine, old, 1<<63-1))
	fs.super.dupCount -= min(gone, fs.super.dupCount)
	m.gone = max(m.gone, m.olderAt)
	m.older, m.olderLast, m.olderAt = 0, 0, 0
}
