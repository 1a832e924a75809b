package replica

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// slowService blocks at the end of Load.
type slowService struct {
	*toyService
	loaded, goOn chan struct{}
}

func (s *slowService) Load(pairs Pairs) error {
	err := s.toyService.Load(pairs)
	close(s.loaded)
	<-s.goOn
	return err
}

// A replica reports its progress while it loads a checkpoint, before it can answer anything else.
func TestLoadingACheckpointReportsProgress(t *testing.T) {
	g := newGroup(t, config.OS, 4)
	c := g.client()
	g.append(c, "before", 50)
	g.awaitEqual()
	before := g.nodes[2].node
	g.stop(2)
	stable, _ := before.epoch().driver.states.Newest()
	state := stable.State.Size()
	slow := &slowService{newToyService(), make(chan struct{}), make(chan struct{})}
	g.service = func() Service { return slow }
	g.loading = new(observe.Loading)
	if r := g.loading.Status(2, "os").Rejoin; r.How != observe.RejoinOpening || !r.How.Starting() || r.LeftMs != -1 {
		t.Errorf("before the start: %+v", r)
	}
	reg := prometheus.NewRegistry()
	if err := g.loading.Register(reg); err != nil {
		t.Fatal(err)
	}
	opened := make(chan struct{})
	go func() {
		defer close(opened)
		g.start(2)
	}()
	<-slow.loaded
	s := g.loading.Status(2, "os")
	r := s.Rejoin
	if r.How != observe.RejoinLoading || !r.How.Starting() || r.LoadedBytes < state || r.StateBytes < state || r.LeftMs != 0 || r.Rate <= 0 || s.ID != 2 || s.PID == 0 {
		t.Errorf("while it loads a state of more than %d bytes: %+v", state, s)
	}
	if !strings.Contains(r.String(), "loads its checkpoint, 0.0 MiB of 0.0 MiB") {
		t.Errorf("it says of itself that it %v", r)
	}
	if got := gathered(t, reg, "bfsd_loading"); got != 1 {
		t.Errorf("bfsd_loading is %v while it loads", got)
	}
	close(slow.goOn)
	<-opened
	g.awaitEqual()
	s, err := g.nodes[2].node.Status(t.Context())
	if err != nil || s.Rejoin.How.Starting() || s.Rejoin.LoadedBytes < state || s.Rejoin.LoadMs <= 0 && s.UptimeMs > 5 {
		t.Errorf("afterwards: %+v (%v)", s, err)
	}
	if got := gathered(t, reg, "bfsd_loading"); got != 0 {
		t.Errorf("bfsd_loading is %v afterwards", got)
	}
}

func gathered(t *testing.T, reg *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}
