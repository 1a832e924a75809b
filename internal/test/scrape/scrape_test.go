package scrape

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

type witness struct {
	testing.TB
	failures int
}

func (w *witness) Errorf(string, ...any) { w.failures++ }

func TestAMissingMetricIsNotZero(t *testing.T) {
	faults := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "faults"}, []string{"kind"})
	faults.WithLabelValues("lost").Add(2)
	faults.WithLabelValues("slow").Add(3)
	registry := prometheus.NewRegistry()
	registry.MustRegister(faults, prometheus.NewGauge(prometheus.GaugeOpts{Name: "idle"}))
	const page = "# TYPE faults counter\nfaults{kind=\"lost\"} 2\nfaults{kind=\"slow\"} 3\nidle 0\n"
	w := &witness{TB: t}
	for before, m := range []Metrics{Gather(w, registry), Parse(w, page)} {
		if m.Value("idle") != 0 || m.Value("faults") != 5 || m.ByLabel("faults")["lost"] != 2 || w.failures != before {
			t.Errorf("it reads %v, with %d failures", m.values, w.failures)
		}
		m.Value("missing")
		if w.failures != before+1 {
			t.Error("a missing metric does not fail the test")
		}
	}
}
