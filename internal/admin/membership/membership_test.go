package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/admin/doctor"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/observe"
)

func groupAt(hosts string) (g group) {
	c := Change{Hosts: strings.Fields(hosts)}
	for i := range c.Hosts {
		g = append(g, c.newcomer(i, epoch.Replica{NFS: "any:1"}, 100, g))
	}
	return g.staying()
}

func TestAChangeBecomesSteps(t *testing.T) {
	on, up := strings.Fields, []bool{true, true, false, true}
	for _, test := range []struct {
		now    string
		change Change
		want   string // the newcomers of each step, or a part of the error
	}{
		{"a b c d", Change{Kind: Replace, ID: 1, Hosts: on("e")}, "[[1=e:100]]"},
		{"a b c d", Change{Kind: Replace, ID: 2, Hosts: on("c")}, "[[2=c:100]]"},
		{"a b c d", Change{Kind: Replace, ID: 2, Hosts: on("a")}, "[[2=a:103]]"},
		{"a b c d", Change{Kind: Replace, ID: 1, Hosts: on("b"), Port: 102}, "stop it first"},
		{"a b c d", Change{Kind: Replace, ID: 4, Hosts: on("e")}, "no replica 4"},
		{"a b c d", Change{Kind: Replace, Hosts: on("e:1")}, "only the name"},
		{"a b c d", Change{Kind: Replace, Hosts: on("localhost")}, "cannot reach localhost"},
		{"::1 ::1 ::1 ::1", Change{Kind: Replace, Hosts: on("e")}, "bfsd member move"},
		{"a b c d", Change{Kind: Grow, Hosts: on("e e [fd00::1]")}, "[[4=e:100 5=e:103 6=[fd00::1]:100]]"}, //nolint:dupword // two on one host
		{"a b c d", Change{Kind: Grow, Hosts: on("e")}, "want three"},
		{"a b c d", Change{Kind: Grow, Hosts: on("e f g"), Public: make([]auth.PublicKey, 1)}, "one for each"},
		{"a b c d", Change{Kind: Shrink}, "no fault"},
		{"a b c d", Change{Kind: Move, Hosts: on("a f g h")}, "[[2=g:12050] [1=f:12050] [3=h:12050]]"},
		{"a b c d", Change{Kind: Move, Hosts: on("e f g")}, "each of the 4"},
		{"::1 ::1 ::1 ::1", Change{Kind: Move, Hosts: on("e f g h"), Address: "0.0.0.0"}, "--address must be"},
	} {
		var steps []group
		err := test.change.Check()
		if err == nil {
			steps, err = test.change.steps(groupAt(test.now), up)
		}
		brought := make([][]string, len(steps))
		for i, step := range steps {
			for _, id := range step.newcomers() {
				brought[i] = append(brought[i], fmt.Sprint(id, "=", step[id].Peer))
			}
		}
		got := fmt.Sprint(brought)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%v at %s: got %q, want %q", test.change, test.now, got, test.want)
		}
	}
}

func TestANewcomerTakesNoNFSAddressFromLoopbackToTheNetwork(t *testing.T) {
	now := groupAt("a b c d")
	now[0].NFS, now[0].Listen = "127.0.0.1:101", "0.0.0.0"
	steps, err := Change{Kind: Replace, Hosts: []string{"e"}}.steps(now, make([]bool, 4))
	if err != nil || steps[0][0].NFS != "" || steps[0][0].Listen != "0.0.0.0" {
		t.Errorf("got %+v, %v", steps, err)
	}
}

// healthy returns a survey of four replicas in epoch 1 that all agree to a plan.
func healthy() *survey {
	g := groupAt("a b c d")
	s := &survey{next: g, now: g.in(&config.Cluster{Epoch: config.Epoch{Number: 1, Sequence: 128}, Clients: []config.Client{{ID: 100, Name: "desk"}}})}
	for id := range uint32(4) {
		s.offers = append(s.offers, &g[id].Key)
		s.answers = append(s.answers, doctor.Replica{Up: true, Status: observe.Status{
			ID: id, Active: true, Peers: 3, Stable: 128, Epoch: &observe.EpochStatus{Number: 1, Plan: &observe.Plan{}, Keys: []string{g[id].Key.String()}},
		}})
	}
	return s
}

func TestWhatForbidsAChange(t *testing.T) {
	report := func(replicas int, g observe.Gateway) func(*survey) {
		return func(s *survey) {
			for i := range replicas {
				s.answers[i].Gateways = slices.Repeat([]observe.Gateway{g}, 2)
			}
		}
	}
	begunTwice := func(despite ...uint32) func(*survey) {
		return func(s *survey) {
			s.answers[0].OtherBeginning, s.answers[1].OtherBeginning = []uint32{3}, []uint32{3}
			s.answers[3].Error, s.next[3].New, s.despite = "connection refused", true, despite
		}
	}
	for name, test := range map[string]struct {
		spoil func(*survey)
		want  string
	}{
		"a silent replica":     {func(s *survey) { s.answers[1].Error = "timeout" }, "--despite 1"},
		"one that leaves":      {func(s *survey) { s.answers[1].Error, s.next[1].New = "timeout", true }, ""},
		"the last good disk":   {begunTwice(), "last copy of the files"},
		"one that is given up": {begunTwice(3), ""},
		"one in doubt":         {func(s *survey) { s.answers[1].InDoubt = true }, "--despite 1"},
		"one in an old epoch":  {func(s *survey) { s.answers[1].Epoch = nil }, "--despite 1"},
		"one without an offer": {func(s *survey) { s.offers[1], s.answers[1].Epoch.NoOffer = nil, "disk full" }, "disk full"},
		"one without its key":  {func(s *survey) { s.answers[1].Epoch.Keys = nil }, "lacks the key"},
		"one accepted":         {func(s *survey) { s.offers[1], s.despite = nil, []uint32{1} }, ""},
		"two accepted":         {func(s *survey) { s.offers[1], s.offers[2], s.despite = nil, nil, []uint32{1, 2} }, "it needs 3"},
		"a willing gateway":    {report(2, observe.Gateway{ID: 100}), ""},
		"a lie about one":      {report(1, observe.Gateway{ID: 100, Refuses: "why"}), ""},
		"a refusing gateway":   {report(2, observe.Gateway{ID: 100, Host: "h", Refuses: "why"}), "desk at h would refuse the change (why)"},
	} {
		s := healthy()
		test.spoil(s)
		if got := strings.Join(s.faults(), "\n"); !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestOldMachinesAreNeededUntilTheNewGroupStandsAlone(t *testing.T) {
	s := healthy()
	for id := range 4 {
		if s.hasOwnCheckpoint() != (id >= 3) {
			t.Errorf("%d replicas have a later checkpoint, and the answer is %v", id, s.hasOwnCheckpoint())
		}
		s.answers[id].Stable = 256
	}
	s.next[3].New, s.answers[3].InDoubt = true, true
	if pending, _ := s.notVoting(); len(pending) != 1 {
		t.Error("a newcomer in doubt counts")
	}
	for id := range 3 {
		s.answers[id].Gateways = []observe.Gateway{{ID: 100, Liars: 1 << 3}}
	}
	if pending, _ := s.notVoting(); len(pending) != 1 {
		t.Error("an accusation ends the wait for a newcomer that has not caught up")
	}
	s.answers[3].InDoubt = false
	if pending, accused := s.notVoting(); len(pending) != 0 || len(accused) != 1 {
		t.Errorf("beside a lying newcomer the change waits for %q, and warns of %q", pending, accused)
	}
}

func TestAWrongFlagIsNamed(t *testing.T) {
	for flag, c := range map[string]Change{
		"--host ":   {Kind: Replace, Hosts: []string{"e:1"}},
		"--listen ": {Kind: Replace, Hosts: []string{"e"}, Listen: "10.0.0.5:1"},
	} {
		if err := c.Check(); err == nil || !strings.HasPrefix(err.Error(), flag) {
			t.Errorf("%s: %v", flag, err)
		}
	}
}
