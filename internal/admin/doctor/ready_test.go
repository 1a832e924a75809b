package doctor

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// A replica is ready when it is up, linked, able to vote, and as far as the group was.
func TestNotReadySaysWhatIsMissing(t *testing.T) {
	ready := func() []Replica {
		all := make([]Replica, 4)
		for i := range all {
			all[i].ID, all[i].Up, all[i].Active, all[i].Peers, all[i].Committed = uint32(i), true, true, 3, 100
		}
		return all
	}
	if missing := notReady(ready(), 0, 1, 2, 3); missing != nil {
		t.Errorf("ready replicas lack %q", missing)
	}
	for _, tt := range []struct {
		says   string
		change func(*Replica)
	}{
		{"does not answer", func(r *Replica) { r.Up, r.Error = false, "timeout" }},
		{"connections to 1", func(r *Replica) { r.Peers = 1 }},
		{"fetches", func(r *Replica) { r.Fetching = true }},
		{"does not vote", func(r *Replica) { r.InDoubt = true }},
		{"holds back its replies", func(r *Replica) { r.Muted = true }},
		{"view 7 to begin", func(r *Replica) { r.View, r.Active = 7, false }},
		{"batch 99", func(r *Replica) { r.Committed = 99 }},
		{"opens its store", func(r *Replica) { r.Up, r.Rejoin.How = false, observe.RejoinOpening }},
	} {
		all := ready()
		tt.change(&all[2])
		missing := notReady(all, 1, 2)
		if len(missing) != 1 || !strings.HasPrefix(missing[0], "replica 2 ") || !strings.Contains(missing[0], tt.says) {
			t.Errorf("%q is what is missing, want replica 2 alone, and %q", missing, tt.says)
		}
		if missing := notReady(all, 0, 1); missing != nil {
			t.Errorf("%s: others lack %q", tt.says, missing)
		}
	}
}

func notReady(all []Replica, wanted ...uint32) []string {
	return Report{Replicas: all, Verdict: Judge(0, all)}.Unready(wanted, 100)
}

func TestWaitNeedsAQuorumBesidesTheWantedReplica(t *testing.T) {
	p := newPatient(t)
	p.statuses[2].InDoubt, p.statuses[3].InDoubt = true, true
	if missing := p.status("4 of 4 replicas up, 1 more needed").Unready([]uint32{0}, 0); len(missing) != 2 {
		t.Errorf("wait misses %q", missing)
	}
}

// A starting replica answers, but does not count as up.
func TestStatusShowsWhoIsStarting(t *testing.T) {
	cluster := &config.Cluster{Replicas: make([]config.Replica, 4)}
	answer := observe.Status{ID: 2, Root: "\x1b[2J", Damage: []string{"\x1b]0;owned\a"}, PID: 4711, Rejoin: observe.Rejoin{How: observe.RejoinLoading, LoadedBytes: 100 << 20, StateBytes: 1000 << 20, Rate: 200 << 20, LeftMs: 4500}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if err := json.NewEncoder(w).Encode(answer); err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()
	for i := range cluster.Replicas {
		cluster.Replicas[i].Status = server.Listener.Addr().String()
	}
	report := Ask(t.Context(), cluster, kit.Patience)
	var out strings.Builder
	if err := report.Print(&out, cluster, "cluster.toml"); err != nil {
		t.Fatal(err)
	}
	if strings.ContainsAny(out.String(), "\x1b\a") {
		t.Errorf("a terminal would obey a replica: %q", &out)
	}
	if report.up() != 0 || !strings.Contains(out.String(), "2        starts  4711") ||
		!strings.Contains(out.String(), "replica 2 starts: it loads its checkpoint, 100.0 MiB of 1000.0 MiB, at 200.0 MiB/s, about 4.5s left") {
		t.Errorf("%d are up:\n%s", report.up(), &out)
	}
}

// Suspicions reported by a replica reach the terminal as short, printable text.
func TestStatusTellsSuspicionsSafely(t *testing.T) {
	hostile := Replica{Up: true}
	for range 1000 {
		hostile.Suspicions = append(hostile.Suspicions, observe.Suspicion{Replica: 1, What: "\x1b[2J" + strings.Repeat("x", 1000)})
	}
	s := Report{Replicas: []Replica{hostile, {Up: true}, {Up: true}, {Up: true}}}
	line := s.Line(&config.Cluster{Replicas: make([]config.Replica, 4)})
	if strings.Contains(line, "\x1b") || len(line) > 4096 || !strings.Contains(line, `replica 0 suspects replica 1: \x1b[2Jxxx`) {
		t.Errorf("%d bytes: %.200s", len(line), line)
	}
}

// status names a wrong clock as doctor does.
func TestStatusNamesAWrongClock(t *testing.T) {
	cluster := &config.Cluster{Replicas: make([]config.Replica, 4), Tunables: config.DefaultTunables()}
	for i := range cluster.Replicas {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			now := time.Now()
			if i == 2 {
				now = now.Add(-time.Hour)
			}
			if err := json.NewEncoder(w).Encode(observe.Status{PID: 1, Active: true, Peers: 3, ClockMs: now.UnixMilli()}); err != nil {
				t.Error(err)
			}
		}))
		defer server.Close()
		cluster.Replicas[i].Status = server.Listener.Addr().String()
	}
	var report Report
	kit.Promptly(t, time.Second, func() { report = Ask(t.Context(), cluster, kit.Patience) }) // a slow answer blurs the reading of a clock
	var out strings.Builder
	if err := report.Print(&out, cluster, "cluster.toml"); err != nil {
		t.Fatal(err)
	}
	if text := out.String(); !strings.Contains(text, "\nreplica 2: its clock is off by -") || strings.Count(text, "its clock") != 1 {
		t.Errorf("it says:\n%s", text)
	}
}

// An accusation outlasts a repair, and a gateway's may be false.
func TestWaitSaysHowAnAccusationEnds(t *testing.T) {
	for want, accuse := range map[string]func(*observe.Status){
		"15 minutes": func(s *observe.Status) {
			s.Suspicions = []observe.Suspicion{{Replica: 2, What: "diverging_checkpoint", Seq: s.Stable}}
		},
		"gateway may be the faulty one": func(s *observe.Status) { s.Gateways = []observe.Gateway{{ID: 100, Liars: 1 << 2}} },
	} {
		p := newPatient(t)
		accuse(&p.statuses[0])
		accuse(&p.statuses[1])
		p.statuses[3].InDoubt = true
		report := p.status("1 more needed")
		if missing := report.Unready([]uint32{2}, 0); !strings.Contains(strings.Join(missing, "; "), want) {
			t.Errorf("wait says %q, want %q", missing, want)
		}
		if said := report.Verdict.Standstill(); !strings.Contains(said, "unless") {
			t.Errorf("three replicas may serve, but status says %q", said)
		}
	}
}
