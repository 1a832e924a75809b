package doctor

import (
	"strings"
	"testing"
	"time"

	"bfsd/internal/cluster/verdict"
	"bfsd/replica/observe"
)

// Neither a full file system nor a gateway that is off may delay the restart of a replica.
func TestTheHeadlineTellsOfUsersTroubleOnTheWordOfTwo(t *testing.T) {
	for want, claim := range map[string]func(*observe.Status){
		"the file system is full": func(s *observe.Status) {
			s.Files = &observe.FileUse{Bytes: 1<<30 - 4096, BytesMax: 1 << 30, FilesMax: 100}
		},
		"the file system is nearly full": func(s *observe.Status) {
			s.Files = &observe.FileUse{Bytes: 1000 << 20, BytesMax: 1 << 30, FilesMax: 100}
		},
		"gateway office does not reach the replicas": func(s *observe.Status) {
			s.LostGateways = []uint32{200, 200}
			s.AddedGateways = []observe.GatewayName{{ID: 200, Name: "office"}, {ID: 200, Name: "office"}}
		},
	} {
		p := newPatient(t)
		for i := range p.statuses {
			p.statuses[i].Gateways = []observe.Gateway{}
		}
		claim(&p.statuses[0])
		if report := p.status(); report.Health.State != verdict.Healthy || len(report.gatewayRows(p.x.cluster)) != 1 {
			t.Errorf("on one replica's word: %v, %+v", report.Health, report.gatewayRows(p.x.cluster))
		}
		claim(&p.statuses[1])
		report := p.status("1 more may fail; view 0, primary 0\n  " + want)
		if report.Health.State != verdict.Degraded || !strings.Contains(report.Line(p.x.cluster), want) {
			t.Errorf("%v\n%s", report.Health, report.Line(p.x.cluster))
		}
		if missing := report.Unready([]uint32{0, 1, 2, 3}, 0); missing != nil {
			t.Errorf("bfsd wait would wait for %q", missing)
		}
	}
}

func TestAPrimaryBehindAFirewallIsNotLost(t *testing.T) {
	p := newPatient(t)
	p.pages[0].Close()
	if health := p.status().Health.String(); strings.Contains(health, "takes over") {
		t.Error(health)
	}
	for id, others := range map[int][]uint32{1: {2, 3}, 2: {1, 3}, 3: {1, 2}} {
		p.statuses[id].Linked, p.statuses[id].Peers = others, len(others)
	}
	p.status("replica 1 takes over as the primary")
}

func TestARefusedTimeIsASuspicionOnlyIfTheClocksDiffer(t *testing.T) {
	p := newPatient(t)
	p.statuses[2].Suspicions = []observe.Suspicion{{Replica: 0, What: "bad_choice", Count: 3}}
	if said := p.status().suspicions(p.x.cluster); said != nil {
		t.Errorf("with equal clocks: %+v", said)
	}
	p.statuses[0].ClockMs = -time.Minute.Milliseconds()
	p.status("replica 2 suspects replica 0: bad_choice")
}
