package observe

import (
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// Flow records the messages of one batch (TOCS figure 1) that one replica sent and received. Client, Slot and Number
// are those of the batch's first request.
type Flow struct {
	Seq      uint64     `json:"seq"`
	View     uint64     `json:"view"`
	Client   uint32     `json:"client"`
	Slot     uint32     `json:"slot"`
	Number   uint64     `json:"number"`
	Requests int        `json:"requests"` // in the batch; 0: not known yet
	Steps    []FlowStep `json:"steps"`
}

// FlowStep is a message sent or received, the batch's execution, or a log record about it.
type FlowStep struct {
	What string `json:"what"` // one of the constants below
	From int    `json:"from"` // a replica, FlowClient or FlowSent
	AtUs int64  `json:"at_us"`
}

// Values of FlowStep.From that are not replicas.
const (
	FlowClient = -1
	FlowSent   = -2 // this replica, to all others
)

// Values of FlowStep.What.
const (
	FlowRequest    = "request"
	FlowPrePrepare = "pre-prepare"
	FlowPrepare    = "prepare"
	FlowCommit     = "commit"
	FlowExecute    = "execute"
	FlowReply      = "reply"   // handed to the outbox: with a store, it leaves with the next FlowDurable
	FlowRecord     = "record"  // given to the store
	FlowDurable    = "durable" // the record is durable, and the messages that waited for it have left
)

// flows records recent batches while somebody watches; otherwise it costs the event loop one atomic read per message.
//
// The status page combines the flows of all replicas, so all must keep the same batches, under any load. Batches are
// therefore chosen by number, in three classes: multiples of 256, other multiples of 16, and the rest. The last
// flowsKept of each class are kept. At 5000 batches a second the multiples of 256 reach back over a second.
type flows struct {
	watched atomic.Bool

	mu       sync.Mutex
	until    time.Time
	kept     [flowClasses * flowsKept]Flow
	arrivals [256]arrival // ring of requests that are not in a batch yet
	next     int
}

type arrival struct {
	client wire.ClientID
	slot   wire.Slot
	number uint64
	at     time.Time
}

const (
	flowClasses  = 3
	flowsKept    = 32
	flowStepsMax = 128
	flowPatience = 10 * time.Second // recording stops this long after the last look
)

// watch returns the recorded flows and keeps the recording on for flowPatience.
func (f *flows) watch(now time.Time) []Flow {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.until = now.Add(flowPatience)
	f.watched.Store(true)
	var all []Flow
	for _, flow := range &f.kept {
		if flow.Seq != 0 {
			flow.Steps = slices.Clone(flow.Steps)
			all = append(all, flow)
		}
	}
	slices.SortFunc(all, func(a, b Flow) int { return int(int64(b.Seq) - int64(a.Seq)) })
	return all
}

// rest stops the recording when nobody has watched for flowPatience.
func (f *flows) rest(now time.Time) {
	if !f.watched.Load() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.After(f.until) {
		f.watched.Store(false)
		clear(f.kept[:])
		f.arrivals = [256]arrival{}
	}
}

func (f *flows) place(seq wire.Seq) *Flow {
	class := min(bits.TrailingZeros64(uint64(seq))/4, flowClasses-1)
	return &f.kept[class*flowsKept+int(seq>>(4*class)%flowsKept)]
}

// at returns the entry for a batch; nil if a newer batch occupies it. The mutex is held.
func (f *flows) at(seq wire.Seq, view wire.View) *Flow {
	k := f.place(seq)
	if k.Seq > uint64(seq) {
		return nil
	}
	if k.Seq != uint64(seq) || k.View < uint64(view) {
		*k = Flow{Seq: uint64(seq), View: uint64(view)}
	}
	return k
}

// saw records a message received (from a replica or FlowClient) or sent to all (FlowSent). Sequence numbers outside the
// window are ignored, so a faulty replica cannot displace real batches.
func (f *flows) saw(m wire.Message, from int, info *pbft.Info) {
	now := time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	step := func(seq wire.Seq, view wire.View, what string) *Flow {
		if seq <= info.Low || seq > info.High {
			return nil
		}
		k := f.at(seq, view)
		if k != nil && len(k.Steps) < flowStepsMax {
			k.Steps = append(k.Steps, FlowStep{What: what, From: from, AtUs: now.UnixMicro()})
		}
		return k
	}
	commits := func(view wire.View, votes []wire.SlotVote) {
		for _, v := range votes {
			step(v.Seq, view, FlowCommit)
		}
	}
	switch m := m.(type) {
	case *wire.Request:
		if from == FlowClient && !m.ReadOnly() {
			f.arrivals[f.next%len(f.arrivals)] = arrival{m.Client, m.Slot, m.Number, now}
			f.next++
		}
	case *wire.PrePrepare:
		commits(m.View, m.Commits)
		if k := step(m.Seq, m.View, FlowPrePrepare); k != nil {
			k.Requests = len(m.Requests())
			if k.Requests > 0 {
				f.identify(k, m.Requests()[0])
			}
		}
	case *wire.Prepare:
		commits(m.View, m.Commits)
		step(m.Seq, m.View, FlowPrepare)
	case *wire.Commit:
		step(m.Seq, m.View, FlowCommit)
	}
}

// identify fills in the flow's request and when that arrived.
func (f *flows) identify(k *Flow, r *wire.Request) {
	if r == nil || k.Number != 0 {
		return
	}
	k.Client, k.Slot, k.Number = uint32(r.Client), uint32(r.Slot), r.Number
	for i := range f.arrivals {
		if a := &f.arrivals[i]; a.client == r.Client && a.slot == r.Slot && a.number == r.Number && !a.at.IsZero() {
			k.Steps = append(k.Steps, FlowStep{What: FlowRequest, From: FlowClient, AtUs: a.at.UnixMicro()})
		}
	}
}

// did records a step of this replica, if the batch has an entry. first is the batch's first request,
// or nil.
func (f *flows) did(seq wire.Seq, what string, first *wire.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if k := f.place(seq); k.Seq == uint64(seq) && len(k.Steps) < flowStepsMax {
		f.identify(k, first)
		k.Steps = append(k.Steps, FlowStep{What: what, From: FlowSent, AtUs: time.Now().UnixMicro()})
	}
}

// replied records a reply to a request that a flow shows.
func (f *flows) replied(r *wire.Reply) {
	if r.ReadOnly {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.kept {
		k := &f.kept[i]
		if k.Number == r.Number && k.Client == uint32(r.Client) && k.Slot == uint32(r.Slot) && len(k.Steps) < flowStepsMax {
			k.Steps = append(k.Steps, FlowStep{What: FlowReply, From: FlowSent, AtUs: time.Now().UnixMicro()})
			return
		}
	}
}
