package observe

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"bfsd/replica/auth"
	"bfsd/replica/pbft"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// Config configures an Observer.
type Config struct {
	Self     wire.ReplicaID
	N        int
	InFlight wire.Seq          // so many batches are no lag
	Core     func() *pbft.Info // the core's summary after the loop's last turn; safe on any goroutine
	Loading  *Loading

	Name func(op []byte) string // the kind of an operation; "" keeps it out of the flows
}

// Observer records the work of one replica. The replica's event loop calls its methods, unless they say that they are safe
// on any goroutine.
type Observer struct {
	config Config

	metrics   *metrics
	progress  progress
	proposals proposals
	chronicle chronicle
	flows     recorder
	load      load
}

// New makes an observer of a replica.
func New(c Config) *Observer {
	o := &Observer{config: c, metrics: newMetrics(), progress: progress{slack: c.InFlight}}
	o.flows = recorder{self: c.Self, name: c.Name}
	o.flows.begin(c.N)
	return o
}

// Received records a verified message.
func (o *Observer) Received(m auth.Verified) {
	o.metrics.received[m.Message().Kind()].Add(1)
	o.progress.traffic.received += uint64(len(m.Raw()))
	o.flows.saw(m.Message(), m.From(), o.config.Core)
	o.proposed(m)
}

// Sent records a message to all other replicas.
func (o *Observer) Sent(m auth.Verified) {
	o.flows.saw(m.Message(), o.config.Self.Principal(), o.config.Core)
	o.proposed(m)
}

// SentToOne records a reply, or a message to one replica, which may precede its broadcast.
func (o *Observer) SentToOne(m wire.Message) {
	if r, replies := m.(*wire.Reply); replies {
		o.flows.replied(r)
		return
	}
	o.flows.saw(m, o.config.Self.Principal(), o.config.Core)
}

// Executed records the execution of a batch.
func (o *Observer) Executed(e *pbft.Execute) {
	o.flows.executed(e)
	o.metrics.executed.Add(float64(len(e.Requests)))
	o.load.executed += uint64(len(e.Requests))
	for _, r := range e.Requests {
		o.progress.traffic.written += uint64(len(r.Op))
	}
}

// Recorded records that the store got a log record about a batch; 0: about none. The caller calls durable, on any goroutine, when
// the messages that waited for the record have left; nil: nobody wants to know.
func (o *Observer) Recorded(seq wire.Seq) (durable func()) {
	if seq == 0 || !o.flows.isWatched() {
		return nil
	}
	o.flows.did(stepRecord, seq)
	return func() { o.flows.did(stepDurable, seq) }
}

// Queried records a read-only operation that was answered without ordering.
func (o *Observer) Queried() {
	o.metrics.queried.Inc()
	o.load.queried++
}

// Traced records an event of the protocol.
func (o *Observer) Traced(e pbft.Trace) {
	o.metrics.eventCounts[e.Event].Inc()
	o.chronicle.note(e, time.Now())
	switch e.Event {
	case pbft.TraceAdopted:
		o.progress.adopted.Add(1)
		o.decided(e.Seq)
	case pbft.TraceCommitted:
		o.decided(e.Seq)
	case pbft.TraceViewChange:
		o.metrics.viewChanges.WithLabelValues(e.Reason.String()).Inc()
	case pbft.TraceNewView:
		o.flows.entered(e.View)
	case pbft.TraceCorrupt:
		o.metrics.corruptions.Inc()
	default:
	}
	if slices.Contains(accusing, e.Event) {
		o.suspect(uint32(e.Replica), label(e.Event.String()), e.Seq)
	}
}

// NeverVoted records that the doubt which has just ended was unfounded: the others have confirmed
// that this replica is new. Until then a new store looks like a wiped one.
func (o *Observer) NeverVoted() {
	o.chronicle.retract(pbft.TraceRejoined)
	o.chronicle.retract(pbft.TraceDoubt)
}

// Refused records a message that package auth refused. It is safe on any goroutine.
func (o *Observer) Refused(from wire.Principal, err error) {
	o.RefusedPassedOn(from, err)
	// A forbidden request is not held against the sender: it may have passed on one that it could not check.
	if from.Role == wire.RoleReplica && !errors.Is(err, auth.ErrForbidden) {
		o.suspect(from.ID, suspectRefused, 0)
	}
}

// RefusedPassedOn records a refused message for which its sender cannot be blamed.
func (o *Observer) RefusedPassedOn(from wire.Principal, err error) {
	reason := refusedMalformed
	if errors.Is(err, auth.ErrForbidden) {
		reason = refusedForbidden
	} else if errors.Is(err, auth.ErrUnverified) {
		reason = refusedUnverified
	}
	o.metrics.refused.WithLabelValues(from.String(), reason).Inc()
}

// RefusedKey records a request that was made with a replaced key.
func (o *Observer) RefusedKey(c wire.ClientID) {
	o.metrics.refused.WithLabelValues(c.Principal().String(), refusedKey).Inc()
}

// suspect records that a replica misbehaved.
func (o *Observer) suspect(replica uint32, what string, seq wire.Seq) {
	o.metrics.suspicions.WithLabelValues(strconv.FormatUint(uint64(replica), 10), what).Inc()
	o.chronicle.suspect(replica, what, uint64(seq), time.Now())
}

// StoreFault records a fault of the disk. It is safe on any goroutine, like the two that follow.
func (o *Observer) StoreFault(fault string) {
	o.metrics.storeFaults.WithLabelValues(label(fault)).Inc()
}

// Synced records how long it took to make log records durable.
func (o *Observer) Synced(took time.Duration) { o.metrics.syncs.Observe(took.Seconds()) }

// Stored records how long it took to make a checkpoint durable.
func (o *Observer) Stored(took time.Duration) { o.metrics.checkpoints.Observe(took.Seconds()) }

// Replayed records the core's position after it has replayed its log.
func (o *Observer) Replayed(core pbft.Info) {
	o.progress.mu.Lock()
	defer o.progress.mu.Unlock()
	o.progress.totals.Replayed = uint64(core.Executed - min(core.Executed, core.Stable.Seq))
}

// Fetching and Fetched record the beginning and the end of a state transfer. They are safe on any goroutine.
func (o *Observer) Fetching(d *transfer.Progress, seq wire.Seq) {
	o.progress.mu.Lock()
	defer o.progress.mu.Unlock()
	o.progress.download, o.progress.fetches = d, seq
}

// Fetched is called with whole set if the transfer was successful.
func (o *Observer) Fetched(d *transfer.Progress, whole bool) {
	o.progress.mu.Lock()
	defer o.progress.mu.Unlock()
	if o.progress.download == d {
		o.progress.download = nil
	}
	o.progress.totals.TransferredBytes += d.Bytes.Load()
	if whole {
		o.progress.totals.Transfers++
	}
}

// Tick takes samples now and then. connected reports whether there is a link to a replica.
func (o *Observer) Tick(now time.Time, core *pbft.Core, connected func(wire.Principal) bool) {
	o.progress.observe(now, core)
	if !o.load.observe(now, uint64(o.config.Core().View)) {
		return
	}
	for _, p := range o.peers() {
		o.chronicle.linked(p.ID, connected(p), now)
	}
}

// peers lists the other replicas.
func (o *Observer) peers() []wire.Principal {
	var list []wire.Principal
	for i := range o.config.N {
		if wire.ReplicaID(i) != o.config.Self {
			list = append(list, wire.ReplicaID(i).Principal())
		}
	}
	return list
}

// Look updates the replica's position for a report that follows.
func (o *Observer) Look(core *pbft.Core) {
	o.progress.mu.Lock()
	defer o.progress.mu.Unlock()
	o.progress.executed, o.progress.ahead = core.Info().Committed, core.Ahead()
}

// Rejoin reports how the replica starts or catches up. It is safe on any goroutine, like the two that follow.
func (o *Observer) Rejoin() Rejoin {
	r := o.progress.report(time.Now())
	o.config.Loading.report(&r, time.Now())
	return r
}

// Suspicions lists the misbehaviour seen from other replicas.
func (o *Observer) Suspicions() []Suspicion {
	_, suspicions := o.chronicle.read()
	return suspicions
}

// ViewReason returns why the replica asked for a view; "" if that is not among its latest events.
func (o *Observer) ViewReason(view uint64) string {
	occurrences, _ := o.chronicle.read()
	for _, e := range slices.Backward(occurrences) {
		if e.View == view && e.Event == pbft.TraceViewChange.String() {
			return e.Reason
		}
	}
	return ""
}

// Report completes a status to a full report.
func (o *Observer) Report(s Status) Report {
	r := Report{Status: s, Load: o.load.read()}
	r.Occurrences, _ = o.chronicle.read()
	return r
}
