package observe

import (
	"time"
)

// Flows is what a replica tells the live diagram. It has no names of files, users or hosts. A faulty
// replica may report anything. Times are in microseconds since 1970, by the replica's clock.
type Flows struct {
	Cluster  string `json:"cluster"`
	Epoch    uint64 `json:"epoch"`
	Replica  int    `json:"replica"`
	View     uint64 `json:"view"`
	Executed uint64 `json:"executed"`
	NowUs    int64  `json:"now_us"`

	Batches     []Flow `json:"batches"`      // recent ones that have a named operation, in no order
	ViewChanges []Flow `json:"view_changes"` // the last one, if there was any
}

// Flow has the messages that one replica sent and received for a batch (TOCS figure 1), or for a
// view change.
type Flow struct {
	FlowID

	AtUs  int64      `json:"at_us"` // when the replica executed the batch, or entered the view
	Steps []FlowStep `json:"steps"`
}

// FlowID is equal at all correct replicas. That of a view change has only a view.
type FlowID struct {
	View      uint64 `json:"view"`
	Seq       uint64 `json:"seq"`
	Requests  int    `json:"requests"`  // in the batch
	Operation string `json:"operation"` // the kind of its first named request, such as "mkdir"
	Client    uint32 `json:"client"`    // of that request
}

// FlowStep is the first message of a kind from one sender, or a log record.
type FlowStep struct {
	What string `json:"what"` // one of the constants below
	From int    `json:"from"` // the replica itself for a request, and for what it has sent
	AtUs int64  `json:"at_us"`
}

// Values of FlowStep.What. A message counts as sent when it is handed to the outbox, where it may
// wait for a sync.
const (
	FlowRequest    = "request"
	FlowPrePrepare = "pre-prepare"
	FlowPrepare    = "prepare"
	FlowCommit     = "commit"
	FlowReply      = "reply"
	FlowRecord     = "record"  // given to the store; recorded only while somebody watches
	FlowDurable    = "durable" // that record is durable, and the messages that waited for it have left
	FlowBlame      = "blame"
	FlowViewChange = "view-change"
	FlowNewView    = "new-view"
)

var stepNames = [stepKinds]string{
	stepRequest: FlowRequest, stepPrePrepare: FlowPrePrepare, stepPrepare: FlowPrepare, stepCommit: FlowCommit,
	stepReply: FlowReply, stepRecord: FlowRecord, stepDurable: FlowDurable,
	stepBlame: FlowBlame, stepViewChange: FlowViewChange, stepNewView: FlowNewView,
}

// Flows returns the recorded flows, without cluster and epoch. It is safe on any goroutine.
func (o *Observer) Flows() Flows {
	batches, viewChange := o.flows.copyRecords()
	flows := Flows{Replica: int(o.flows.self), NowUs: time.Now().UnixMicro()}
	if core := o.config.Core(); core != nil {
		flows.View = uint64(core.View)
		flows.Executed = uint64(core.Executed)
	}
	for i := range batches {
		flows.Batches = append(flows.Batches, batches[i].flow())
	}
	if viewChange.atUs != 0 {
		flows.ViewChanges = []Flow{viewChange.flow()}
	}
	return flows
}

func (r *flowRecord) flow() Flow {
	flow := Flow{AtUs: r.atUs, FlowID: FlowID{
		View: uint64(r.view), Seq: uint64(r.seq), Requests: r.requests, Operation: r.operation, Client: uint32(r.request.client),
	}}
	for from := range r.times {
		for kind, atUs := range r.times[from] {
			if atUs != 0 {
				flow.Steps = append(flow.Steps, FlowStep{What: stepNames[kind], From: from, AtUs: atUs})
			}
		}
	}
	return flow
}
