package replica

import (
	"log/slog"
	"testing"

	"bfsd/replica/auth"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// aheadMachine keeps replies, proposals, and what it is to load.
type aheadMachine struct {
	Machine
	replies []*wire.Reply
	loads   []func()

	proposals int
}

func (*aheadMachine) Now() int64                       { return 1e9 }
func (*aheadMachine) Record(pbft.Persist)              {}
func (*aheadMachine) Watch(pbft.Effect)                {}
func (*aheadMachine) Executed(*pbft.Execute, [][]byte) {}
func (*aheadMachine) Queried()                         {}
func (*aheadMachine) Installed(bool)                   {}
func (*aheadMachine) Release(Snapshot)                 {}

func (m *aheadMachine) Send(_ wire.Principal, msg wire.Message) {
	if r, ok := msg.(*wire.Reply); ok {
		m.replies = append(m.replies, r)
	}
}

func (m *aheadMachine) Broadcast(v auth.Verified) {
	if v.Message().Kind() == wire.KindPrePrepare {
		m.proposals++
	}
}

func (m *aheadMachine) LoadPages(load, done func()) {
	m.loads = append(m.loads, func() { load(); done() })
}

// A read whose pages are on the disk does not keep the event loop from anything else. A write does not even wait itself.
func TestTheLoopDoesNotWaitForPages(t *testing.T) {
	keys := authtest.New(t, 4, 7, 8)
	m := &aheadMachine{}
	service := &coldToy{Toy: NewToy()}
	d, err := NewDriver(DriverConfig{
		Core:    pbft.Config{F: 1, Clients: []wire.ClientID{7, 8}, Propose: service.Propose, Check: service.Check},
		Service: service, Machine: m, Verifier: keys.Verifier(authtest.Replica(0)), Unfollow: true, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	d.Begin()
	for id := range wire.ReplicaID(3) { // so that it knows that its state is as new as theirs
		from := authtest.Replica(id + 1)
		d.Receive(keys.Verified(from, from, authtest.Replica(0), &wire.Status{Replica: id + 1, Active: true}))
	}
	send := func(c wire.ClientID, number uint64, flags wire.Flags, op string) {
		r := keys.Request(c, 0, number, flags, 0, []byte(op))
		d.Receive(keys.Verified(authtest.Client(c), authtest.Client(c), authtest.Replica(0), r))
	}
	send(7, 1, wire.FlagReadOnly, "?")
	send(7, 2, wire.FlagReadOnly, "?")
	if len(m.replies) > 0 || len(m.loads) != 1 {
		t.Fatalf("%d replies and %d loads, want one load for a slot", len(m.replies), len(m.loads))
	}
	send(8, 1, 0, "a change")
	if m.proposals != 1 || len(m.loads) != 2 {
		t.Fatalf("%d proposals and %d loads, want a proposal of the change", m.proposals, len(m.loads))
	}
	m.loads[0]()
	if len(m.replies) != 1 || m.replies[0].Number != 2 || string(m.replies[0].Result) != "0" {
		t.Fatalf("%d replies, want one to the last read of the slot", len(m.replies))
	}
	m.loads[1]()
	if len(d.ahead) != 0 {
		t.Errorf("%d slots still wait", len(d.ahead))
	}
}
