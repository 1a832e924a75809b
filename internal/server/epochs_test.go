package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/clusterdir"
	"bfsd/internal/epoch"
	"bfsd/internal/test/simtime"
	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

func TestRotatedKeysAreErasedAndReplicasStartWithoutThem(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		c.change(4) // an idle group
		stop := c.keepWorking(c.replicas[1])
		c.change(4)
		stop()
		c.expectOnlyCurrentKeys()
		for _, file := range []*config.Cluster{c.first, c.group.Cluster()} {
			c.restartAll(file)
			c.work(c.desk, 1)
			c.awaitAgreement()
		}
	})
}

func TestFourReplicasBecomeSevenAndFourWhileUsersWork(t *testing.T) {
	for _, durability := range []config.Durability{config.Disk, config.Memory} {
		t.Run(string(durability), func(t *testing.T) {
			simulateChanges(t, func(s *site) { s.first.Durability = durability }, func(t *testing.T, c *changer) {
				stopDesk, stopMount := c.keepWorking(c.desk), c.keepWorking(c.replicas[2])
				added := []*member{c.newcomer(4), c.newcomer(5), c.newcomer(6)}
				next := c.plan(7, added...)
				if s := c.statusOf(added[0]); !s.Joins() || !s.Epoch.Joining.Recent {
					t.Errorf("a newcomer that has made its offer is %+v", s.Epoch)
				}
				c.order(next)
				c.work(added[2], 1)
				c.expectOnlyCurrentKeys()
				if _, text := get(c.web, added[0].status+"/metrics"); !strings.Contains(text, "\nbfsd_replicas 7\n") || !strings.Contains(text, "\nbfsd_epoch 1\n") {
					t.Errorf("a new replica exports:\n%s", text)
				}
				c.change(4)
				stopDesk()
				stopMount()
				for _, m := range added {
					c.awaitRetirement(m)
				}
				if _, text := get(c.web, added[0].status+"/metrics"); !strings.Contains(text, "\nbfsd_epoch_retired 1\n") || strings.Contains(text, "bfsd_view") {
					t.Errorf("a retired replica exports:\n%s", text)
				}
				if _, err := simtime.Dialer(t)(t.Context(), added[0].nfs); err == nil {
					t.Error("a retired replica has its NFS port open")
				}
				for i, m := range added { // the same disks join again
					m.stop()
					added[i] = c.newcomerIn(m.id, m.dir)
				}
				c.change(7, added...)
				c.awaitAgreement()
				c.replicas[0].stop()
				c.replicas[1].stop()
				c.work(c.desk, 1)
			})
		})
	}
}

// The gateway that slept knows only machines that are off, and one that has retired and restarted.
func TestGatewaysFollowWhenEveryReplicaIsReplaced(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		addGateway(t, c.operator("op2"), "laptop")
		old, stop := c.replicas, c.keepWorking(c.desk)
		for id := range wire.ReplicaID(4) {
			c.change(4, c.newcomer(id))
			c.awaitRetirement(old[id])
			old[id].stop()
		}
		stop()
		c.desk.stop()
		c.work(c.gateway(c.first, c.key("desk")), 1) // it has stored the chain
		c.awaitRetirement(c.run(c.first, old[0]))
		c.work(c.gateway(c.file(), c.key("laptop")), 1)
		c.restartAll(c.first)
		c.awaitAgreement()
	})
}

func TestADeadPrimaryIsReplacedAndRetiresWhenItReturns(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		dead, successor := c.replicas[0], c.newcomer(0)
		c.change(4) // the newcomer waits for its plan through an epoch
		dead.stop()
		c.work(c.desk, 1)
		stop := c.keepWorking(c.desk)
		c.change(4, successor)
		stop()
		c.awaitRetirement(c.run(c.first, dead))
		c.replicas[1].stop()
		c.work(c.desk, 1)
	})
}

func TestAReplicaSleepsThroughSeveralEpochs(t *testing.T) {
	tier.Long(t)
	for _, offered := range []bool{false, true} {
		t.Run(fmt.Sprint("offered=", offered), func(t *testing.T) {
			simulateChanges(t, nil, func(t *testing.T, c *changer) {
				if !offered {
					c.replicas[3].stop()
				}
				next := c.plan(4)
				c.replicas[3].stop()
				c.order(next)
				c.change(4)
				c.change(4, c.newcomer(1))
				c.start(c.first, 3)
				c.work(c.desk, 40) // past everything that it can have voted for
				c.awaitAgreement()
				c.expectOnlyCurrentKeys()
				c.replicas[2].stop()
				c.work(c.desk, 1)
			})
		})
	}
}

func TestOffersSurviveRestarts(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		successor := c.newcomer(3)
		c.plan(4, successor)
		next := c.plan(4, successor)
		if files := keyFiles(next[0]); len(files) != 2 {
			t.Errorf("after two plans, a replica has the keys %q", files)
		}
		c.restartAll(c.first)
		successor.stop()
		c.order(next)
		c.start(c.first, 3)
		c.work(c.desk, 40)
		c.awaitAgreement()
		c.expectOnlyCurrentKeys()
	})
}

// Replica 2 finds the key that replica 1 has offered as its own for the plan.
func TestAReplicaWhoseKeyIsTakenOffersAnother(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		c.replicas[2].stop()
		next := c.plan(4)
		file := keyFiles(next[1])[1]
		key := must(readKey(file))(t)
		key.Principal.ID = 2
		must(0, auth.WriteKeyFile(filepath.Join(next[2].dir, filepath.Base(file)), key, nil))(t)
		c.start(c.first, 2)
		c.awaitOffers(next)
		c.order(next)
		c.expectOnlyCurrentKeys()
	})
}

func TestReplicasMoveToAddressesThatTheyCanBind(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		stopDesk, stopMount := c.keepWorking(c.desk), c.keepWorking(c.replicas[0])
		move := func(hosts ...string) {
			c.propose(func(plan *epoch.Order) {
				for i, host := range hosts {
					plan.Replicas[i] = at(host)
					plan.Replicas[i].Key = plan.From[i]
				}
			})
		}
		move(foreignHost, "192.0.2.50")
		c.awaitNoOffer(c.replicas[0], "no such address")
		c.awaitOffers(c.replicas[1:])
		hosts := []string{"192.0.2.60", "192.0.2.61", "192.0.2.62", "192.0.2.63"}
		move(hosts...)
		c.awaitOffers(c.replicas)
		if _, err := simtime.Dialer(t)(t.Context(), at("192.0.2.50").Peer); err == nil {
			t.Error("the address of a dropped plan is still open")
		}
		for i, m := range c.replicas {
			m.status, m.nfs = at(hosts[i]).Status, at(hosts[i]).NFS
		}
		c.order(c.replicas)
		stopDesk()
		stopMount()
		c.work(c.replicas[0], 1)
		c.restartAll(c.first)
		c.work(c.desk, 1)
	})
}

func TestAReplicaMakesNoOfferForALinkThatItMightRefuse(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		c.propose(func(plan *epoch.Order) {
			plan.From[3] = auth.GenerateKey().Public()
			plan.Replicas[3].Key = plan.From[3]
		})
		c.awaitNoOffer(c.replicas[0], "another key for replica 3")
	})
}

// Its first key file may be read-only, and so still be there.
func TestAReplicaThatHasLostItsDataHasLostItsKey(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		m := c.replicas[2]
		first := must(readKey(filepath.Join(m.dir, "key")))(t)
		c.change(4)
		m.stop()
		for _, file := range []*config.Cluster{c.first, c.group.Cluster()} {
			m.dir = t.TempDir()
			must(0, auth.WriteKeyFile(filepath.Join(m.dir, "key"), first, nil))(t)
			if err := c.failure(file, m); !errors.Is(err, clusterdir.ErrKeyLost) || !strings.Contains(err.Error(), "bfsd member replace 2") {
				t.Errorf("with the file of epoch %d: %v", file.Epoch.Number, err)
			}
		}
		must(0, os.Remove(filepath.Join(m.dir, "key")))(t)
		c.change(4, c.newcomerIn(2, m.dir))
	})
}

// bfsd init --replace edits the file in this way.
func TestAnEditedFileReplacesAKeyInALaterEpoch(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		c.change(4)
		m, file := c.replicas[3], *c.group.Cluster()
		file.Replicas = slices.Clone(file.Replicas)
		m.stop()
		home := t.TempDir()
		must(0, clusterdir.Rekey(&file, c.path(), wire.Principal{Role: wire.RoleReplica, ID: 3}, &file.Replicas[3].Key, home, nil))(t)
		if err := c.failure(&file, m); !strings.Contains(err.Error(), "does not belong to its public key") || len(keyFiles(m)) != 1 {
			t.Errorf("the old machine has the keys %q, and ends with: %v", keyFiles(m), err)
		}
		m.dir = home
		c.restartAll(&file)
		c.work(c.desk, 40)
		c.awaitAgreement()
		c.propose(func(plan *epoch.Order) {
			plan.From[3], plan.Replicas[3].Key = file.Replicas[3].Key, file.Replicas[3].Key
		})
		c.awaitOffers(c.replicas)
		c.order(c.replicas)
		c.expectOnlyCurrentKeys()
		c.work(c.desk, 1)
	})
}

func TestReplicasInMemorySayWhatToDoWhenAllHaveRestarted(t *testing.T) {
	simulateChanges(t, func(s *site) { s.first.Durability = config.Memory }, func(t *testing.T, c *changer) {
		c.change(4)
		c.restartAll(c.first)
		c.awaitLog(c.replicas[0], "make a new one with bfsd init")
	})
}

func TestANewReplicaRecoversInItsTurn(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, func(s *site) { s.first.Recovery.PeriodS = 28 }, func(t *testing.T, c *changer) {
		c.change(7, c.newcomer(4), c.newcomer(5), c.newcomer(6))
		c.await(func() error {
			c.work(c.desk, 1)
			if i := slices.IndexFunc(c.replicas, func(m *member) bool { return m.restarts.Load() == 0 }); i >= 0 {
				return fmt.Errorf("replica %d has not recovered", i)
			}
			return nil
		})
		c.awaitAgreement()
	})
}

func TestTheKeysOfASealedReplicaStaySealed(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, func(s *site) {
		m := s.replicas[1]
		file := filepath.Join(m.dir, "key")
		m.passphraseFile = filepath.Join(s.dir, "passphrase")
		sealed := must(auth.EncodeKeyFile(must(readKey(file))(s.t), []byte("secret")))(s.t)
		must(0, errors.Join(os.WriteFile(m.passphraseFile, []byte("secret\n"), 0o600), os.WriteFile(file, sealed, 0o600)))(s.t)
	}, func(t *testing.T, c *changer) {
		c.change(4)
		c.restart(c.first, 1)
		c.change(4)
		if files := keyFiles(c.replicas[1]); len(files) != 1 || !clusterdir.Sealed(files[0]) {
			t.Errorf("want one sealed key, got %q", files)
		}
	})
}

func TestAChangeErasesOnlyTheReplicasOwnReplacedKeys(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		file := func(i int) string { return filepath.Join(c.replicas[0].dir, fmt.Sprint("key.replaced-", i)) }
		for i, cluster := range []auth.ClusterID{c.first.ID, auth.NewClusterID()} {
			old := auth.Identity{Cluster: cluster, Principal: wire.Principal{Role: wire.RoleReplica}, Key: auth.GenerateKey()}
			must(0, auth.WriteKeyFile(file(1+i), old, nil))(t)
		}
		c.change(4)
		if err := os.Remove(file(2)); err != nil {
			t.Errorf("the key for another cluster is gone: %v", err)
		}
		c.expectOnlyCurrentKeys()
	})
}
