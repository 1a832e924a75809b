package statuspage

import (
	"cmp"
	"maps"
	"slices"

	"bfsd/replica/observe"
)

// Request is one request's path through the group, as in the paper's figure 1. Times are in microseconds after the
// first message, by the sender's or receiver's clock. Where the clocks disagree, the times are adjusted so that nothing
// arrives before it was sent.
type Request struct {
	Seq      uint64    `json:"seq"`
	View     uint64    `json:"view"`
	Primary  int       `json:"primary"`
	Client   uint32    `json:"client"`
	Requests int       `json:"requests"` // in the same batch
	AtMs     int64     `json:"at_ms"`
	Messages []Message `json:"messages"`
	Executed []Step    `json:"executed"`
}

// Message is a message between two participants. Received is -1 if its receiver has not reported it.
type Message struct {
	What     string `json:"what"`
	From     int    `json:"from"` // observe.FlowClient: the client
	To       int    `json:"to"`
	Sent     int64  `json:"sent"`
	Received int64  `json:"received"`
}

// Step is an event inside a replica.
type Step struct {
	Replica int   `json:"replica"`
	At      int64 `json:"at"`
}

// pick chooses the newest request to which 2f+1 replicas replied. It prefers those that as many have committed.
func pick(f int, answers []answer) *Request {
	replied, committed := map[uint64]int{}, map[uint64]int{}
	for i := range answers {
		for _, flow := range answers[i].report.Flows {
			steps := map[string]int{}
			for _, step := range flow.Steps {
				steps[step.What]++
			}
			if steps[observe.FlowReply] > 0 {
				replied[flow.Seq]++
			}
			if steps[observe.FlowCommit] > 2*f {
				committed[flow.Seq]++
			}
		}
	}
	maps.DeleteFunc(replied, func(_ uint64, n int) bool { return n <= 2*f })
	maps.DeleteFunc(committed, func(seq uint64, n int) bool { return n <= 2*f || replied[seq] == 0 })
	for _, batches := range []map[uint64]int{committed, replied} {
		if len(batches) > 0 {
			return assemble(slices.Max(slices.Collect(maps.Keys(batches))), answers)
		}
	}
	return nil
}

// stepsMax limits the steps used of one replica's flow.
const stepsMax = 128

// assemble matches sent messages with received ones.
func assemble(seq uint64, answers []answer) *Request {
	n := len(answers)
	r := &Request{Seq: seq}
	var flows []*observe.Flow
	steps := make([][]observe.FlowStep, n) // by replica
	for i := range answers {
		for _, f := range slices.Backward(answers[i].report.Flows) {
			if f.Seq == seq {
				flows, steps[i] = append(flows, &f), atMost(f.Steps, stepsMax)
				break
			}
		}
	}
	r.View = majority(flows, func(f *observe.Flow) uint64 { return f.View })
	r.Client = uint32(majority(flows, func(f *observe.Flow) uint64 { return uint64(f.Client) }))
	r.Requests = int(min(majority(flows, func(f *observe.Flow) uint64 { return uint64(max(f.Requests, 0)) }), 1<<20))
	r.Primary = int(r.View % uint64(n))
	sent := func(from int, what string) (int64, bool) {
		for _, s := range steps[from] {
			if s.What == what && s.From == observe.FlowSent {
				return s.AtUs, true
			}
		}
		return 0, false
	}
	for to := range steps {
		for _, s := range steps[to] {
			switch {
			case s.What == observe.FlowExecute:
				r.Executed = append(r.Executed, Step{to, s.AtUs})
			case s.What == observe.FlowReply:
				r.Messages = append(r.Messages, Message{s.What, to, observe.FlowClient, s.AtUs, s.AtUs})
			case s.What == observe.FlowRequest && s.From == observe.FlowClient:
				r.Messages = append(r.Messages, Message{s.What, s.From, to, s.AtUs, s.AtUs})
			case s.From >= 0 && s.From < n && s.From != to && slices.Contains(broadcasts, s.What) && !r.has(s.What, s.From, to):
				at, ok := sent(s.From, s.What)
				if !ok || at > s.AtUs {
					at = s.AtUs
				}
				r.Messages = append(r.Messages, Message{s.What, s.From, to, at, s.AtUs})
			}
		}
	}
	r.addLost(n, sent)
	r.fromStart()
	return r
}

var broadcasts = []string{observe.FlowPrePrepare, observe.FlowPrepare, observe.FlowCommit}

func (r *Request) has(what string, from, to int) bool {
	return slices.ContainsFunc(r.Messages, func(m Message) bool { return m.What == what && m.From == from && m.To == to })
}

// addLost adds messages that were sent to all, but reported by no receiver.
func (r *Request) addLost(n int, sent func(int, string) (int64, bool)) {
	for from := range n {
		for _, what := range broadcasts {
			at, ok := sent(from, what)
			for to := range n {
				if ok && to != from && !r.has(what, from, to) {
					r.Messages = append(r.Messages, Message{what, from, to, at, -1})
				}
			}
		}
	}
}

// fromStart makes times relative to the first.
func (r *Request) fromStart() {
	if len(r.Messages) == 0 {
		return
	}
	slices.SortStableFunc(r.Messages, func(a, b Message) int { return cmp.Compare(a.Sent, b.Sent) })
	first := r.Messages[0].Sent
	r.AtMs = plausible(first / 1000)
	for i := range r.Messages {
		m := &r.Messages[i]
		m.Sent -= first
		if m.Received >= 0 {
			m.Received -= first
		}
	}
	for i := range r.Executed {
		r.Executed[i].At = max(0, r.Executed[i].At-first)
	}
}

// majority is the most frequent value in the flows.
func majority(flows []*observe.Flow, value func(*observe.Flow) uint64) uint64 {
	votes, best := map[uint64]int{}, uint64(0)
	for _, f := range flows {
		v := value(f)
		votes[v]++
		if votes[v] > votes[best] {
			best = v
		}
	}
	return best
}
