package helm_test

import (
	"cmp"
	"context"
	"fmt"
	"net"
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

type httpGet struct{ Path, Port, Host string }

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
			url := fmt.Sprintf("http://%s:%d%s", cmp.Or(get.Host, s.ip), port.ContainerPort, get.Path)
			request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
			kit.Must(k.t, err)
			request.Close = true // a kubelet connects anew for each probe
			return k.probeFrom(s, get, request)
		}
	}
	k.t.Fatalf("%s has no port %q", s.pod.Metadata.Name, get.Port)
	return false
}

// probeFrom sends a probe as the node does, whose loopback is that of a pod with hostNetwork.
func (k *kubelet) probeFrom(s *sandbox, get httpGet, request *http.Request) bool {
	if get.Host == "" {
		code, _ := k.send(request)
		return code == http.StatusOK
	}
	node := &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return s.net.Dial(ctx, addr) }}
	response, err := node.RoundTrip(request)
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}
