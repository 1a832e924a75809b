package server_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

func TestRotatedKeysAreErasedAndReplicasStartWithoutThem(t *testing.T) {
	tier.Slow(t)
	simulateChanges(t, exportToAll, func(t *testing.T, s *site) {
		s.change(4) // an idle group
		stop := s.keepWorking(s.Replicas[1].Member)
		s.change(4)
		stop()
		s.expectOnlyCurrentKeys()
		for _, file := range []*config.Cluster{s.Cluster, s.Operator().Cluster()} {
			s.restartAll(file)
			s.work(s.desk.Member, 1)
			s.awaitAgreement()
		}
	})
}

func TestFourReplicasBecomeSevenAndFourWhileUsersWork(t *testing.T) {
	tier.Long(t)
	for _, durability := range tier.Stretch([]config.Durability{config.Disk}, []config.Durability{config.Disk, config.Memory}) {
		t.Run(string(durability), func(t *testing.T) {
			simulateChanges(t, func(c *config.Cluster) { c.Durability = durability; exportToAll(c) }, func(t *testing.T, s *site) {
				stopDesk, stopMount := s.keepWorking(s.desk.Member), s.keepWorking(s.Replicas[2].Member)
				added := []*world.Replica{s.newcomer(4), s.newcomer(5), s.newcomer(6)}
				next := s.plan(7, added...)
				if got := added[0].Published(); !got.Joins() || !got.Epoch.Joining.Recent {
					t.Errorf("a newcomer that has made its offer is %+v", got.Epoch)
				}
				s.submitChange(next)
				s.work(added[2].Member, 1)
				s.expectOnlyCurrentKeys()
				if _, text := added[0].Get("/metrics"); !strings.Contains(text, "\nbfsd_replicas 7\n") || !strings.Contains(text, "\nbfsd_epoch 1\n") {
					t.Errorf("a new replica exports:\n%s", text)
				}
				s.change(4)
				stopDesk()
				stopMount()
				for _, m := range added {
					s.awaitRetirement(m)
				}
				if _, text := added[0].Get("/metrics"); !strings.Contains(text, "\nbfsd_epoch_retired 1\n") || strings.Contains(text, "bfsd_view") {
					t.Errorf("a retired replica exports:\n%s", text)
				}
				if _, err := s.Dial(t.Context(), added[0].NFS); err == nil {
					t.Error("a retired replica has its NFS port open")
				}
				for i, m := range added { // the same disks join again
					s.Must(m.Stop())
					added[i] = s.newcomerAfter(m)
				}
				s.change(7, added...)
				s.awaitAgreement()
				s.Must(s.Replicas[0].Stop())
				s.Must(s.Replicas[1].Stop())
				s.work(s.desk.Member, 1)
			})
		})
	}
}

// The gateway that slept knows only machines that are off, and one that has retired and restarted.
func TestGatewaysFollowWhenEveryReplicaIsReplaced(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, nil, func(t *testing.T, s *site) {
		addGateway(t, s.operator("op2"), "laptop")
		old, stop := s.Replicas, s.keepWorking(s.desk.Member)
		for id := range wire.ReplicaID(4) {
			s.change(4, s.newcomer(id))
			s.awaitRetirement(old[id])
			s.Must(old[id].Stop())
		}
		stop()
		s.Must(s.desk.Stop())
		s.work(s.gateway(s.Cluster, s.key("desk")).Member, 1) // it has stored the chain
		s.awaitRetirement(s.run(s.Cluster, old[0]))
		s.work(s.gateway(s.file(), s.key("laptop")).Member, 1)
		s.restartAll(s.Cluster)
		s.awaitAgreement()
	})
}

func TestADeadPrimaryIsReplacedAndRetiresWhenItReturns(t *testing.T) {
	tier.Slow(t)
	simulateChanges(t, nil, func(t *testing.T, s *site) {
		dead, successor := s.Replicas[0], s.newcomer(0)
		s.change(4) // the newcomer waits for its plan through an epoch
		s.Must(dead.Stop())
		s.work(s.desk.Member, 1)
		stop := s.keepWorking(s.desk.Member)
		s.change(4, successor)
		stop()
		s.awaitRetirement(s.run(s.Cluster, dead))
		s.Must(s.Replicas[1].Stop())
		s.work(s.desk.Member, 1)
	})
}

func TestAReplicaSleepsThroughSeveralEpochs(t *testing.T) {
	tier.Long(t)
	for _, offered := range []bool{false, true} {
		t.Run(fmt.Sprint("offered=", offered), func(t *testing.T) {
			simulateChanges(t, nil, func(t *testing.T, s *site) {
				if !offered {
					s.Must(s.Replicas[3].Stop())
				}
				next := s.plan(4)
				s.Must(s.Replicas[3].Stop())
				s.submitChange(next)
				s.change(4)
				s.change(4, s.newcomer(1))
				s.start(s.Cluster, 3)
				s.work(s.desk.Member, 40) // past everything that it can have voted for
				s.awaitAgreement()
				s.expectOnlyCurrentKeys()
				s.Must(s.Replicas[2].Stop())
				s.work(s.desk.Member, 1)
			})
		})
	}
}

func TestOffersSurviveRestarts(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, nil, func(t *testing.T, s *site) {
		successor := s.newcomer(3)
		s.plan(4, successor)
		next := s.plan(4, successor)
		if files := keyFiles(next[0]); len(files) != 2 {
			t.Errorf("after two plans, a replica has the keys %q", files)
		}
		s.restartAll(s.Cluster)
		s.Must(successor.Stop())
		s.submitChange(next)
		s.start(s.Cluster, 3)
		s.work(s.desk.Member, 40)
		s.awaitAgreement()
		s.expectOnlyCurrentKeys()
	})
}

// The newcomer must ask the others for the cluster's beginning, and those with higher numbers dial it.
func TestANewcomerThatSleptThroughItsChangeListens(t *testing.T) {
	tier.Slow(t)
	simulateChanges(t, nil, func(t *testing.T, s *site) {
		s.work(s.desk.Member, 40) // so that it fetches a checkpoint, and learns that beginning
		successor := s.newcomer(0)
		next := s.plan(4, successor)
		s.Must(successor.Stop())
		s.work(s.desk.Member, 40)
		s.submitChange(next)
		s.start(s.Cluster, 0)
		s.work(s.desk.Member, 40)
		s.awaitAgreement()
	})
}

// Replica 2 finds the key that replica 1 has offered as its own for the plan.
func TestAReplicaWhoseKeyIsTakenOffersAnother(t *testing.T) {
	tier.Slow(t)
	simulateChanges(t, nil, func(t *testing.T, s *site) {
		s.Must(s.Replicas[2].Stop())
		next := s.plan(4)
		file := keyFiles(next[1])[1]
		key := must(readKey(file))(t)
		key.Principal.ID = 2
		must(0, auth.WriteKeyFile(filepath.Join(next[2].Dir, filepath.Base(file)), key, nil))(t)
		s.start(s.Cluster, 2)
		s.AwaitOffers(next...)
		s.submitChange(next)
		s.expectOnlyCurrentKeys()
	})
}

func TestReplicasMoveToAddressesThatTheyCanBind(t *testing.T) {
	tier.Slow(t)
	simulateChanges(t, exportToAll, func(t *testing.T, s *site) {
		stopDesk, stopMount := s.keepWorking(s.desk.Member), s.keepWorking(s.Replicas[0].Member)
		move := func(hosts ...string) {
			s.Propose(func(plan *epoch.Change) {
				for i, host := range hosts {
					plan.Replicas[i] = at(host)
					plan.Replicas[i].Key = plan.From[i]
				}
			})
		}
		s.Replicas[1].Machine.AddAddress("192.0.2.50")
		move("192.0.2.250", "192.0.2.50")
		s.awaitNoOffer(s.Replicas[0], syscall.EADDRNOTAVAIL.Error())
		s.AwaitOffers(s.Replicas[1:]...)
		hosts := []string{"192.0.2.60", "192.0.2.61", "192.0.2.62", "192.0.2.63"}
		for i, m := range s.Replicas {
			m.Machine.AddAddress(hosts[i])
		}
		move(hosts...)
		s.AwaitOffers(s.Replicas...)
		if _, err := s.Dial(t.Context(), at("192.0.2.50").Peer); err == nil {
			t.Error("the address of a dropped plan is still open")
		}
		for i, m := range s.Replicas {
			m.StatusPage, m.NFS = at(hosts[i]).Status, at(hosts[i]).NFS
		}
		s.submitChange(s.Replicas)
		stopDesk()
		stopMount()
		s.work(s.Replicas[0].Member, 1)
		s.restartAll(s.Cluster)
		s.work(s.desk.Member, 1)
	})
}

func TestAReplicaMakesNoOfferForALinkThatItMightRefuse(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, s *site) {
		s.Propose(func(plan *epoch.Change) {
			plan.From[3] = auth.GenerateKey().Public()
			plan.Replicas[3].Key = plan.From[3]
		})
		s.awaitNoOffer(s.Replicas[0], "another key for replica 3")
	})
}

// Its first key file may be read-only, and so still be there.
func TestAReplicaThatHasLostItsDataHasLostItsKey(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, nil, func(t *testing.T, s *site) {
		m := s.Replicas[2]
		first := must(readKey(filepath.Join(m.Dir, "key")))(t)
		s.change(4)
		s.Must(m.Stop())
		for _, file := range []*config.Cluster{s.Cluster, s.Operator().Cluster()} {
			m.Dir = t.TempDir()
			wipeStore(m)
			must(0, auth.WriteKeyFile(filepath.Join(m.Dir, "key"), first, nil))(t)
			if err := s.failure(file, m); !errors.Is(err, clusterdir.ErrKeyLost) || !strings.Contains(err.Error(), "bfsd member replace 2") {
				t.Errorf("with the file of epoch %d: %v", file.Epoch.Number, err)
			}
		}
		must(0, os.Remove(filepath.Join(m.Dir, "key")))(t)
		s.change(4, s.newcomerAfter(m))
	})
}

// bfsd init --replace edits the file in this way.
func TestAnEditedFileReplacesAKeyInALaterEpoch(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, nil, func(t *testing.T, s *site) {
		s.change(4)
		m, file := s.Replicas[3], *s.Operator().Cluster()
		file.Replicas = slices.Clone(file.Replicas)
		s.Must(m.Stop())
		home := t.TempDir()
		must(0, clusterdir.Rekey(&file, s.Config(), wire.Principal{Role: wire.RoleReplica, ID: 3}, &file.Replicas[3].Key, home, nil))(t)
		if err := s.failure(&file, m); !strings.Contains(err.Error(), "does not belong to its public key") || len(keyFiles(m)) != 1 {
			t.Errorf("the old machine has the keys %q, and ends with: %v", keyFiles(m), err)
		}
		m.Dir = home
		wipeStore(m)
		s.restartAll(&file)
		s.work(s.desk.Member, 40)
		s.awaitAgreement()
		s.Propose(func(plan *epoch.Change) {
			plan.From[3], plan.Replicas[3].Key = file.Replicas[3].Key, file.Replicas[3].Key
		})
		s.AwaitOffers(s.Replicas...)
		s.submitChange(s.Replicas)
		s.expectOnlyCurrentKeys()
		s.work(s.desk.Member, 1)
	})
}

func TestReplicasInMemorySayWhatToDoWhenAllHaveRestarted(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, func(c *config.Cluster) { c.Durability = config.Memory }, func(t *testing.T, s *site) {
		s.change(4)
		s.restartAll(s.Cluster)
		s.Replicas[0].AwaitLog("make a new one with bfsd init")
	})
}

func TestANewReplicaRecoversInItsTurn(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, func(c *config.Cluster) { c.Recovery.PeriodS = 28 }, func(t *testing.T, s *site) {
		s.change(7, s.newcomer(4), s.newcomer(5), s.newcomer(6))
		s.Await(func() error {
			time.Sleep(time.Second) // the user's pace
			s.work(s.desk.Member, 1)
			if i := slices.IndexFunc(s.Replicas, func(m *world.Replica) bool { return m.Restarts() == 0 }); i >= 0 {
				return fmt.Errorf("replica %d has not recovered", i)
			}
			return nil
		})
		s.awaitAgreement()
	})
}

func TestTheKeysOfAnEncryptedReplicaStayEncrypted(t *testing.T) {
	tier.Long(t)
	simulate(t, func(t *testing.T, s *site) {
		m := s.Replicas[1]
		file := filepath.Join(m.Dir, "key")
		m.PassphraseFile = filepath.Join(s.Dir, "passphrase")
		encrypted := must(auth.EncodeKeyFile(must(readKey(file))(s.t), []byte("secret")))(s.t)
		must(0, errors.Join(os.WriteFile(m.PassphraseFile, []byte("secret\n"), 0o600), os.WriteFile(file, encrypted, 0o600)))(s.t)
		s.startAll()
		s.change(4)
		s.restart(s.Cluster, 1)
		s.change(4)
		if files := keyFiles(s.Replicas[1]); len(files) != 1 || !clusterdir.IsEncrypted(files[0]) {
			t.Errorf("want one encrypted key, got %q", files)
		}
	})
}

func TestAChangeErasesOnlyTheReplicasOwnReplacedKeys(t *testing.T) {
	tier.Slow(t)
	simulateChanges(t, nil, func(t *testing.T, s *site) {
		file := func(i int) string { return filepath.Join(s.Replicas[0].Dir, fmt.Sprint("key.replaced-", i)) }
		for i, cluster := range []auth.ClusterID{s.Cluster.ID, auth.NewClusterID()} {
			old := auth.Identity{Cluster: cluster, Principal: wire.Principal{Role: wire.RoleReplica}, Key: auth.GenerateKey()}
			must(0, auth.WriteKeyFile(file(1+i), old, nil))(t)
		}
		s.change(4)
		if err := os.Remove(file(2)); err != nil {
			t.Errorf("the key for another cluster is gone: %v", err)
		}
		s.expectOnlyCurrentKeys()
	})
}
