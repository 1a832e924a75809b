package server_test

import (
	"testing"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/doctor"
	"bfsd/internal/client/nfsclient"
	"bfsd/replica/config"
)

// madeByRelease011 gives a cluster an export for every host, which holds its feature level back.
func madeByRelease011(c *config.Cluster) { c.FeatureLevel = uint32(fsop.LevelClosed - 1) }

func TestTheLevelWaitsForTheDecisionOnOldExports(t *testing.T) {
	simulateChanges(t, madeByRelease011, func(t *testing.T, s *site) {
		report := func() doctor.Report { return doctor.AskOver(t.Context(), s.Dial, s.Cluster, time.Second) }
		deskMounts := func() bool {
			c := nfsclient.New(must(s.Dial(t.Context(), s.desk.NFS))(t))
			defer c.Close()
			_, err := c.Mount(t.Context(), "/")
			return err == nil
		}
		s.restartAll(s.Cluster)
		for end := time.Now().Add(time.Minute); time.Now().Before(end); <-time.After(5 * time.Second) {
			s.work(s.desk.Member, 1)
		}
		if r := report(); !r.Held() || r.Level() != uint32(fsop.LevelClosed-1) || !deskMounts() {
			t.Fatalf("before the decision: level %d, held: %t, another host mounts: %t", r.Level(), r.Held(), deskMounts())
		}

		op := s.operator("op1")
		u := must(op.PlanUpgrade(report(), nil))(t)
		if len(u.Lockouts) != 1 || u.Lockouts[0].FrontEnd != "desk" || len(u.Lockouts[0].Hosts) != 1 || !u.Lockouts[0].InUse() {
			t.Errorf("the gateway serves on a network, and one host has written there, but the plan has %+v", u.Lockouts)
		}
		must(op.Upgrade(u))(t)
		s.Until("the next level", func() bool { return report().Level() == uint32(fsop.LevelClosed) })
		if report().Held() || deskMounts() {
			t.Errorf("after the decision: held: %t, another host mounts: %t", report().Held(), deskMounts())
		}
		// Its cluster.toml does not tell the gateway that the replicas now know its own host.
		s.Await(func() error { return s.mkdir(s.desk.Member, "own") })
	})
}
