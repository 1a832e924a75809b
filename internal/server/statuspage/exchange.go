package statuspage

import (
	"cmp"
	"slices"

	"bfsd/replica/observe"
)

// Exchange has the messages of a request, as in the paper's figure 1, or those of a view change.
// Times are in microseconds after AtMs, and may be negative. Nothing arrives before it was sent.
type Exchange struct {
	observe.FlowID

	Primary  int       `json:"primary"` // of the flow's view
	AtMs     int64     `json:"at_ms"`   // the median time of Done
	Messages []Message `json:"messages"`
	Done     []Step    `json:"done"` // executions of the batch, or entries into the view

	completeness int // of the sighting
}

// Message is a message between two participants. A client reports nothing, so both times of its
// messages are the replica's.
type Message struct {
	What     string `json:"what"`
	From     int    `json:"from"` // a replica, or clientLane
	To       int    `json:"to"`
	Sent     int64  `json:"sent"`
	Received int64  `json:"received"`
	Lost     bool   `json:"lost"` // its receiver has not reported it; Received equals Sent
}

// clientLane stands for the client in a Message.
const clientLane = -1

// Step is an event inside a replica.
type Step struct {
	Replica int   `json:"replica"`
	At      int64 `json:"at"`
}

// broadcasts are the kinds of message that a replica sends to all others.
var broadcasts = []string{
	observe.FlowPrePrepare, observe.FlowPrepare, observe.FlowCommit,
	observe.FlowBlame, observe.FlowViewChange, observe.FlowNewView,
}

// exchange matches sent messages with received ones.
func (s *sighting) exchange(f int) *Exchange {
	median := s.medianTime()
	t := timeline{sighting: s, offsets: make([]int64, len(s.lanes))}
	for id, l := range s.lanes {
		if l != nil {
			t.offsets[id] = l.atUs - median
		}
	}
	t.alignClocks(f)

	e := &Exchange{FlowID: s.id, Primary: s.primary(), AtMs: median / 1000, completeness: s.completeness}
	for id, l := range s.lanes {
		if l != nil {
			e.Done = append(e.Done, Step{Replica: id, At: t.offsets[id]})
		}
		if at, ok := t.at(id, observe.FlowRequest, id); ok {
			e.Messages = append(e.Messages, Message{What: observe.FlowRequest, From: clientLane, To: id, Sent: at, Received: at})
		}
		if at, ok := t.at(id, observe.FlowReply, id); ok {
			e.Messages = append(e.Messages, Message{What: observe.FlowReply, From: id, To: clientLane, Sent: at, Received: at})
		}
		for _, what := range broadcasts {
			e.Messages = append(e.Messages, t.broadcast(what, id, f)...)
		}
	}
	slices.SortStableFunc(e.Messages, func(a, b Message) int { return cmp.Compare(a.Sent, b.Sent) })
	return e
}

// medianTime is the median of the lanes' times.
func (s *sighting) medianTime() int64 {
	var times []int64
	for _, l := range s.lanes {
		if l != nil {
			times = append(times, l.atUs)
		}
	}
	slices.Sort(times)
	return times[len(times)/2]
}

// timeline puts the lanes of a sighting on one clock.
type timeline struct {
	*sighting

	offsets []int64 // by replica: its lane's atUs on the common clock
}

// at returns when a replica sent or received a message.
func (t *timeline) at(id int, what string, from int) (us int64, ok bool) {
	if t.lanes[id] == nil {
		return 0, false
	}
	us, ok = t.lanes[id].steps[stepKey{what, from}]
	return t.offsets[id] + us, ok
}

// alignClocks moves each lane whose clock contradicts those of more than f others, so that it is
// done at the median time. Faulty replicas alone cannot move a correct one.
func (t *timeline) alignClocks(f int) {
	aligned := slices.Clone(t.offsets)
	for id, offset := range t.offsets {
		contradictions := 0
		for other := range t.lanes {
			if t.arrivesEarly(id, other) || t.arrivesEarly(other, id) {
				contradictions++
			}
		}
		if contradictions > f || max(offset, -offset) > spanMax {
			aligned[id] = 0
		}
	}
	t.offsets = aligned
}

// arrivesEarly reports whether a message between two replicas seems to arrive before it was sent.
func (t *timeline) arrivesEarly(from, to int) bool {
	return slices.ContainsFunc(broadcasts, func(what string) bool {
		sent, isSent := t.at(from, what, from)
		received, isReceived := t.at(to, what, from)
		return isSent && isReceived && received < sent
	})
}

// broadcast returns a replica's messages of a kind. If it reports none, they are shown only if more
// than f others have received them, and begin at the first arrival.
func (t *timeline) broadcast(what string, from, f int) (messages []Message) {
	sent, isSent := t.at(from, what, from)
	var arrivals []int64
	for to := range t.lanes {
		if at, ok := t.at(to, what, from); ok {
			arrivals = append(arrivals, at)
		}
	}
	if !isSent && len(arrivals) <= f {
		return nil
	}
	if !isSent {
		sent = slices.Min(arrivals)
	}
	for to := range t.lanes {
		if to == from {
			continue
		}
		m := Message{What: what, From: from, To: to, Sent: sent, Received: sent, Lost: true}
		if received, ok := t.at(to, what, from); ok {
			m.Received = max(sent, received)
			m.Lost = false
		}
		messages = append(messages, m)
	}
	return messages
}
