package pacemaker

import "bfsd/replica/wire"

// A view change cannot cure what all replicas suffer alike, such as a stalled storage system or an
// overloaded host. A replica cannot see the primary's machine, but it can see its own. So time in
// which it was itself held up does not count against the primary.
const (
	// tickMost is how much of the time between two ticks counts. In the rest this replica had no
	// processor.
	tickMost = int64(10e6)
	// StalledMost is how long a slow disk may excuse the primary for one request, in timeouts. A
	// faulty primary can keep the disks busy.
	StalledMost = 32
	// strainMost bounds ownDelays.strain, in timeouts. It fades by 1/strainFades of the passing time.
	strainMost  = 2
	strainFades = 4
	// aloneShare is about how long a client waits for the primary alone, as a share of the timeout.
	aloneShare = 5
)

// ownDelays is what a replica knows of its own machine.
type ownDelays struct {
	ticked int64
	strain int64 // twice the time for which it was held up lately while a request waited
	probed standstill
}

// standstill identifies a time without progress.
type standstill struct {
	view      wire.View
	committed wire.Seq
	since     int64 // of the first waiting request; -1: there is none
}

// Tick reports that time has passed, and comes before the Check methods. unsynced is how long a
// record has waited for the disk. loading: execution waits for the disk. frame is a round trip
// behind a large frame that is arriving, if any: proposals and votes queue behind a few of these.
func (p *Pacemaker) Tick(unsynced int64, loading bool, frame int64) Advice {
	at := p.core.Progress()
	p.excuse(at, unsynced > p.cfg.Timeout/slackShare || loading)
	p.delays.strain = max(p.delays.strain, min(3*frame, strainMost*p.cfg.Timeout))
	return Advice{Probe: unsynced == 0 && p.needsProbe(at)}
}

// excuse stops the timers while this replica is not running, and so reads no messages, while it
// fetches a state, and while it waits for its disk.
func (p *Pacemaker) excuse(at Progress, onDisk bool) {
	t, d := &p.timer, &p.delays
	gap := at.Now - d.ticked
	d.ticked, d.strain = at.Now, max(0, d.strain-gap/strainFades)
	counted := tickMost
	if onDisk && (len(p.waiting) == 0 || at.Now-p.waiting[0].since < StalledMost*p.cfg.Timeout) {
		counted = 0
	}
	if at.Active && at.Fetching {
		p.pace.since, counted = at.Now, 0
	}
	if gap -= counted; gap <= 0 {
		return
	}
	for i, w := range p.waiting {
		lost := max(0, min(gap, at.Now-w.since-counted))
		if w.excused += lost; i == 0 {
			d.strain = min(d.strain+2*lost, strainMost*p.cfg.Timeout)
		}
	}
	for _, since := range []*int64{&t.stalledSince, &t.since, &t.turn} {
		*since = min(at.Now, *since+gap)
	}
	if t.deadline != 0 {
		t.deadline = p.turnEnds()
	}
}

// grace is the time that a primary gets beyond the timeout. A batch also waits twice for other
// replicas, whose machines hold them up at other moments than this one, but probably as long. A
// primary that has said nothing since the first request began to wait gets none. Its silence
// before that counts, too, because the client has waited for it alone at first.
func (p *Pacemaker) grace() int64 {
	lead := p.core.Progress().Primary
	if len(p.waiting) > 0 && lead != p.cfg.ID && p.core.Peer(lead).Heard < p.waiting[0].since {
		silence := p.waiting[0].since - max(p.core.Peer(lead).Heard, p.timer.turn)
		return -min(max(0, silence), p.cfg.Timeout/aloneShare)
	}
	return p.delays.strain
}

// heldUp is how long this replica has been held up during a wait. After a pause, messages may come
// before the next tick.
func (p *Pacemaker) heldUp(w *Wait) int64 {
	return w.excused + max(0, p.now()-max(p.delays.ticked, w.since)-tickMost)
}

// needsProbe reports whether the primary has just become late. A backup that gets no proposal has
// nothing to write, and would not notice that the disks stall. One probe is enough: otherwise disks
// that are always slow would excuse a mute primary.
func (p *Pacemaker) needsProbe(at Progress) bool {
	t, current := &p.timer, standstill{view: at.View, committed: at.Committed, since: -1}
	if len(p.waiting) > 0 {
		current.since = p.waiting[0].since
	}
	late := func(since int64) bool { return at.Now-since >= min(p.slack(), t.timeout/2) }
	batchOpen := at.Active && at.Committed < at.Proposed && t.stalledAt == at.Committed
	batchLate := batchOpen && late(t.stalledSince)
	requestLate := t.deadline != 0 && late(t.since)
	if !requestLate && !batchLate || p.delays.probed == current {
		return false
	}
	p.delays.probed = current
	return true
}
