package helm_test

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"bfsd/internal/test/kit"
)

// probe is a probe of one container, with its results so far.
type probe struct {
	HTTPGet                                         httpGet
	PeriodSeconds, TimeoutSeconds, FailureThreshold int

	last     time.Time
	failures int // in a row
}

type httpGet struct{ Path, Port string }

func (p *probe) failed() bool { return p.failures >= p.FailureThreshold }

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

// runProbes runs those that are due. The others wait for the success of the startup probe.
func (k *kubelet) runProbes(s *sandbox) {
	succeeds := func(p *probe) bool {
		if time.Since(p.last) < seconds(p.PeriodSeconds) {
			return false
		}
		p.last = time.Now()
		if !k.answers(s, p.HTTPGet, seconds(p.TimeoutSeconds)) {
			p.failures++
			return false
		}
		p.failures = 0
		return true
	}
	c := &s.pod.Spec.Containers[0]
	s.started = s.started || succeeds(&c.StartupProbe)
	if s.started {
		succeeds(&c.LivenessProbe)
		s.ready = succeeds(&c.ReadinessProbe) || s.ready && !c.ReadinessProbe.failed()
	}
	if c.StartupProbe.failed() || c.LivenessProbe.failed() {
		k.t.Fatalf("a kubelet would kill %s, which fails its probes", s.pod.Metadata.Name)
	}
}

func (k *kubelet) answers(s *sandbox, get httpGet, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(k.t.Context(), timeout)
	defer cancel()
	for _, port := range s.pod.Spec.Containers[0].Ports {
		if port.Name == get.Port {
			url := fmt.Sprintf("http://%s:%d%s", s.ip, port.ContainerPort, get.Path)
			request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
			kit.Must(k.t, err)
			request.Close = true // a kubelet connects anew for each probe
			code, _ := k.send(request)
			return code == http.StatusOK
		}
	}
	k.t.Fatalf("%s has no port %q", s.pod.Metadata.Name, get.Port)
	return false
}
