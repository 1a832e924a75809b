package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/internal/cluster/verdict"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

// inEpoch returns a healthy cluster with an operator.
func inEpoch(t *testing.T, number uint64) *patient {
	t.Helper()
	p := newPatient(t)
	p.x.cluster.Epoch.Number = number
	p.x.cluster.Clients = append(p.x.cluster.Clients, config.Client{ID: 200, Operator: true})
	for i := range p.statuses {
		p.statuses[i].Epoch = &observe.EpochStatus{Number: number}
	}
	return p
}

// status returns the report, and checks that its text has the wanted parts.
func (p *patient) status(want ...string) Report {
	p.t.Helper()
	report := survey(p.t.Context(), p.x.cluster, time.Minute, time.Now)
	var text strings.Builder
	p.must(report.Print(&text, p.x.cluster, p.x.Config))
	for _, part := range want {
		if !strings.Contains(text.String(), part) {
			p.t.Errorf("the status lacks %q:\n%s", part, &text)
		}
	}
	return report
}

func TestReplicasOutsideTheEpochCountForNoQuorum(t *testing.T) {
	for want, said := range map[string]*observe.EpochStatus{
		"is still in epoch 1": {Number: 1},
		"is still in epoch 0": nil,
		"claims epoch 9":      {Number: 9},
		"is retired":          {Number: 2, Retired: true},
		"is a newcomer":       {Number: 2, Joining: &observe.Joining{}},
	} {
		p := inEpoch(t, 2)
		p.statuses[3].Epoch = said
		report := p.status("3 of 4 replicas up", ", epoch 2\n", "replica 3: it "+want)
		if missing := report.Unready([]uint32{0, 1, 2, 3}, 0); len(missing) != 1 || !strings.Contains(missing[0], want) {
			t.Errorf("wait says %q, want %q", missing, want)
		}
		if s := p.statuses[3]; (s.Joins() || s.Retired()) && verdict.Ready(s, 1) == nil {
			t.Errorf("a process that %s is ready", want)
		}
	}
}

func TestAMachineThatCouldNotFollowBlamesNoReplica(t *testing.T) {
	p := inEpoch(t, 0)
	p.statuses[0].Epoch.Number, p.statuses[1].Epoch.Number = 1, 1
	p.peers[2].Close() // it has been replaced
	p.x.group(t.Context())
	if len(p.x.findings) != 1 || !p.found(Wrong, "this machine", "could not follow") {
		t.Errorf("doctor finds %v", p.x.findings)
	}
}

func TestAChangeIsShownIfFPlusOneReplicasReportIt(t *testing.T) {
	p, newcomers := inEpoch(t, 0), inEpoch(t, 0)
	newcomers.statuses[0].Epoch.Joining = &observe.Joining{Admitted: true, Bytes: 3 << 20}
	plan := make([]observe.Planned, 7)
	plan[4] = observe.Planned{Peer: "e:1", Status: newcomers.x.cluster.Replicas[0].Status, New: true}
	plan[5] = observe.Planned{Peer: "f:1", New: true}
	lie := slices.Clone(plan)
	lie[4].Offered = true
	p.statuses[0].Epoch = &observe.EpochStatus{Plan: &observe.Plan{Replicas: lie}, Ending: true}
	if c := p.status().Change; c != nil {
		t.Errorf("one replica has invented %+v", c)
	}

	p.statuses[1].Epoch = &observe.EpochStatus{Plan: &observe.Plan{Replicas: plan}, NoOffer: "no space"}
	for i := range p.statuses {
		p.statuses[i].Gateways = []observe.Gateway{{ID: 100}, {ID: 101, Refuses: "unknown operator"}}
	}
	report := p.status("epoch 1 with 7 replicas is planned", "4 at e:1 has fetched 3.0 MiB", "5 at f:1 does not answer", " joins ",
		"says: 'no space'", "cannot follow the change: unknown operator")
	if ids, err := report.selected([]uint32{0, 6}); err != nil || len(report.Unready(ids, 0)) != 1 {
		t.Errorf("wait does not wait for the planned replica alone: %v", err)
	}

	p.statuses[1].Epoch.Ending = true
	if len(p.status("about to begin").Unready([]uint32{0}, 0)) == 0 {
		t.Error("wait allows a restart during the handover")
	}
}

func TestWhatAChangeLeftBehindIsNamed(t *testing.T) {
	p := inEpoch(t, 1)
	p.statuses[2].Epoch.OldKeys = []string{"/etc/bfsd-key/key"}
	for i := range p.statuses {
		p.statuses[i].Gateways = []observe.Gateway{}
	}
	p.status("could not erase old keys: /etc/bfsd-key/key", "not connected in epoch 1: g;")
}

func TestARevokedGatewayIsNotCalledAbsent(t *testing.T) {
	p := inEpoch(t, 1)
	for i := range p.statuses {
		p.statuses[i].Gateways = []observe.Gateway{}
	}
	removed := &observe.ClientStatus{Removed: []uint32{100}}
	p.statuses[0].Clients = removed
	p.status("not connected in epoch 1: g;") // one replica may lie

	p.statuses[1].Clients = removed
	if lines := p.status("gateways revoked: g;").absentGateways(p.x.cluster); len(lines) != 1 {
		t.Errorf("it also gives advice for the revoked gateway: %q", lines)
	}
}

func TestMemberReplaceIsAdvisedOnlyWhereItWorks(t *testing.T) {
	p := inEpoch(t, 0)
	advises := func(id uint32, want string) {
		t.Helper()
		if got := p.status().howToReplace(p.x.cluster, id); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	p.pages[2].Close()
	advises(2, "bfsd member replace 2")
	advises(1, "bfsd init --replace 1")
}

func TestANewcomerMayHaveAnyNumber(t *testing.T) {
	p := newPatient(t)
	key := auth.GenerateKey()
	joiner := wire.Principal{Role: wire.RoleClient, ID: uint32(epoch.Joiner(key.Public()).ID)}
	p.x.Dir = t.TempDir()
	p.must(auth.WriteKeyFile(p.x.Dir+"/key", auth.Identity{Cluster: p.x.cluster.ID, Principal: joiner, Key: key}, nil))
	for _, id := range []wire.ReplicaID{2, 6} {
		p.x.findings = nil
		p.must(p.x.replica(t.Context(), id))
		if !p.found(Fine, "key", "is the key of a newcomer") || p.found(Wrong, "ports", "") {
			t.Errorf("as replica %d: %v", id, p.x.findings)
		}
	}
}

func TestANewcomerIsReadyOnlyWithARecentState(t *testing.T) {
	for _, recent := range []bool{false, true} {
		n := Newcomer{Planned: observe.Planned{Offered: true}, Joining: &observe.Joining{Admitted: true, Recent: recent}}
		if got := n.Progress(); (got == "is ready") != recent {
			t.Errorf("recent: %t, and it %s", recent, got)
		}
	}
}

func TestOnlyADeadReplicaWithASuccessorIsExcused(t *testing.T) {
	for _, c := range []struct {
		replaced      int
		excuse, wrong bool
	}{{2, true, false}, {2, false, true}, {1, true, true}} {
		p := inEpoch(t, 0)
		plan := make([]observe.Planned, 4)
		plan[c.replaced] = observe.Planned{Peer: "e:1", New: true}
		for i := range p.statuses {
			p.statuses[i].Epoch.Plan = &observe.Plan{Replicas: plan}
		}
		p.pages[2].Close()
		p.peers[2].Close()
		p.x.ExcuseReplaced = c.excuse
		p.x.group(t.Context())
		if p.found(Wrong, "replica 2", "") != c.wrong || !p.found(Warning, "group", "3 of 4") {
			t.Errorf("%+v: doctor finds %v", c, p.x.findings)
		}
	}
}
