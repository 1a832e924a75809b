// Package peers is a table of peers, some of which may be faulty: it says which one to ask next, and avoids those that failed or are
// slower than the others, whatever they are slow at. It is deterministic, because its callers pass the time, in nanoseconds.
//
// Callers keep a table for each kind of work, so a peer that is avoided for one still gets the others. An avoided peer is chosen only if
// no other one is free to be asked. It is avoided for AvoidMin at first, and for AvoidMax at most if it keeps failing.
package peers

import "sync"

// Table has a row for each peer. Its methods are safe for concurrent use.
type Table struct {
	mu    sync.Mutex
	Peers []Peer
	Next  int // where the next search begins, so that equal peers take turns
	Turn  int // how many questions one gets in a row from Choose
	row   int // how many the one at Next has got

	avoided uint64
}

// Peer is what a caller knows of a peer.
type Peer struct {
	Due     int   // what it was asked for and has not delivered, in any unit
	Until   int64 // it is avoided until then
	Strikes int   // lately
	late    int64 // how late it usually is; 0: unknown
	trial   bool  // it has delivered nothing since its last strike, and gets one question at a time
}

// A peer is avoided for AvoidMin after a strike, twice as long after each further one, and for AvoidMax at most. If it then does well for
// forgiving times as long, or for AvoidMax, the next strike counts as the first. So rare pauses of a correct peer do not add up.
const (
	AvoidMin  = int64(250e6)
	AvoidMax  = int64(30e9)
	forgiving = 32
)

// New makes a table of n peers.
func New(n int) *Table { return &Table{Peers: make([]Peer, n), Turn: 1} }

// Pick selects the peer with least due, of those that may be asked; -1: there is none. good: it is not avoided.
func (t *Table) Pick(now int64, may func(id int) bool) (id int, good bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.pick(now, 1, may)
}

// Choose is Pick and Ask in one, so that calls at the same time fill one peer's turn after another's. Of several sets, the first one with a
// good peer counts. Choose returns a peer even if nobody may be asked.
func (t *Table) Choose(now int64, due int, sets ...func(id int) bool) (id int, good bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := 0; i < len(sets) && !good; i++ {
		id, good = t.pick(now, t.Turn, sets[i])
	}
	if id < 0 {
		id = t.Next
	}
	row := t.row + 1
	if id != t.Next {
		row = 1
	}
	t.ask(id, due)
	if t.row = row % t.Turn; t.row > 0 {
		t.Next = id
	}
	return id, good
}

func (t *Table) pick(now int64, turn int, may func(id int) bool) (id int, good bool) {
	id = -1
	for k := range t.Peers {
		i := (t.Next + k) % len(t.Peers)
		p := &t.Peers[i]
		if !may(i) {
			continue
		}
		free := now >= p.Until && (!p.trial || p.Due == 0)
		if id < 0 || free && !good || free == good && p.Due/turn < t.Peers[id].Due/turn {
			id, good = i, free
		}
	}
	return id, good
}

// Ask notes that a peer was asked for something.
func (t *Table) Ask(id, due int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ask(id, due)
}

func (t *Table) ask(id, due int) {
	t.Peers[id].Due += due
	t.Next = (id + 1) % len(t.Peers) // not Next+1, or the successor of a skipped peer would get its share, too
}

// Done notes that something is no longer due, whether or not it was delivered.
func (t *Table) Done(id, due int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Peers[id].Due -= due
}

// Avoids reports whether a peer has failed lately.
func (t *Table) Avoids(id int, now int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.Peers[id].Strikes > 0 && now < t.Peers[id].Until
}

// Avoided counts the times for which a peer was avoided.
func (t *Table) Avoided() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.avoided
}

// Took notes how much later than necessary a peer delivered. One that is usually much later than another is avoided like one that fails.
// Some time is tolerated in any case.
func (t *Table) Took(id int, late, tolerated int64, now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	me := &t.Peers[id]
	me.trial = false
	late = max(late, 1)
	if me.late == 0 {
		me.late = late
	}
	me.late += (late - me.late) / 8
	best := me.late
	for i := range t.Peers {
		if other := t.Peers[i].late; other > 0 {
			best = min(best, other)
		}
	}
	if late > tolerated && me.late > 4*best+tolerated {
		t.strike(id, now)
	}
}

// Strike makes a peer that failed avoided for a while. Failures at the same time count once.
func (t *Table) Strike(id int, now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.strike(id, now)
}

func (t *Table) strike(id int, now int64) {
	p := &t.Peers[id]
	p.trial = true
	if now < p.Until {
		return
	}
	if now-p.Until > min(forgiving*avoidance(p.Strikes-1), AvoidMax) {
		p.Strikes = 0
	}
	t.avoided++
	p.Until = now + avoidance(p.Strikes)
	p.Strikes = min(p.Strikes+1, 10)
}

// avoidance is how long a peer with earlier strikes is avoided after another one.
func avoidance(strikes int) int64 { return min(AvoidMin<<max(0, strikes), AvoidMax) }
