package observe

import (
	"cmp"
	"math/bits"
	"slices"
	"sync"
	"time"

	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// The event loop always records the messages of recent batches and of the last view change, in
// memory that is allocated once for each epoch. A flow has one time for each kind of message and
// sender, so a faulty replica fills only its own cells.
//
// recorder.mu guards everything. While nobody watches, only the event loop takes it. A reader holds
// it for one copy, and the outbox takes it for flowPatience after a read.
//
// The diagram combines the flows of all replicas, so all must keep the same batches under any load.
// Batches are therefore kept by number, in three rings: multiples of 256, other multiples of 16,
// and the rest. At 5000 batches a second the multiples of 256 reach back over three seconds.

const (
	flowRings = 3
	flowsKept = 64 // in each ring

	// flowsAhead is how far above the last executed batch messages are recorded. It leaves half of
	// a ring that no faulty replica can overwrite.
	flowsAhead = flowsKept / 2

	// FlowsMax is the largest number of batches in Flows.
	FlowsMax = flowRings*flowsKept + 1

	arrivalsKept = 512
	flowPatience = 10 * time.Second // log records are timed for so long after a read
)

// stepKind is a row of a flow's times.
type stepKind int

const (
	stepRequest stepKind = iota
	stepPrePrepare
	stepPrepare
	stepCommit
	stepReply
	stepRecord
	stepDurable
	stepBlame
	stepViewChange
	stepNewView
	stepKinds
)

// flowRecord is a Flow in fixed memory.
type flowRecord struct {
	seq       wire.Seq
	view      wire.View
	heard     bool  // another replica has sent a message about it
	atUs      int64 // Flow.AtUs; 0 until it is executed, or its view has begun
	request   requestID
	operation string // of request; "" unless the batch was executed, and has a named operation
	requests  int
	times     [][stepKinds]int64 // by sender, in microseconds since 1970; 0: not seen
}

type requestID struct {
	client wire.ClientID
	slot   wire.Slot
	number uint64
}

// reset empties the record for another batch or view.
func (r *flowRecord) reset(seq wire.Seq, view wire.View) {
	clear(r.times)
	*r = flowRecord{seq: seq, view: view, times: r.times}
}

// stamp notes the time of a step, unless it is a repetition.
func (r *flowRecord) stamp(kind stepKind, from wire.ReplicaID, atUs int64) {
	if int(from) < len(r.times) && r.times[from][kind] == 0 {
		r.times[from][kind] = atUs
	}
}

// recorder keeps the flows of one replica.
type recorder struct {
	self wire.ReplicaID
	name func(op []byte) string // Config.Name

	mu       sync.Mutex
	readAt   time.Time
	batches  [flowRings * flowsKept]flowRecord
	evicted  flowRecord // the newest named batch that has left its ring: housekeeping cannot displace it
	arrivals [arrivalsKept]arrival
	arrived  uint // the next index in arrivals, before the modulo
	views    viewRecorder
}

// arrival is a request that came from its client.
type arrival struct {
	request requestID
	atUs    int64
}

// begin forgets everything, and allocates the memory for n replicas.
func (f *recorder) begin(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	empty := func() flowRecord { return flowRecord{times: make([][stepKinds]int64, n)} }
	for i := range f.batches {
		f.batches[i] = empty()
	}
	f.evicted = empty()
	f.views = viewRecorder{last: empty(), announced: make([][stepKinds]announcement, n)}
}

func (f *recorder) place(seq wire.Seq) *flowRecord {
	ring := min(bits.TrailingZeros64(uint64(seq))/4, flowRings-1)
	return &f.batches[ring*flowsKept+int(seq>>(4*ring)%flowsKept)]
}

// saw records a message that this replica has received, or has sent.
func (f *recorder) saw(m wire.Message, from wire.Principal, core func() *pbft.Info) {
	if from.Role != wire.RoleReplica {
		f.sawFromClient(m)
		return
	}
	sender := wire.ReplicaID(from.ID)
	switch m := m.(type) {
	case *wire.PrePrepare:
		f.sawVote(stepPrePrepare, sender, m.View, m.Seq, m.Commits, core())
	case *wire.Prepare:
		f.sawVote(stepPrepare, sender, m.View, m.Seq, m.Commits, core())
	case *wire.Commit:
		f.sawVote(stepCommit, sender, m.View, m.Seq, nil, core())
	case *wire.Blame:
		f.sawAnnouncement(stepBlame, sender, m.View+1)
	case *wire.ViewChange:
		if m.Replica == sender { // others pass it on
			f.sawAnnouncement(stepViewChange, sender, m.View)
		}
	case *wire.NewView:
		f.sawAnnouncement(stepNewView, sender, m.View)
	}
}

func (f *recorder) sawFromClient(m wire.Message) {
	r, _ := m.(*wire.Request)
	if carry, ok := m.(*wire.Carry); ok {
		r = carry.Request()
	}
	if r == nil || r.ReadOnly() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.arrivals[f.arrived%arrivalsKept] = arrival{requestID{r.Client, r.Slot, r.Number}, time.Now().UnixMicro()}
	f.arrived++
}

// sawVote records a message about a batch, and the COMMITs that ride on it.
func (f *recorder) sawVote(kind stepKind, from wire.ReplicaID, view wire.View, seq wire.Seq, commits []wire.SlotVote, core *pbft.Info) {
	if core == nil { // the replica replays its log
		return
	}
	now := time.Now().UnixMicro()
	f.mu.Lock()
	defer f.mu.Unlock()
	own := from == f.self
	note := func(kind stepKind, seq wire.Seq) {
		credible := own || (view == core.View && seq <= core.Executed+flowsAhead)
		if credible && seq > core.Committed {
			f.admit(seq, view)
		}
		if r := f.place(seq); r.seq == seq && r.view == view {
			r.stamp(kind, from, now)
			r.heard = r.heard || !own
		}
	}
	for _, vote := range commits {
		note(stepCommit, vote.Seq)
	}
	note(kind, seq)
}

// admit gives a batch its place, unless that has a newer batch or view. f.mu must be held.
func (f *recorder) admit(seq wire.Seq, view wire.View) {
	r := f.place(seq)
	if cmp.Or(cmp.Compare(seq, r.seq), cmp.Compare(view, r.view)) <= 0 {
		return
	}
	if r.operation != "" && r.seq >= f.evicted.seq {
		f.evicted, *r = *r, f.evicted
	}
	r.reset(seq, view)
}

// executed records the execution of a batch, and names it after its first named request. A batch
// from the replica's log is left out, because it has no messages.
func (f *recorder) executed(e *pbft.Execute) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.place(e.Seq)
	if r.seq != e.Seq || !r.heard || r.atUs != 0 {
		return
	}
	r.atUs = time.Now().UnixMicro()
	r.requests = len(e.Requests)
	for _, request := range e.Requests {
		r.operation = f.name(request.Op)
		if r.operation != "" {
			r.request = requestID{request.Client, request.Slot, request.Number}
			r.stamp(stepRequest, f.self, f.firstArrival(r.request))
			return
		}
	}
}

// firstArrival returns when a request came from its client, or 0. f.mu must be held.
func (f *recorder) firstArrival(request requestID) (atUs int64) {
	for back := range min(f.arrived, arrivalsKept) {
		a := &f.arrivals[(f.arrived-1-back)%arrivalsKept]
		if a.request.slot != request.slot || a.request.client != request.client {
			continue
		}
		if a.request.number < request.number { // the slot's previous request came before every copy
			break
		}
		if a.request.number == request.number {
			atUs = a.atUs
		}
	}
	return atUs
}

// replied records the reply to the request after which a batch is named.
func (f *recorder) replied(reply *wire.Reply) {
	if reply.ReadOnly {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.place(reply.Seq)
	if r.seq == reply.Seq && r.request == (requestID{reply.Client, reply.Slot, reply.Number}) {
		r.stamp(stepReply, f.self, time.Now().UnixMicro())
	}
}

// did records a step of this replica, if the batch has a record. It is safe on any goroutine.
func (f *recorder) did(kind stepKind, seq wire.Seq) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.place(seq); r.seq == seq {
		r.stamp(kind, f.self, time.Now().UnixMicro())
	}
}

// isWatched reports whether somebody has read the flows within flowPatience.
func (f *recorder) isWatched() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.readAt.IsZero() && time.Since(f.readAt) < flowPatience
}

// copyRecords returns copies of the named batches and of the last view change.
func (f *recorder) copyRecords() (batches []flowRecord, viewChange flowRecord) {
	batches = make([]flowRecord, 0, FlowsMax)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.readAt = time.Now()
	batches = append(append(batches, f.batches[:]...), f.evicted)
	batches = slices.DeleteFunc(batches, func(r flowRecord) bool { return r.operation == "" })
	for i := range batches {
		batches[i].times = slices.Clone(batches[i].times)
	}
	viewChange = f.views.last
	viewChange.times = slices.Clone(viewChange.times)
	return batches, viewChange
}
