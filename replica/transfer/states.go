package transfer

import (
	"slices"
	"sync"
	"time"

	"bfsd/replica/wire"
)

// Snapshot is the part of a replica.Snapshot that peers fetch.
type Snapshot interface {
	// NodesAt returns the encodings of those tree nodes that it has, in room as far as they fit. Each is named by its
	// SHA-256 digest, and by a key on the way to it.
	NodesAt(digests []wire.Digest, keys [][]byte, room []byte) [][]byte
	// Size is the approximate size of all nodes in bytes.
	Size() uint64
}

// Checkpoint is a stable state with its certificate.
type Checkpoint[S Snapshot] struct {
	At    wire.CheckpointRef
	Proof wire.Certificate
	State S
}

// States keeps the states that peers can fetch: those of checkpoints that are not stable yet, and the last stable ones.
// Its methods are safe on any goroutine.
//
// Stable ones alone are not enough: when f replicas are down and f more have lost their state, the f+1 that have a
// checkpoint cannot make it stable before another replica restores from it.
type States[S Snapshot] struct {
	mu     sync.Mutex
	taken  map[uint64]*taken[S] // by number
	pinned []pinned[S]          // oldest first
	read   []wire.Seq           // the stable checkpoints whose stored pages answers in progress need
	leases []lease              // of replicas and backup clients, one each
	missed time.Time            // when somebody last asked for a state that is not kept
}

// taken is the state of a checkpoint that is not stable yet.
type taken[S Snapshot] struct {
	state  S
	root   wire.Digest
	hashed bool // root is known
}

// pinned is a stable checkpoint kept for restoring peers.
type pinned[S Snapshot] struct {
	Checkpoint[S]
	aged time.Time // when it was no longer among the newest; zero: it still is
}

// The newest stable checkpoints are kept for peers, and also some that are being fetched. Under load, checkpoints
// follow each other faster than a large state is fetched, and a replica must be able to finish the one it began (the
// paper warns that its own may never, TOCS §6.2). A kept state costs the memory of the pages changed since, which may be
// all of them. So only some are kept, and a faulty requester that goes on asking keeps one for not much longer than a fetch
// takes. They go to the requesters that have waited longest, so each gets its turn.
const (
	statesPinned = 2                // of the newest
	statesLeased = 2                // older ones that are being fetched
	leaseIdle    = 15 * time.Second // without requests for this long, the fetch is over
	leaseBase    = time.Minute      // how long an old state is kept for its requesters, at least,
	leaseRate    = 1 << 20          // and a second more for so many bytes,
	leaseLongest = time.Hour        // but no longer than this; a slower fetch goes on with a newer state
)

// A busy group drops a state before the first question of a distant requester arrives, so that gets no
// lease. For a while after such a miss all states stay a little longer.
const (
	missLasts   = 5 * time.Second
	reachTime   = time.Second // a long round trip, and the requester's time to choose
	reachStates = 64          // at most
)

// leaseTime is how long an old state of the given size is kept for its requesters.
func leaseTime(size uint64) time.Duration {
	return leaseBase + time.Duration(min(size/leaseRate, uint64((leaseLongest-leaseBase)/time.Second)))*time.Second
}

// lease is one requester's claim to the state that it fetches.
type lease struct {
	by    wire.Principal
	root  wire.Digest
	since time.Time // when it began, or began to wait for its turn
	last  time.Time // its last request
}

// NewStates keeps a stable checkpoint, if there is one.
func NewStates[S Snapshot](stable *Checkpoint[S]) *States[S] {
	s := &States[S]{taken: make(map[uint64]*taken[S])}
	if stable != nil {
		s.pinned = []pinned[S]{{Checkpoint: *stable}}
	}
	return s
}

// Keep stores the state of a checkpoint that is not stable yet, under a number.
func (s *States[S]) Keep(number uint64, state S) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken[number] = &taken[S]{state: state}
}

// Hashed records the root of a kept state, which makes it available to peers.
func (s *States[S]) Hashed(number uint64, root wire.Digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.taken[number]; t != nil {
		t.root, t.hashed = root, true
	}
}

// Forget removes and returns a kept state; the zero value if there is none.
func (s *States[S]) Forget(number uint64) (state S) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.taken[number]
	if t == nil {
		return state
	}
	delete(s.taken, number)
	return t.state
}

// find returns the state with a root, if it is kept, and renews the requester's lease.
func (s *States[S]) find(by wire.Principal, root wire.Digest, now time.Time) (state S, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := s.at(root); i >= 0 {
		s.renew(by, root, now)
		return s.pinned[i].State, true
	}
	for _, t := range s.taken {
		if t.hashed && t.root == root {
			return t.state, true
		}
	}
	s.missed = now
	return state, false
}

// at is the place of a stable state; -1: it is not kept.
func (s *States[S]) at(root wire.Digest) int {
	return slices.IndexFunc(s.pinned, func(p pinned[S]) bool { return p.At.Root == root })
}

func (s *States[S]) renew(by wire.Principal, root wire.Digest, now time.Time) {
	i := slices.IndexFunc(s.leases, func(l lease) bool { return l.by == by })
	if i < 0 {
		i = len(s.leases)
		s.leases = append(s.leases, lease{by: by})
	}
	l := &s.leases[i]
	// A requester whose state was dropped keeps its place in the queue. One that leaves a kept state has it, or wants
	// another one.
	if now.Sub(l.last) >= leaseIdle || l.root != root && s.at(l.root) >= 0 {
		l.since = now
	}
	l.root, l.last = root, now
}

// Newest returns the newest stable checkpoint; false if there is none yet.
func (s *States[S]) Newest() (Checkpoint[S], bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := len(s.pinned)
	if k == 0 {
		return Checkpoint[S]{}, false
	}
	return s.pinned[k-1].Checkpoint, true
}

// Pin makes a stable checkpoint available to peers. It returns the states that this evicts.
func (s *States[S]) Pin(c Checkpoint[S], now time.Time) (dropped []S) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pinned = append(s.pinned, pinned[S]{Checkpoint: c})
	old := max(0, len(s.pinned)-statesPinned)
	for i := range s.pinned[:old] {
		if s.pinned[i].aged.IsZero() {
			s.pinned[i].aged = now
		}
	}
	leased, missed := s.leased(old, now), now.Sub(s.missed) < missLasts
	for i := old - 1; i >= 0; i-- {
		withinReach := missed && i >= old-reachStates && now.Sub(s.pinned[i].aged) < reachTime
		if !slices.Contains(leased, i) && !withinReach {
			dropped = append(dropped, s.pinned[i].State)
			s.pinned = slices.Delete(s.pinned, i, i+1)
		}
	}
	return dropped
}

// Unpin gives up the oldest stable checkpoint, whoever fetches it, and returns its state; false if there is only the newest.
func (s *States[S]) Unpin() (state S, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pinned) < 2 {
		return state, false
	}
	state = s.pinned[0].State
	s.pinned = slices.Delete(s.pinned, 0, 1)
	return state, true
}

// leased chooses which of the old states to keep.
func (s *States[S]) leased(old int, now time.Time) (keep []int) {
	s.leases = slices.DeleteFunc(s.leases, func(l lease) bool {
		i := s.at(l.root)
		return now.Sub(l.last) >= leaseIdle || i >= 0 && i < old && now.Sub(s.pinned[i].aged) >= leaseTime(s.pinned[i].State.Size())
	})
	slices.SortStableFunc(s.leases, func(a, b lease) int { return a.since.Compare(b.since) })
	for _, l := range s.leases {
		if i := s.at(l.root); i >= 0 && i < old && !slices.Contains(keep, i) && len(keep) < statesLeased {
			keep = append(keep, i)
		}
	}
	return keep
}

// Answer is a replica's answer to a requester's FETCH or CLIENT-FETCH: DATA with the nodes, or META-DATA with the newest stable
// checkpoint if the state is not kept.
func (s *States[S]) Answer(self wire.ReplicaID, by wire.Principal, root wire.Digest, digests []wire.Digest, now time.Time) wire.Message {
	return s.AnswerIn(nil, self, by, root, digests, now)
}

// AnswerIn is Answer with room for the nodes.
func (s *States[S]) AnswerIn(room []byte, self wire.ReplicaID, by wire.Principal, root wire.Digest, digests []wire.Digest, now time.Time) wire.Message {
	defer s.Hold(root)()
	state, ok := s.find(by, root, now)
	if !ok {
		stable, _ := s.Newest()
		return &wire.MetaData{Replica: self, Root: root, Stable: stable.At}
	}
	digests, keys := cutPlaces(digests)
	// If the state is released meanwhile, the answer has no nodes, and the peer drops this source.
	return &wire.Data{Replica: self, Root: root, Size: state.Size(), Nodes: state.NodesAt(digests, keys, room)}
}

// Hold keeps the checkpoint with a root Pinned until done, or else the newest one, on which all later states rest. Otherwise a slow reader would miss
// pages, and blame the disk.
func (s *States[S]) Hold(root wire.Digest) (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var seq wire.Seq
	for _, p := range s.pinned {
		if seq = p.At.Seq; p.At.Root == root {
			break
		}
	}
	s.read = append(s.read, seq)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		i := slices.Index(s.read, seq)
		s.read = slices.Delete(s.read, i, i+1)
	}
}

// Pinned reports whether the stable checkpoint of a batch is kept.
func (s *States[S]) Pinned(seq wire.Seq) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.read, seq) || slices.ContainsFunc(s.pinned, func(p pinned[S]) bool { return p.At.Seq == seq })
}

// EndEpoch drops what counts only in the epoch that ends: the certificates, and the states that are
// not stable, which it returns in any order. Peers can still fetch the stable ones.
func (s *States[S]) EndEpoch() (dropped []S) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.pinned {
		s.pinned[i].Proof = nil
	}
	for _, t := range s.taken {
		dropped = append(dropped, t.state)
	}
	clear(s.taken)
	return dropped
}
