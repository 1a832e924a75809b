package pbft

import "bfsd/replica/wire"

// A view change cannot cure what all replicas suffer alike, such as a stalled storage system or an overloaded host. A replica cannot
// see the primary's machine, but it can see its own. So time in which it was itself held up does not count against the primary.

const (
	// tickMost is how much of the time between two Ticks counts, in nanoseconds. In the rest this replica had no processor.
	tickMost = int64(10e6)
	// stoppedShare is the pause between two Ticks that also ends the measuring of the primary's speed, as a share of the
	// view-change timeout. An idle replica ticks rarely.
	stoppedShare = 4
	// stalledMost is how long a slow disk may excuse the primary for one request, in timeouts. A faulty primary can keep the disks busy.
	stalledMost = 32
	// strainMost bounds timerState.strain, in timeouts. It fades by 1/strainFades of the time that passes.
	strainMost  = 2
	strainFades = 4
)

// wait identifies a time without progress.
type wait struct {
	view      wire.View
	committed wire.Seq
	since     int64 // of the first waiting request; -1: there is none
}

// excuse stops the timers while this replica is not running, and so reads no messages, while it fetches a state, and while its disk
// takes longer than a batch may, or holds up execution.
func (c *Core) excuse(unsynced int64) {
	t, timeout := &c.timer, c.cfg.ViewChangeTimeout
	gap := c.now - t.ticked
	t.ticked, t.strain = c.now, max(0, t.strain-gap/strainFades)
	onDisk := unsynced > timeout/slackShare || c.awaitsService()
	stalled := onDisk && (len(t.waiting) == 0 || c.now-t.waiting[0].since < stalledMost*timeout)
	counted := tickMost
	if stalled {
		counted = 0
	}
	if gap > timeout/stoppedShare || c.active && c.fetch.active {
		c.pace.since, counted = c.now, 0
	}
	if gap -= counted; gap <= 0 {
		return
	}
	for i, cs := range t.waiting {
		lost := max(0, min(gap, c.now-cs.since-counted))
		if cs.excused += lost; i == 0 {
			t.strain = min(t.strain+2*lost, strainMost*timeout)
		}
	}
	for _, since := range []*int64{&t.stalledSince, &t.since, &t.turn} {
		*since = min(c.now, *since+gap)
	}
	if t.deadline != 0 {
		t.deadline = c.turnEnds()
	}
}

// grace is the time that a primary gets beyond the timeout. A batch also waits twice for other replicas, whose machines hold them up at
// other moments than this one, but probably as long. A primary that has said nothing since the first request began to wait gets none.
func (c *Core) grace() int64 {
	if lead := c.primary(c.view); len(c.timer.waiting) > 0 && lead != c.me && c.status.contact[lead] < c.timer.waiting[0].since {
		return 0
	}
	return c.timer.strain
}

// heldUp is how long this replica has been held up while a slot's request waited. After a pause, messages may come before the next Tick.
func (c *Core) heldUp(cs *clientSlot) int64 {
	return cs.excused + max(0, c.now-max(c.timer.ticked, cs.since)-tickMost)
}

// probeDisk writes a record without meaning when the primary is late. A backup that gets no proposal has nothing else to write,
// and would not notice that the disks stall. Once is enough: otherwise disks that are always slow would excuse a mute primary.
func (c *Core) probeDisk(unsynced int64, out *Effects) {
	t, now := &c.timer, wait{view: c.view, committed: c.exec.committed, since: -1}
	if len(t.waiting) > 0 {
		now.since = t.waiting[0].since
	}
	late := c.now - min(c.slack(), t.timeout/2)
	requested := t.deadline != 0 && t.since <= late
	proposed := c.active && c.exec.committed < c.order.newest && t.stalledAt == c.exec.committed && t.stalledSince <= late
	if unsynced == 0 && (requested || proposed) && t.probed != now {
		t.probed = now
		c.persist(c.window.high(), func() []byte { return executedRecord(0) }, out)
	}
}
