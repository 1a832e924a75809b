package server_test

import (
	"testing"
	"time"

	"bfsd/internal/test/tier"
)

// The replacement is only in the checkpoint, and neither a log nor a peer executes anything.
func TestAReplicaRefusesAReplacedKeyFromItsStart(t *testing.T) {
	tier.Slow(t)
	simulate(t, func(t *testing.T, s *site) {
		s.start(s.Cluster, 0, 1, 2, 3)
		old := s.key("desk")
		replaceKey(t, s.operator("op1"), "desk")
		desk := s.gateway(s.Cluster, s.key("desk"))
		for done := false; !done; {
			s.work(desk.Member, 1)
			time.Sleep(time.Second) // simulated: the checkpoint becomes stable
			now := s.Replicas[0].Status()
			done = now.Stable == now.Executed
		}
		s.Must(desk.Stop())
		for _, r := range s.Replicas {
			s.Must(r.Stop())
		}
		s.start(s.Cluster, 0)
		s.awaitRefusal(s.Cluster, old, 0)
	})
}
