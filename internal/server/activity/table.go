// Package activity finds out who keeps a cluster busy. Each replica counts its calls in a Table,
// outside the replicated state, and Combine joins their reports. Anybody may read those, so the
// package knows no users and no paths. Start reading at table.go.
package activity

import (
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/replica/wire"
)

const (
	// rowsMax is the size of a Table.
	rowsMax = 256
	// window is how many seconds a rate covers, with the current one.
	window = 5
)

// Table counts calls by front end and machine, in fixed memory. Any goroutine may use it.
//
// It keeps the busiest by the Space-Saving algorithm: a new caller takes the row with the lowest
// score, and inherits that score. So a caller with over 1/rowsMax of the load has a row, however
// many others call. Scores halve each second, so past load holds no row.
type Table struct {
	seed  maphash.Seed
	began time.Time

	mu     sync.Mutex
	second int64           // since began; its counts are at second % window
	used   int             // rows
	hashes [rowsMax]uint64 // identify the rows' callers, who do not know the seed
	scores [rowsMax]uint64
	rows   [rowsMax]tally
	others seconds // of callers that have lost their rows
}

// seconds is a ring with the counts of each recent second.
type seconds [window]Counts

type tally struct {
	client  wire.ClientID
	machine [fsop.MachineMax]byte
	length  int // of machine
	recent  seconds
	total   Counts
}

// Namer returns the names by which people know a front end, and a machine's address.
type Namer func(client wire.ClientID, machine string) Caller

// NewTable returns an empty table.
func NewTable() *Table { return &Table{seed: maphash.MakeSeed(), began: time.Now()} }

// Count adds a call, or each of a bundle, and allocates nothing. result is nil if only its digest was computed.
func (t *Table) Count(client wire.ClientID, op, result []byte) {
	bundle, bundled := fsop.CutBundle(op)
	if !bundled {
		t.count(client, fsop.Summarise(op), result)
		return
	}
	for head, data := range bundle.All() {
		s := fsop.Summarise(head)
		s.Kind, s.Bytes = fsop.KindWrite, len(data)
		t.count(client, s, result)
	}
}

func (t *Table) count(client wire.ClientID, s fsop.Summary, result []byte) {
	var call Counts
	switch {
	case s.ChangesLocks():
		call.Locks = 1
	case s.Kind == fsop.KindCopyRange: // also a clone
		call = Counts{Changes: 1, WrittenBytes: float64(fsop.CopiedBytes(result))}
	case s.Kind == fsop.KindGetXattr:
		call = Counts{Reads: 1, ReadBytes: float64(len(result))}
	case !s.Kind.ReadOnly():
		call = Counts{Changes: 1, WrittenBytes: float64(s.Bytes)}
	case result == nil:
		call = Counts{Reads: 1, ReadBytes: float64(s.Bytes)}
	default: // the file may be shorter
		call = Counts{Reads: 1, ReadBytes: float64(min(s.Bytes, len(result)))}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.advance()
	i := t.findOrTake(client, s.Machine)
	t.scores[i] += uint64(call.load())
	row, now := &t.rows[i], t.second%window
	row.recent[now] = row.recent[now].plus(call)
	row.total = row.total.plus(call)
}

// advance forgets the seconds that have left the window, and returns the time that it now covers.
func (t *Table) advance() time.Duration {
	age := time.Since(t.began)
	passed := int64(age/time.Second) - t.second
	if passed > 0 {
		for i := range t.used {
			t.scores[i] >>= passed
			t.rows[i].recent.clearAfter(t.second, passed)
		}
		t.others.clearAfter(t.second, passed)
		t.second += passed
	}
	return (window-1)*time.Second + age%time.Second
}

// findOrTake returns the index of a caller's row, which it may take from another caller.
func (t *Table) findOrTake(client wire.ClientID, machine []byte) int {
	hash := maphash.Bytes(t.seed, machine) + uint64(client)
	i := slices.Index(t.hashes[:t.used], hash)
	if i >= 0 {
		return i
	}
	if t.used < rowsMax {
		i = t.used
		t.used++
	} else {
		i = slices.Index(t.scores[:], slices.Min(t.scores[:]))
	}
	row := &t.rows[i]
	for at, counts := range row.recent {
		t.others[at] = t.others[at].plus(counts)
	}
	t.hashes[i] = hash
	*row = tally{client: client, length: len(machine)}
	copy(row.machine[:], machine)
	return i
}

// Rates returns the calls and bytes a second of recent callers.
func (t *Table) Rates(name Namer) Rates {
	rows, others, covered := t.snapshot()
	rates := Rates{Others: others.rate(covered)}
	for i := range rows {
		rate := rows[i].recent.rate(covered)
		if rate != (Counts{}) {
			rates.Rows = append(rates.Rows, Row{rows[i].caller(name), rate})
		}
	}
	return rates
}

// Totals returns what each caller has done since it got its row.
func (t *Table) Totals(name Namer) map[Caller]Counts {
	rows, _, _ := t.snapshot()
	totals := map[Caller]Counts{}
	for i := range rows {
		caller := rows[i].caller(name) // several may have one name
		totals[caller] = totals[caller].plus(rows[i].total)
	}
	return totals
}

// snapshot copies the table, so that the replica's event loop waits for no reader.
func (t *Table) snapshot() (rows []tally, others seconds, covered time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	covered = t.advance()
	return slices.Clone(t.rows[:t.used]), t.others, covered
}

func (r *tally) caller(name Namer) Caller { return name(r.client, string(r.machine[:r.length])) }

func (s *seconds) clearAfter(second, n int64) {
	for i := range min(n, window) {
		s[(second+1+i)%window] = Counts{}
	}
}

func (s *seconds) rate(covered time.Duration) (sum Counts) {
	for _, counts := range s {
		sum = sum.plus(counts)
	}
	for _, field := range sum.fields() {
		*field /= covered.Seconds()
	}
	return sum
}
