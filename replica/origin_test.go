package replica_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/fsstate"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/server/fsservice"
	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/epoch/follow"
	"bfsd/replica/store"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// twice is a world whose victims lose all that they have, and begin the cluster anew.
type twice struct {
	mishap
	survivors []*world.Replica
	second    *user // of the second beginning
}

// beginTwice runs a test in a stopped world. The replicas that are not named are the victims.
func beginTwice(t *testing.T, name string, o world.Options, survivors []int, test func(*twice)) {
	t.Helper()
	o.Clients = []string{"user", "later"}
	t.Run(name, func(t *testing.T) {
		world.Run(t, stopped(o), func(_ *testing.T, w *world.World) {
			m := &twice{mishap: mishap{user: &user{w: w}}}
			for i, r := range w.Replicas {
				if slices.Contains(survivors, i) {
					m.survivors = append(m.survivors, r)
				} else {
					m.victims = append(m.victims, r)
				}
			}
			test(m)
		})
	})
}

func (m *twice) stopSurvivors() {
	for _, r := range m.survivors {
		m.w.Must(r.Stop())
	}
}

// beginAnew gives the victims empty disks, and writes some files there.
func (m *twice) beginAnew(files int) {
	m.restart(m.deleteStore, m.deleteRecord)
	m.second = &user{w: m.w, client: m.w.Client("later")}
	m.second.begun.Store(1000)
	m.second.write(files)
}

// expectStop checks that the survivors stop by themselves, with all files.
func (m *twice) expectStop() {
	m.w.T.Helper()
	for _, r := range m.survivors {
		m.w.Until(r.Name+" to stop", func() bool { return !r.Running() })
		err := r.Wait()
		if !errors.Is(err, replica.ErrBegunTwice) {
			m.w.T.Fatalf("%s has ended with %v", r.Name, err)
		}
		m.expectKept(r)
	}
}

// expectKept reads a store as bfsd backup create --stopped does.
func (m *twice) expectKept(r *world.Replica) {
	m.w.T.Helper()
	s, err := store.Open(store.Options{FS: r.Disk.Mount(), Dir: world.StoreDir, Durability: store.Disk, ReadOnly: true})
	m.w.Must(err)
	defer s.Close()
	service := fsservice.New(fsstate.New(fsservice.FirstConfig(m.w.Cluster)), 0)
	cluster := m.w.Cluster
	if s.Epoch() > 0 {
		epochs, err := follow.Open(cluster, clusterdir.Chain(r.Dir, cluster))
		m.w.Must(err)
		cluster = epochs.Chain().Cluster()
	}
	_, _, err = replica.ReadStopped(cluster, s, service, func(wire.CheckpointRef, [][]byte) {})
	m.w.Must(err)
	m.w.Must(m.findIn(service.Snapshot()))
}

// returnTwice starts the survivors as a service manager does: again after they have stopped.
func (m *twice) returnTwice() {
	m.w.T.Helper()
	for range 2 {
		for _, r := range m.survivors {
			r.Launch()
		}
		m.expectStop()
	}
	m.second.write(1)
	m.second.verify()
}

// forgetOrigin makes a stopped replica's store one of release 0.11.
func forgetOrigin(w *world.World, r *world.Replica) {
	w.T.Helper()
	db, err := pebble.Open(world.StoreDir, &pebble.Options{FS: r.Disk.Mount(), Logger: quietPebble{pebble.DefaultLogger}})
	w.Must(err)
	w.Must(errors.Join(db.Delete([]byte("h"), pebble.Sync), db.Close()))
}

type quietPebble struct{ pebble.Logger }

func (quietPebble) Infof(string, ...any) {}

func TestAReplicaThatMeetsAnotherBeginningStopsAndKeepsItsStore(t *testing.T) {
	tier.Check(t)
	four, seven := servers(config.Disk, 32), servers(config.Disk, 32)
	seven.Replicas = 7
	beginTwice(t, "the others are ahead", four, []int{3}, func(m *twice) {
		m.age()
		m.stopSurvivors()
		m.beginAnew(1)
		for m.w.Replicas[1].Status().Stable < 5*32 {
			m.second.write(8)
		}
		m.w.Must(m.w.Replicas[0].Stop()) // and in a later view
		m.w.Must(m.w.Replicas[0].Start())
		m.returnTwice()
		if log := m.w.Replicas[1].Log(); !strings.Contains(log, "another beginning of this cluster") {
			m.w.T.Errorf("the others do not name the cause:\n%s", log)
		}
		if got := m.w.Replicas[1].Status().OtherBeginning; !slices.Equal(got, []uint32{3}) {
			m.w.T.Errorf("the status names %v", got)
		}

		m.setAside(m.survivors[0])
		m.w.Must(m.survivors[0].Start())
		awaitVoting(m.w, 3)
		m.second.verify()
		m.w.Until("the others to forget it", func() bool { return m.w.Replicas[1].Status().OtherBeginning == nil })
	})
	beginTwice(t, "the others are behind", four, []int{0}, func(m *twice) {
		m.age()
		for range 3 {
			m.write(1)
			m.checkpoint()
		}
		m.survivors[0].Kill()
		m.beginAnew(1)
		m.returnTwice()
	})
	beginTwice(t, "seven replicas", seven, []int{0, 1}, func(m *twice) {
		m.age()
		m.stopSurvivors()
		m.beginAnew(1)
		m.returnTwice()
	})
	beginTwice(t, "restored twice", four, []int{3}, func(m *twice) {
		found(m.w, someState(100))
		m.begin()
		m.stopSurvivors()
		m.beginAnew(1)
		m.returnTwice()
	})
	beginTwice(t, "a store of an earlier release", four, []int{3}, func(m *twice) {
		m.age()
		m.stopSurvivors()
		forgetOrigin(m.w, m.survivors[0])
		m.beginAnew(1)
		m.returnTwice()
	})
	beginTwice(t, "cut off meanwhile", four, []int{3}, func(m *twice) {
		m.age()
		m.w.AwaitEqual()
		heal := cutOff(m.w, m.survivors[0])
		m.beginAnew(1)
		heal()
		m.expectStop()
	})
}

// Without a checkpoint the replica cannot make the others wait. As their primary it is replaced, and
// their NEW-VIEW would fill its log with null requests.
func TestAReplicaWithoutACheckpointTakesNoPartInAnotherBeginning(t *testing.T) {
	tier.Check(t)
	for _, survivor := range []int{0, 1, 3} {
		beginTwice(t, fmt.Sprint("replica ", survivor), servers(config.Disk, 128), []int{survivor}, func(m *twice) {
			m.begin()
			m.w.Stop()
			time.Sleep(time.Minute) // simulated: the old proposals are too old to be accepted again
			m.w.Must(m.survivors[0].Start())
			m.beginAnew(1)
			m.expectStop()
		})
	}
}

func TestTheFirstBeginningGoesOnWhenItsDisksAreBack(t *testing.T) {
	tier.Check(t)
	beginTwice(t, "not mounted", servers(config.Disk, 32), []int{3}, func(m *twice) {
		m.age()
		m.w.Stop()
		disks := map[*world.Replica]*crashdisk.Disk{}
		for _, r := range m.victims {
			disks[r] = r.Disk.State().Content.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 0})
		}
		m.beginAnew(1)
		m.returnTwice()
		m.second.client.Close() // its queue for replica 3 still has requests
		m.restart(func(r *world.Replica) { r.Disk.Set(func(s *crashdisk.State) { s.Content = disks[r] }) })
		m.w.Must(m.survivors[0].Start())
		m.expectFiles()
	})
}

// The link that ends an epoch of the second beginning is valid for the first one, too.
func TestALaterEpochOfAnotherBeginningCostsNoLog(t *testing.T) {
	tier.Check(t)
	beginTwice(t, "new keys", servers(config.Disk, 32), []int{3}, func(m *twice) {
		m.age()
		m.stopSurvivors()
		m.beginAnew(1)
		m.w.Change(m.w.Replicas...)
		stored := m.w.Replicas[0].Dir
		chain, err := os.ReadFile(clusterdir.Chain(stored, m.w.Cluster))
		m.w.Must(err)
		m.w.Must(os.WriteFile(clusterdir.Chain(m.survivors[0].Dir, m.w.Cluster), chain, 0o600)) // as from a replica that claims nothing
		m.returnTwice()
	})
}

func TestAReplicaTakesNoLinkOfAnotherBeginning(t *testing.T) {
	tier.Check(t)
	refuses := func(m *twice) {
		m.w.T.Helper()
		m.returnTwice()
		_, err := os.Stat(clusterdir.Chain(m.survivors[0].Dir, m.w.Cluster))
		if !errors.Is(err, os.ErrNotExist) {
			m.w.T.Errorf("it has stored a chain: %v", err)
		}
	}
	beginTwice(t, "new keys", servers(config.Disk, 32), []int{3}, func(m *twice) {
		m.age()
		m.stopSurvivors()
		m.beginAnew(1)
		m.w.Change(m.w.Replicas...)
		refuses(m)
		for _, r := range m.victims {
			if got := r.Status().OtherBeginning; !slices.Equal(got, []uint32{3}) {
				m.w.T.Errorf("%s names %v", r.Name, got)
			}
		}
	})
	beginTwice(t, "replaced", servers(config.Disk, 32), []int{3}, func(m *twice) {
		m.age()
		m.stopSurvivors()
		m.beginAnew(1)
		m.w.Change(append(slices.Clone(m.victims), m.w.Newcomer(3))...)
		refuses(m)
	})
}

// The others have lost the chain with their disks, and have their first keys, as from a read-only mount.
func TestAnEarlierEpochOfAnotherBeginningChangesNothing(t *testing.T) {
	tier.Check(t)
	beginTwice(t, "new keys", servers(config.Disk, 32), []int{3}, func(m *twice) {
		keys := m.w.T.TempDir()
		m.w.Must(os.CopyFS(keys, os.DirFS(m.w.Dir)))
		m.begin()
		m.w.Change(m.w.Replicas...)
		m.write(2)
		m.w.AwaitEqual()
		m.w.Stop()
		m.client.Close()
		m.restart(m.deleteStore, func(r *world.Replica) {
			r.Dir = filepath.Join(keys, filepath.Base(r.Dir))
			m.w.Must(os.Chmod(filepath.Join(r.Dir, "key"), 0o600))
		})
		second := &user{w: m.w, client: m.w.Client("later")}
		second.write(40)
		m.survivors[0].Launch()
		m.expectStop()
		for _, r := range m.victims { // with the chain they would have no keys
			_, err := os.Stat(clusterdir.Chain(r.Dir, m.w.Cluster))
			if !r.Running() || err == nil {
				m.w.T.Errorf("%s has followed the chain", r.Name)
			}
		}
	})
}

// suspicious is a follow.Beginning with which every claim conflicts.
type suspicious struct{}

func (suspicious) Claim() []byte                   { return nil }
func (suspicious) Conflicts([]byte, int, int) bool { return true }

// A replica that starts as a retired one has no node, and hands out the chain.
func TestARetiredReplicaNamesItsBeginning(t *testing.T) {
	tier.Check(t)
	beginTwice(t, "restarted", servers(config.Disk, 32), []int{3}, func(m *twice) {
		m.begin()
		retired := m.survivors[0]
		m.w.Change(append(slices.Clone(m.victims), m.w.Newcomer(3))...)
		retired.AwaitLog("this replica is retired")
		m.w.Stop()
		retired.Launch()
		ask := func(b follow.Beginning) uint64 {
			k, err := follow.Open(m.w.Cluster, "")
			m.w.Must(err)
			if b != nil {
				k.SetBeginning(b)
			}
			_ = k.Refresh(m.w.Context(), m.w.Dial) // the epoch shows the outcome
			return k.Chain().Epoch()
		}
		m.w.Until("its chain", func() bool { return ask(nil) == 1 })
		if ask(suspicious{}) != 0 {
			m.w.T.Error("its answer has no claim")
		}
	})
}

func TestANewcomerKeepsTheStoreOfAnotherBeginning(t *testing.T) {
	tier.Check(t)
	beginTwice(t, "same disk", servers(config.Disk, 32), []int{3}, func(m *twice) {
		m.age()
		m.stopSurvivors()
		m.beginAnew(1)
		for m.w.Replicas[1].Status().Stable < 3*32 {
			m.second.write(8)
		}
		newcomer := m.w.Newcomer(3)
		newcomer.Disk.Set(func(s *crashdisk.State) { s.Content = m.survivors[0].Disk.State().Content })
		m.w.Propose(func(plan *epoch.Change) { plan.Replicas[3] = newcomer.Planned })
		m.survivors = []*world.Replica{newcomer}
		m.returnTwice()
	})
}

func TestAReplicaInMemoryJoinsAnotherBeginning(t *testing.T) {
	tier.Check(t)
	beginTwice(t, "cut off", servers(config.Memory, 32), []int{3}, func(m *twice) {
		m.age()
		heal := cutOff(m.w, m.survivors[0])
		m.restart()
		second := &user{w: m.w, client: m.w.Client("later")}
		second.write(1)
		heal()
		m.w.Until("a restart", func() bool { return m.survivors[0].Restarts() == 1 })
		second.verify()
	})
}

// A replica that has fetched its state has not seen the first batch. Nor has any replica, in a cluster
// that began with an earlier release.
func TestAReplacedDiskLearnsTheBeginning(t *testing.T) {
	tier.Check(t)
	for _, upgraded := range []bool{false, true} {
		beginTwice(t, fmt.Sprint("upgraded ", upgraded), servers(config.Disk, 32), []int{3}, func(m *twice) {
			m.age()
			for _, r := range m.w.Replicas {
				if upgraded {
					m.w.Must(r.Stop())
					forgetOrigin(m.w, r)
					m.w.Must(r.Start())
				}
			}
			mishap{m.user, m.survivors}.restart(m.deleteStore)
			awaitVoting(m.w, 3)
			m.expectFiles()
			m.stopSurvivors()
			m.beginAnew(1)
			m.returnTwice()
		})
	}
}

// The others know the exact origin, and the store of the earlier release only a bound for it.
func TestAStoreOfAnEarlierReleaseGoesOnInItsOwnHistory(t *testing.T) {
	tier.Check(t)
	withMishap(t, "upgraded", config.Disk, 0b1000, func(m mishap) {
		m.age()
		m.restart(func(r *world.Replica) { forgetOrigin(m.w, r) })
		m.w.Must(m.w.Replicas[2].Stop())
		m.expectFiles()
	})
}

func TestALiarStopsNobody(t *testing.T) {
	tier.Check(t)
	world.Run(t, stopped(servers(config.Disk, 32)), func(t *testing.T, w *world.World) {
		self := wire.Principal{Role: wire.RoleReplica, ID: 3} // which dials all others
		liar, err := transport.New(transport.Config{
			Self: self, Keys: w.Keyring(w.Identities[3]), Peers: transport.Peers(w.Cluster, self), Dial: w.Dial, Log: slog.New(slog.DiscardHandler),
			Handler: func(wire.Principal, []byte) {}, Greeted: func(wire.Principal) bool { return true },
		})
		w.Must(err)
		defer liar.Close()
		liar.Greet(wire.Encode(&wire.Origin{Time: 1, Exact: true}))
		liar.Start()
		for _, r := range w.Replicas[:3] {
			r.Launch()
		}
		u := newUser(w)
		for _, lie := range []wire.Origin{{Time: 1}, {Time: 1 << 62, Exact: true}, {Time: 1 << 63, Exact: true}, {}} {
			u.write(1)
			liar.Greet(wire.Encode(&lie))
		}
		u.expect(4)
	})
}

// cutOff separates a replica from all machines, until heal is called.
func cutOff(w *world.World, r *world.Replica) (heal func()) {
	set := func(cut bool) {
		for _, m := range w.Machines {
			if m != r.Machine {
				w.Net.Set(m, r.Machine, func(l *simnet.Line) { l.Cut = cut })
				w.Net.Set(r.Machine, m, func(l *simnet.Line) { l.Cut = cut })
			}
		}
	}
	set(true)
	return func() { set(false) }
}
