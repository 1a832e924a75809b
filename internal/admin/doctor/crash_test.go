package doctor

import (
	"strings"
	"testing"

	"bfsd/replica/observe"
)

func TestDoctorDoesNotCallACrashedReplicaMissing(t *testing.T) {
	p := newPatient(t)
	p.statuses[3].View, p.statuses[3].Active = 1, false
	p.x.group(t.Context())
	if text := p.text(); strings.Contains(text, "Bring the missing ones back") {
		t.Errorf("all replicas run, and replica 3 votes again by itself:\n%s", text)
	}
}

func TestStatusPromisesNoViewChangeThatWillNotCome(t *testing.T) {
	for name, change := range map[string]func(*observe.Status){
		"cut off":  func(s *observe.Status) { s.Peers = 1 },
		"in doubt": func(s *observe.Status) { s.InDoubt = true },
		"behind":   func(s *observe.Status) { s.Fetching = true },
	} {
		p := newPatient(t)
		p.statuses[3].Active = false
		change(&p.statuses[3])
		var text strings.Builder
		p.must(p.status().Print(&text, p.x.cluster, p.x.Config))
		if strings.Contains(text.String(), "soon do by themselves") {
			t.Errorf("a replica that is %s:\n%s", name, &text)
		}
	}
}
