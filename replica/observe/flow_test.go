package observe

import (
	"fmt"
	"slices"
	"testing"

	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// backup is the observer of replica 1 of four. The name of an operation is its text.
type backup struct {
	*Observer

	info pbft.Info
}

func newBackup() *backup {
	b := &backup{}
	names := map[string]string{"mkdir": "mkdir", "write": "write"}
	b.Observer = New(Config{Self: 1, N: 4, Core: b.core, Name: func(op []byte) string { return names[string(op)] }})
	return b
}

func (b *backup) core() *pbft.Info { return &b.info }

func (b *backup) see(from wire.ReplicaID, m wire.Message) { b.flows.saw(m, from.Principal(), b.core) }

// order takes the next batch through the normal case. It has one request.
func (b *backup) order(r *wire.Request) {
	view, seq := b.info.View, b.info.Executed+1
	r.Number++
	b.flows.saw(r, r.Client.Principal(), b.core)
	b.see(0, &wire.PrePrepare{View: view, Seq: seq})
	for id := range wire.ReplicaID(4) {
		b.see(id, &wire.Prepare{View: view, Seq: seq})
	}
	b.flows.executed(&pbft.Execute{Seq: seq, Requests: []*wire.Request{r}})
	b.info.Executed = seq
	b.flows.replied(&wire.Reply{Seq: seq, Client: r.Client, Number: r.Number})
	for id := range wire.ReplicaID(4) {
		b.see(id, &wire.Commit{View: view, Seq: seq})
	}
	b.info.Committed = seq
}

func request(op string) *wire.Request { return &wire.Request{Client: 100, Op: []byte(op)} }

// stepsOfBatch counts a request, a PRE-PREPARE, four PREPAREs, four COMMITs and a reply.
const stepsOfBatch = 11

func (b *backup) batch(seq uint64) Flow {
	batches := b.Flows().Batches
	if i := slices.IndexFunc(batches, func(f Flow) bool { return f.Seq == seq }); i >= 0 {
		return batches[i]
	}
	return Flow{}
}

// Under load all replicas keep the same batches, also older ones, although nobody has watched.
func TestFlowsAreKeptByNumber(t *testing.T) {
	b, r := newBackup(), request("write")
	for range 5000 {
		b.order(r)
	}
	for _, seq := range []uint64{5000, 4970, 4496, 256} {
		want := FlowID{Seq: seq, Requests: 1, Operation: "write", Client: 100}
		if got := b.batch(seq); got.FlowID != want || len(got.Steps) != stepsOfBatch {
			t.Errorf("batch %d: %+v", seq, got)
		}
	}
	if n := len(b.Flows().Batches); n > FlowsMax {
		t.Errorf("%d flows are kept", n)
	}
}

func TestRecordingAllocatesNothing(t *testing.T) {
	b, r := newBackup(), request("write")
	allocations := testing.AllocsPerRun(1000, func() {
		b.order(r)
		b.Recorded(b.info.Executed)
	})
	if allocations != 0 {
		t.Errorf("%v allocations for a batch", allocations)
	}
}

func BenchmarkRecordBatch(b *testing.B) {
	replica, r := newBackup(), request("write")
	for b.Loop() {
		replica.order(r)
	}
}

func TestHousekeepingDoesNotDisplaceTheLatestRequest(t *testing.T) {
	b, renewal := newBackup(), request("renewal")
	b.order(request("write"))
	b.order(request("mkdir"))
	for range 1000 {
		b.order(renewal)
	}
	got := b.Flows().Batches
	if len(got) != 1 || got[0].Operation != "mkdir" || len(got[0].Steps) != stepsOfBatch {
		t.Errorf("%+v", got)
	}
}

// A new view repeats the votes for batches that have committed.
func TestAViewChangeLeavesCommittedBatchesAlone(t *testing.T) {
	b := newBackup()
	b.order(request("mkdir"))
	b.info.View = 1
	b.see(1, &wire.Prepare{View: 1, Seq: 1})
	b.see(2, &wire.Prepare{View: 1, Seq: 1})
	if got := b.batch(1); got.View != 0 || len(got.Steps) != stepsOfBatch {
		t.Errorf("%+v", got)
	}
}

// A COMMIT that answers a STATUS would otherwise seem to arrive before it was sent.
func TestAVoteToOneReplicaCountsAsSent(t *testing.T) {
	b := newBackup()
	b.see(0, &wire.PrePrepare{Seq: 1})
	b.flows.executed(&pbft.Execute{Seq: 1, Requests: []*wire.Request{request("mkdir")}})
	b.SentToOne(&wire.Commit{Seq: 1})
	b.SentToOne(&wire.Reply{Seq: 1, Client: 100})
	steps := b.batch(1).Steps
	if len(steps) != 3 || steps[1].What != FlowCommit || steps[2].What != FlowReply {
		t.Errorf("%+v", steps)
	}
}

func TestABatchFromTheLogHasNoFlow(t *testing.T) {
	b := newBackup()
	b.see(1, &wire.Prepare{Seq: 1})
	b.flows.executed(&pbft.Execute{Seq: 1, Requests: []*wire.Request{request("mkdir")}})
	b.Traced(pbft.Trace{Event: pbft.TraceNewView, View: 3})
	if got := b.Flows(); len(got.Batches) != 0 || len(got.ViewChanges) != 0 {
		t.Errorf("a start passes for new messages: %+v", got)
	}
}

func TestAFaultyReplicaNeitherDisplacesNorBlocksFlows(t *testing.T) {
	b := newBackup()
	for seq := range uint64(3 * flowsKept) {
		b.order(request("mkdir"))
		for lie := range wire.Seq(1000) {
			b.see(3, &wire.Prepare{Seq: lie})
			b.see(3, &wire.Commit{View: 1 << 60, Seq: lie})
		}
		b.see(99, &wire.Commit{Seq: b.info.Executed})
		for _, kept := range []uint64{seq + 1, seq/flowsAhead*flowsAhead + 1} {
			if got := b.batch(kept); got.View != 0 || len(got.Steps) != stepsOfBatch {
				t.Fatalf("batch %d after %d: %+v", kept, seq+1, got)
			}
		}
	}
}

func TestTheLastViewChangeIsKept(t *testing.T) {
	b := newBackup()
	b.see(2, &wire.Blame{View: 1})
	b.see(1, &wire.ViewChange{View: 2, Replica: 1})
	b.see(2, &wire.ViewChange{View: 2, Replica: 2})
	b.see(3, &wire.ViewChange{View: 1 << 60, Replica: 3})
	b.see(3, &wire.ViewChange{View: 2, Replica: 2}) // passed on
	b.see(2, &wire.NewView{View: 2})
	b.Traced(pbft.Trace{Event: pbft.TraceNewView, View: 2})
	b.see(0, &wire.ViewChange{View: 2, Replica: 0}) // late
	b.see(2, &wire.ViewChange{View: 3, Replica: 2}) // that view has not begun

	var got []string
	for _, flow := range b.Flows().ViewChanges {
		for _, s := range flow.Steps {
			got = append(got, fmt.Sprint(s.What, " ", flow.View, " from ", s.From))
		}
	}
	want := []string{"view-change 2 from 0", "view-change 2 from 1", "blame 2 from 2", "view-change 2 from 2", "new-view 2 from 2"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLogRecordsAreTimedWhileSomebodyWatches(t *testing.T) {
	b := newBackup()
	b.order(request("mkdir"))
	if b.Recorded(1) != nil {
		t.Error("a record is timed although nobody watches")
	}
	b.Flows()
	if b.Recorded(0) != nil {
		t.Error("a record about a view belongs to a batch")
	}
	b.Recorded(1)()
	for _, what := range []string{FlowRecord, FlowDurable} {
		if steps := b.batch(1).Steps; !slices.ContainsFunc(steps, func(s FlowStep) bool { return s.What == what }) {
			t.Errorf("no step %q in %+v", what, steps)
		}
	}
}
