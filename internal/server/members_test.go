package server_test

import (
	"strings"
	"testing"

	"bfsd/internal/admin/operator"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

func addGateway(t *testing.T, o *operator.Operator, name string) {
	t.Helper()
	if _, _, err := o.AddGranted(config.Client{Name: name}, nil, operator.Grant{Squash: config.SquashNone}); err != nil {
		t.Fatal(err)
	}
}

func replaceKey(t *testing.T, o *operator.Operator, name string) {
	t.Helper()
	if err := o.ReplaceKey(&operator.Replacement{Member: name}); err != nil {
		t.Fatal(err)
	}
}

// Signed commands change the clients, and so does a cluster.toml that a quorum of replicas has. An
// edited file at fewer replicas neither splits the group nor reverts a command.
func TestSettingsBelongToTheState(t *testing.T) {
	tier.Slow(t)
	simulateGroup(t, 4, madeByRelease011, func(t *testing.T, s *site) {
		s.start(s.Cluster, 0, 1, 2, 3)
		op1 := s.operator("op1")
		replaceKey(t, op1, "desk")
		retired := s.file()
		must(operator.Client(retired, "op1"))(t).Operator = false
		s.restart(retired, 2, 3)
		replaceKey(t, op1, "desk") // each file has two replicas, so op1 is still an operator
		s.restart(retired, 0, 1)
		if _, err := op1.Resize(0, 6000); err == nil || !strings.Contains(err.Error(), "is not an operator") {
			t.Errorf("all files have dropped op1, and its command ends with: %v", err)
		}
		if desk := must(s.operator("op2").Keys())(t)[0]; desk.Number != 2 {
			t.Errorf("a key that was replaced twice is %+v", desk)
		}
	})
}

// The replicas restart from a checkpoint that has the gateway, though their files do not.
func TestAnAddedGatewayServesUntilItIsRemoved(t *testing.T) {
	tier.Long(t)
	simulate(t, func(t *testing.T, s *site) {
		s.start(s.Cluster, 0, 1, 2, 3)
		op := s.operator("op1")
		addGateway(t, op, "laptop")
		file, key := s.file(), s.key("laptop")
		laptop := s.gateway(file, key)
		s.work(laptop.Member, 20) // past two checkpoints
		s.restart(s.Cluster, 0, 1, 2, 3)
		s.work(laptop.Member, 1)
		must(op.RemoveClient("laptop"))(t)
		s.Must(laptop.Stop())
		s.restart(file, 0) // no file brings it back
		s.awaitRefusal(file, key, 0, 1, 2, 3)
	})
}

// The new machine may use the same exports. The removal was interrupted before it had updated
// cluster.toml, and is repeated.
func TestTheOnlyGatewayIsReplacedByAnother(t *testing.T) {
	simulate(t, func(t *testing.T, s *site) {
		s.start(s.Cluster, 0, 1, 2, 3)
		must(s.operator("op1").RemoveClient("desk"))(t)
		s.save(s.Cluster)
		again := s.operator("op2")
		must(again.RemoveClient("desk"))(t)
		addGateway(t, again, "desk")
		key := s.key("desk")
		if key.Principal.ID != 103 {
			t.Errorf("the new gateway is %v, want the first unused number", key.Principal)
		}
		s.work(s.gateway(s.file(), key).Member, 1)
	})
}

func TestANewClusterTakesCommandsBeforeItsLastMachineComes(t *testing.T) {
	simulate(t, func(t *testing.T, s *site) {
		s.start(s.Cluster, 0, 1, 2)
		op := s.operator("op1")
		addGateway(t, op, "laptop")
		must(op.RemoveClient("desk"))(t)
		must(op.Resize(64<<20, 0))(t)
		s.start(s.Cluster, 3)
		s.awaitAgreement()
		if size := s.Replicas[3].Published().Files.BytesMax; size != 64<<20 {
			t.Errorf("the last replica has a file system of %d bytes", size)
		}
	})
}

// No replica needs a restart or a new cluster.toml to refuse an old key: neither one that was down
// meanwhile, nor one that has lost its disk. The gateway needs only the new key.
func TestAReplacedKeyStaysRefused(t *testing.T) {
	tier.Long(t)
	simulate(t, func(t *testing.T, s *site) {
		s.start(s.Cluster, 0, 1, 2, 3)
		old := s.key("desk")
		desk := s.gateway(s.Cluster, old)
		s.work(desk.Member, 3)
		s.Must(s.Replicas[3].Stop())
		replaceKey(t, s.operator("op1"), "desk")
		if s.mkdir(desk.Member, "once") == nil {
			t.Error("a call with the old key was answered")
		}
		s.Must(desk.Stop())
		s.awaitRefusal(s.Cluster, old, 0, 1, 2)
		desk = s.gateway(s.Cluster, s.key("desk"))
		if err := s.mkdir(desk.Member, "once"); err != nil { // it exists if the first call was executed
			t.Errorf("with the new key: %v", err)
		}

		s.start(s.Cluster, 3)
		s.awaitAgreement()
		s.awaitRefusal(s.Cluster, old, 3)

		for _, r := range s.Replicas {
			s.Must(r.Stop())
		}
		wipeStore(s.Replicas[2])
		s.start(s.Cluster, 0, 1, 2, 3)
		s.work(desk.Member, 40) // past everything that replica 2 can have voted for
		s.awaitAgreement()
		s.awaitRefusal(s.Cluster, old, 0, 1, 2, 3)
	})
}
