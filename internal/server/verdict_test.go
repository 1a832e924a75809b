//go:build byzantine

package server

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/internal/doctor"
	"bfsd/internal/nfsclient"
	"bfsd/internal/test/simtime"
	"bfsd/internal/verdict"
)

// Of four replicas one more may fail only if the faults have healed, so there are seven as well.
func TestStatusTellsHowManyMayFail(t *testing.T) {
	faults := []string{"behind", "dead", "lying", "wiped", "sound"}
	for _, n := range []int{4, 7} {
		for i, first := range faults {
			for _, second := range faults[i:] {
				if n == 4 && second == "behind" {
					continue // the other two cannot get ahead
				}
				t.Run(fmt.Sprint(n, " ", first, " ", second), func(t *testing.T) {
					simulateGroup(t, n, func(t *testing.T, s *site) { tryMix(t, s, first, second) })
				})
			}
		}
	}
}

// tryMix gives the first replicas these faults, and stops others as long as status allows it.
func tryMix(t *testing.T, s *site, faults ...string) {
	gateway := s.startAll()
	s.inflict(gateway, faults)
	wrote := make(chan error, 1)
	go func() { wrote <- s.mkdir(gateway, "beside the faults") }()
	time.Sleep((stallLooks + 4) * time.Second) // of simulated time
	v := s.verdict()
	// A fetching replica votes, and one in doubt replies. Together they may get a write through
	// between view changes, on which nobody should rely.
	limps := s.first.F() == 1 && slices.Equal(faults, []string{"behind", "wiped"})
	if err := <-wrote; v.Serves() && err != nil || !v.Serves() && err == nil && !limps {
		t.Fatalf("a write ends with %v, but the verdict is %+v", err, v)
	}
	lasting := slices.DeleteFunc(faults, func(fault string) bool { return fault == "wiped" || fault == "sound" })
	if want := s.first.F() - len(lasting); v.Serves() && v.Spare != want {
		t.Errorf("%d more may fail, but the verdict is %+v", want, v)
	}
	for id := len(s.replicas) - 1; v.Spare > 0; id-- {
		s.replicas[id].stop()
		s.work(gateway, 1)
		v = s.verdict()
	}
}

func TestStatusTellsOfALiarThatOnlyAGatewayHasSeen(t *testing.T) {
	t.Setenv("BFSD_BYZANTINE", "2=lie")
	simulate(t, func(_ *testing.T, s *site) {
		s.first.Tunables.CheckpointInterval = 128 // a checkpoint would expose it to the replicas
		s.startAll()
		s.await(func() error {
			if v := s.verdict(); v.Spare != 0 || !v.Replicas[2].Is(verdict.Contradicted) {
				return fmt.Errorf("the verdict is %+v", v)
			}
			return nil
		})
	})
}

func (s *site) verdict() verdict.Verdict {
	return doctor.AskOver(s.t.Context(), simtime.Dialer(s.t), s.first, time.Second).Verdict
}

func (s *site) startAll() (gateway *member) {
	for _, m := range s.replicas {
		s.run(s.first, m)
	}
	gateway = s.gateway(s.first, s.key("desk"))
	s.awaitAgreement()
	s.work(gateway, 2)
	return gateway
}

// inflict lets all faults begin at the same moment, so that no quorum need have seen either.
func (s *site) inflict(gateway *member, faults []string) {
	var liars []string
	for id, fault := range faults {
		if fault == "behind" {
			s.replicas[id].stop()
		}
	}
	if slices.Contains(faults, "behind") {
		s.getAhead(gateway)
	}
	for id, fault := range faults {
		if fault != "sound" {
			s.replicas[id].stop()
		}
		if fault == "lying" {
			liars = append(liars, fmt.Sprint(id, "=lie"))
		}
	}
	s.t.Setenv("BFSD_BYZANTINE", strings.Join(liars, ","))
	for id, fault := range faults {
		switch m := s.replicas[id]; fault {
		case "behind":
			s.runOnSlowLinks(m)
		case "lying":
			s.run(s.first, m)
		case "wiped":
			if err := os.RemoveAll(filepath.Join(m.dir, "store")); err != nil {
				s.t.Fatal(err)
			}
			s.run(s.first, m)
		}
	}
}

// getAhead writes more than slow links carry during the test, in more batches than the log keeps.
func (s *site) getAhead(gateway *member) {
	ctx, data := s.t.Context(), make([]byte, 4<<20)
	rand.Read(data)
	c := nfsclient.New(must(simtime.Dialer(s.t)(ctx, gateway.nfs))(s.t))
	defer c.Close()
	must(c.As(0, 0).WriteFile(ctx, must(c.Mount(ctx, "/"))(s.t), "large", data, 0o644))(s.t)
	s.work(gateway, 3*int(s.first.Tunables.CheckpointInterval))
}

// runOnSlowLinks slows what a replica gets from those with higher numbers, which dial it.
func (s *site) runOnSlowLinks(m *member) {
	s.launch(m, s.first, func(ctx context.Context, o Options) error {
		o.Listen = func(_ context.Context, _, addr string) (net.Listener, error) {
			return trickleListener{simtime.Listen(s.t, addr)}, nil
		}
		return s.serveReplica(ctx, o, m)
	})
}

type trickleListener struct{ net.Listener }

func (l trickleListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return trickleConn{c}, err
}

// trickleConn receives 10 kB a second.
type trickleConn struct{ net.Conn }

func (c trickleConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), 2000)])
	time.Sleep(time.Duration(n) * 100 * time.Microsecond)
	return n, err
}
