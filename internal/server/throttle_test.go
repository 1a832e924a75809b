package server_test

import (
	"crypto/rand"
	"testing"
	"time"

	"bfsd/internal/client/fsclient"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
)

func TestAGatewayIsThrottledAcrossEpochsUntilItIsReleased(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, nil, func(t *testing.T, s *site) {
		mount, root := s.desk.Mount()
		by, signer := epoch.Operators(s.Cluster.Clients)[0], s.Keyring(s.Identity("op1"))
		data := make([]byte, 1<<20)
		slow := func() bool {
			began := time.Now()
			must(mount.WriteFile(s.Context(), root, "large", data, 0o644))(t)
			return time.Since(began) >= time.Second
		}
		throttle := func(mib uint32) {
			must(0, fsclient.ApplyEpochs(s.Context(), s.Operator(), &epoch.Command{Throttle: s.Ledger().SignThrottle(mib, by, signer)}))(t)
		}
		next := s.plan(4)
		for mib := 0; !slow(); mib++ {
			if throttle(1); mib > 20 {
				t.Fatal("the gateway ignores the throttle")
			}
			<-time.After(time.Second)
		}
		s.submitChange(next)
		if throttle(1); !slow() {
			t.Error("the throttle ends with the epoch, before newcomers vote")
		}
		if throttle(0); slow() {
			t.Error("the throttle outlasts its release")
		}
	})
}

func TestBusyReplicasDoNotThrottleANewcomer(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, func(c *config.Cluster) { c.Durability = config.Memory }, func(t *testing.T, s *site) {
		mount, root := s.desk.Mount()
		data := make([]byte, 32<<20)
		rand.Read(data)
		must(mount.WriteFile(s.Context(), root, "large", data, 0o644))(t)
		s.work(s.desk.Member, 16)
		newcomer := s.Newcomer(3)
		s.Propose(func(plan *epoch.Change) { plan.Replicas[3] = newcomer.Planned })
		s.run(s.Cluster, newcomer)
		var began time.Time
		for got := 0; got < len(data); <-time.After(20 * time.Millisecond) {
			if got < 1<<20 {
				began = time.Now()
			}
			s.work(s.desk.Member, 1)
			_, received := newcomer.Machine.Traffic()
			got = received
		}
		if took := time.Since(began); took > 500*time.Millisecond { // four throttled sources need 800 ms
			t.Errorf("the fetch took %v", took)
		}
	})
}
