package server_test

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/test/world"
)

func TestMembersAreReadyOnlyWithAQuorum(t *testing.T) {
	simulate(t, func(t *testing.T, s *site) {
		s.Start()
		answer := func(path, ofReplica, ofGateway string) {
			t.Helper()
			for m, want := range map[*world.Member]string{s.Replicas[0].Member: ofReplica, s.desk.Member: ofGateway} {
				s.Await(func() error {
					if code, text := m.Get(path); !strings.HasPrefix(fmt.Sprint(code, " ", text), want) {
						return fmt.Errorf("%s%s answers %d %s, want %s", m.StatusPage, path, code, text, want)
					}
					return nil
				})
			}
		}
		answer("/readyz", "200 ok", "200 ok")
		s.awaitAgreement()
		for _, r := range s.Replicas[1:] {
			s.Must(r.Stop())
		}
		answer("/readyz", "503 not ready: replica 0 has connections to 0 other replicas", "503 not ready: the gateway has connections to 1 of 4")
		answer("/healthz", "200 ok", "200 ok")
		s.start(s.Cluster, 1, 2)
		answer("/readyz", "200 ok", "200 ok")
	})
}

func TestAGatewayServesWithoutAnOptionalStatusPage(t *testing.T) {
	simulate(t, func(t *testing.T, s *site) {
		s.start(s.Cluster, 0, 1, 2, 3)
		defer s.Net.Listen(s.desk.StatusPage).Close()
		if err := s.desk.Start(); !errors.Is(err, syscall.EADDRINUSE) {
			t.Fatalf("without its required status page, the gateway ends with: %v", err)
		}
		var told error
		s.desk.WithoutStatus = func(err error) { told = err }
		s.Must(s.desk.Start())
		if !errors.Is(told, syscall.EADDRINUSE) {
			t.Errorf("the reason is: %v", told)
		}
		s.work(s.desk.Member, 1)
	})
}
