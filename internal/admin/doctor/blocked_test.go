package doctor

import (
	"strings"
	"testing"
	"time"
)

func TestStatusWarnsOfPeerPortsThatItCannotReach(t *testing.T) {
	p := newPatient(t)
	for i, want := range []string{"", "peer port of replica 0\n", "replicas 0, 1, so operators' commands and gateways do not work here\n"} {
		report := survey(t.Context(), p.x.cluster, time.Minute, time.Now)
		var table strings.Builder
		p.must(report.Print(&table, p.x.cluster, p.x.Config))
		for _, text := range []string{table.String(), report.Line(p.x.cluster) + "\n"} {
			if !strings.Contains(text, want) || strings.Contains(text, "cannot reach") != (i > 0) {
				t.Errorf("with %d closed ports, want %q in:\n%s", i, want, text)
			}
		}
		p.peers[i].Close()
	}
	p.x.group(t.Context())
	if !p.found(Wrong, "replica 0", "not at its peer address") || !p.found(Fine, "group", "4 of 4") {
		t.Errorf("doctor takes running replicas for stopped ones: %v", p.x.findings)
	}
}
