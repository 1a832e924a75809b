package fsservice_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/fsstate"
	"bfsd/internal/epoch"
	"bfsd/internal/epoch/follow"
	"bfsd/internal/fsservice"
	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/simtime"
	"bfsd/internal/test/tier"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/store"
	"bfsd/replica/transfer"
)

// Only lines and timers take simulated time, so the pause shows whether a step waits for a timeout.
func TestNodesGrowShrinkAndAreReplacedWhileAUserWrites(t *testing.T) {
	for _, d := range tier.Pick([]config.Durability{config.Disk}, []config.Durability{config.Disk, config.OS, config.Memory}) {
		t.Run(string(d), func(t *testing.T) {
			atSite(t, d, func(s *site) {
				s.write(10)
				m := s.members
				for i, next := range [][]*host{
					{m[0], m[1], m[2], m[3], s.newcomer(4), s.newcomer(5), s.newcomer(6)},
					m,
					{s.newcomer(0), m[1], m[2], m[3]},
				} {
					pause := s.whileWriting(func() { s.change(next...) })
					if s.Logf("change %d: the longest file took %v", i+1, pause); pause > 400*time.Millisecond {
						s.Error("that is too long")
					}
					s.verify()
					s.checkMetrics(m[1], i+1, len(next))
				}
				if got := s.status(m[1]).Rejoin.Transfers; got != 0 {
					s.Errorf("a replica that stayed has fetched %d states", got)
				}
				if err := m[0].stop(); !errors.Is(err, replica.ErrRetired) {
					s.Errorf("the replaced replica ended with %v", err)
				}
			})
		})
	}
}

func (s *site) checkMetrics(h *host, number, replicas int) {
	s.Helper()
	families, err := h.metrics.Gather()
	s.must(err)
	gauge, links, suspects := 0, 0, map[string]bool{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			switch f.GetName() {
			case "bfsd_epoch":
				gauge = int(m.GetGauge().GetValue())
			case "bfsd_link_up":
				links++
			case "bfsd_suspicions_total":
				suspects[m.GetLabel()[0].GetValue()] = true
			}
		}
	}
	if gauge != number || links != replicas-1 || len(suspects) != links {
		s.Errorf("epoch %d has %d replicas; the metrics have epoch %d, %d links and suspicions of %v", number, replicas, gauge, links, suspects)
	}
}

func TestAGroupGrowsPromptlyBesideADeadReplica(t *testing.T) {
	tier.Long(t)
	for dead := range 2 { // the primary, and another
		atSite(t, config.Disk, func(s *site) {
			s.must(s.members[dead].stop())
			s.write(10)
			pause := s.whileWriting(func() { s.change(append(s.members, s.newcomer(4), s.newcomer(5), s.newcomer(6))...) })
			if s.Logf("the longest file took %v", pause); pause > 400*time.Millisecond {
				s.Error("that is too long")
			}
			s.start(s.members[dead])
			s.verify()
		})
	}
}

// blackout is what a power cut of all members leaves.
type blackout struct {
	written int64
	disks   []*crashdisk.Disk
	links   [][]*epoch.Link
}

// blackouts changes the keys while a user writes, and returns a blackout before each sync or rename.
// No message arrives while one is taken, because time stands still.
func (s *site) blackouts(unsyncedPercents ...int) (all []blackout) {
	var mu sync.Mutex
	rng := rand.New(rand.NewPCG(1, 2))
	cut := func(op errorfs.Op) {
		if op.Kind != errorfs.OpFileSync && op.Kind != errorfs.OpFileSyncData && op.Kind != errorfs.OpRename {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		b := blackout{written: s.written.Load()}
		for _, h := range s.members {
			b.disks = append(b.disks, h.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: unsyncedPercents[rng.IntN(len(unsyncedPercents))], RNG: rng}))
			b.links = append(b.links, h.chain.Chain().Links())
		}
		all = append(all, b)
	}
	s.write(2)
	s.plan(s.members...)
	s.onDisk.Store(&cut)
	s.whileWriting(s.order)
	s.onDisk.Store(nil)
	s.stopAll()
	return all
}

func TestAPowerCutOfAllReplicasAtEachStepOfAHandoverLosesNothing(t *testing.T) {
	tier.Long(t)
	atSite(t, config.Disk, func(s *site) {
		ends := map[uint64]int{}
		for step, b := range s.blackouts(0, 50, 100) {
			if step%4 != 0 && os.Getenv("BFSD_LONG_TESTS") == "" { // four replicas take each step
				continue
			}
			s.written.Store(b.written)
			for i, h := range s.members {
				h.disk, h.chain = b.disks[i], s.chainOf(b.links[i])
			}
			s.startAll()
			s.verify()
			ends[s.status(s.members[0]).Epoch.Number]++
			s.stopAll()
		}
		if s.Logf("power cuts by the epoch that followed: %v", ends); ends[1] < 8 {
			s.Error("too few came after the order")
		}
	})
}

func TestWithDurabilityOSAReplicaSyncsTheStateThatItSeals(t *testing.T) {
	atSite(t, config.OS, func(s *site) {
		for _, b := range s.blackouts(0) {
			for _, link := range slices.Concat(b.links...) {
				for _, seal := range link.Seals {
					left, err := store.Open(store.Options{Dir: "/store", Durability: store.OS, FS: b.disks[seal.Replica], Epoch: 1})
					s.must(err)
					meta, _, err := left.Meta()
					s.must(errors.Join(err, left.Close()))
					if meta.Seq != link.Seq {
						s.Errorf("replica %d has sealed checkpoint %d, and synced %d", seal.Replica, link.Seq, meta.Seq)
					}
				}
			}
			if len(slices.Concat(b.links...)) > 0 {
				return // later syncs would hide a missing one
			}
		}
		s.Error("no power cut came after the link")
	})
}

func TestAReplicaThatSleptThroughEpochsFetchesOnlyTheDifference(t *testing.T) {
	tier.Long(t)
	for name, knows := range map[string]int{"no link": 0, "one link": 1, "both links": 2} {
		t.Run(name, func(t *testing.T) {
			atSite(t, config.Disk, func(s *site) {
				s.write(40)
				sleeper := s.members[3]
				sleeper.cutPower()
				for range 2 {
					s.write(1)
					s.change(s.members...)
				}
				sleeper.chain = s.chainOf(s.members[0].chain.Chain().Links()[:knows])
				s.start(sleeper)
				s.await("the state of the idle epoch", func() bool { return s.status(sleeper).Root == s.status(s.members[0]).Root })
				s.verify()
				s.fetchedAtMost(sleeper, 12)
			})
		})
	}
}

func (s *site) fetchedAtMost(h *host, files uint64) {
	s.Helper()
	if got := s.status(h).Rejoin.TransferredBytes; got == 0 || got > files*siteFileBytes {
		s.Errorf("replica %d has fetched %d bytes, want those of up to %d files of %d", h.id, got, files, s.written.Load())
	}
}

func TestALinkMayComeDuringAStateTransfer(t *testing.T) {
	tier.Long(t)
	atSite(t, config.Disk, func(s *site) {
		late := s.members[3]
		s.write(10)
		late.cutPower()
		s.write(150)
		s.plan(s.members...)
		s.start(late)
		s.whileWriting(func() {
			s.await("a transfer", func() bool { return s.status(late).Rejoin.FetchedBytes > 4*siteFileBytes })
			s.order()
			_, err := late.node.Load().TransportIn(s.Context(), 1)
			s.must(err)
			if s.status(late).Rejoin.Transfers > 0 {
				s.Error("the transfer has ended before the epoch")
			}
		})
		s.verify()
		s.fetchedAtMost(late, uint64(s.written.Load())+10)
		late.cutPower()
		s.start(late)
		s.verify()
	})
}

func TestANewcomerGoesOnAfterAPowerCut(t *testing.T) {
	tier.Long(t)
	atSite(t, config.Disk, func(s *site) {
		s.must(s.members[3].stop())
		s.write(100)
		h := s.newcomer(3)
		s.plan(append(s.members[:3:3], h)...)
		var half *crashdisk.Disk
		var once sync.Once
		cut := func(errorfs.Op) {
			if blocks, err := h.disk.Stat("/store/blocks"); err == nil && blocks.Size() > 60*siteFileBytes {
				once.Do(func() { half = h.disk.CrashClone(vfs.CrashCloneCfg{}) })
			}
		}
		s.onDisk.Store(&cut)
		s.start(h)
		s.await("a recent state", func() bool { return h.joining.Load().Epoch.Joining.Recent })
		if got := h.joining.Load(); got.Stable == 0 || !got.Epoch.Joining.Admitted || got.Epoch.Joining.Bytes < 90*siteFileBytes {
			s.Errorf("the newcomer reports checkpoint %d and %+v", got.Stable, got.Epoch.Joining)
		}
		s.stopAll()
		s.onDisk.Store(nil)
		h.disk = half
		s.startAll()
		s.order()
		s.verify()
		s.fetchedAtMost(h, 60)
	})
}

func TestANewcomerBuildsOnTheStoreOfARetiredReplica(t *testing.T) {
	tier.Long(t)
	atSite(t, config.Disk, func(s *site) {
		s.write(40)
		stay, retired := s.members[:3:3], s.members[3]
		s.change(append(stay, s.newcomer(3))...)
		retired.cutPower()
		s.write(2)
		again := s.newcomer(3)
		again.disk = retired.disk
		s.change(append(stay, again)...)
		s.verify()
		s.fetchedAtMost(again, 12)
		s.stopAll()
		s.startAll()
		s.verify()
	})
}

func TestAStoreIsReadAndRunOnlyWithTheChainOfItsEpoch(t *testing.T) {
	atSite(t, config.Disk, func(s *site) {
		s.write(2)
		s.change(s.members...)
		s.stopAll()
		h := s.members[1]
		now := h.chain.Chain().Cluster()
		if at, frames, err := s.readStopped(h.disk, now); err != nil || at.CheckpointRef != now.Epoch.Start() || frames == nil {
			s.Errorf("the store has %+v with the certificate %v, want the start: %v", at, frames, err)
		}
		if _, _, err := s.readStopped(h.disk, s.first); !errors.Is(err, store.ErrEpoch) {
			s.Errorf("reading without the chain: %v", err)
		}
		h.chain = s.chainOf(nil)
		if _, err := replica.Open(s.options(h)); !errors.Is(err, store.ErrEpoch) || strings.Contains(err.Error(), "rename") {
			s.Errorf("starting without the chain: %v", err)
		}
	})
}

func (s *site) readStopped(disk vfs.FS, cluster *config.Cluster) (replica.Stored, [][]byte, error) {
	stopped, err := store.Open(store.Options{Dir: "/store", Durability: store.Disk, FS: disk, ReadOnly: true})
	s.must(err)
	defer stopped.Close()
	return replica.ReadCheckpoint(cluster, stopped, s.newService())
}

func TestAStoppedStoreExecutesNothingPastTheEndOfItsEpoch(t *testing.T) {
	tier.Long(t)
	atSite(t, config.Disk, func(s *site) {
		var last replica.Stored
		for _, b := range s.blackouts(100) {
			if len(b.links[1]) == 0 {
				at, _, err := s.readStopped(b.disks[1], s.first)
				s.must(err)
				if at.Seq > last.Seq {
					last = at
				}
			}
		}
		if end := s.members[1].chain.Chain().Cluster().Epoch.Start(); last.Root != end.Root {
			s.Errorf("the store has reached batch %d, and the epoch ended at %d with another root", last.Seq, end.Seq)
		}
	})
}

func TestACopyGoesOnInAnIdleNewEpoch(t *testing.T) {
	tier.Long(t)
	for name, probe := range map[string][]byte{"newest": nil, "up to date": fsstate.EncodeOp(&fsstate.Op{Args: &fsstate.Resolve{Path: "/"}})} {
		t.Run(name, func(t *testing.T) {
			atSite(t, config.Memory, func(s *site) {
				s.write(40)
				files := fsstate.New(fsservice.FirstConfig(s.first))
				files.ResumeRestores()
				service, change := fsservice.New(files, time.Hour), sync.OnceFunc(func() { s.change(s.members...) })
				got, err := transfer.Copy(s.Context(), transfer.CopyOptions{
					Cluster: s.first, Keys: s.keyring(s.backupKey), Service: service, Probe: probe, Log: silent, Dial: simtime.Dialer(s.T),
					Progress: func(fetched, size uint64) {
						if fetched > size/3 {
							change()
						}
					},
				})
				s.must(err)
				now := got.Chain.Cluster()
				_, err = replica.VerifyCertificate(now, got.At, replica.EncodeCertificate(got.Proof))
				s.must(err)
				if now.Epoch.Number != 1 || (got.At == now.Epoch.Start()) != (probe == nil) || service.Snapshot().Root() != got.At.Root || got.Bytes > 50*siteFileBytes {
					s.Errorf("%d bytes gave checkpoint %d of epoch %d, which began at %d", got.Bytes, got.At.Seq, now.Epoch.Number, now.Epoch.Sequence)
				}
			})
		})
	}
}

func TestASpareStoreComesBackUnlessItsSuccessorHasEnteredAnEpoch(t *testing.T) {
	tier.Long(t)
	atSite(t, config.Disk, func(s *site) {
		s.write(40)
		h := s.members[3]
		h.cutPower()
		s.change(s.members...)
		_, err := store.SetAside(h.disk, "/store", &store.DamageError{Unread: true})
		s.must(err)
		chains := []*follow.Keeper{h.chain, s.chainOf(s.members[0].chain.Chain().Links())}
		h.chain = chains[1]
		s.start(h)
		s.verify()
		s.fetchedAtMost(h, 12)

		s.must(h.stop())
		h.disk = crashdisk.New()
		s.must(h.disk.MkdirAll("/store.unread-1", 0o700)) // which stays unreadable
		for number, chain := range chains {
			h.chain = chain
			n, err := replica.Open(s.options(h))
			s.must(err)
			n.Close()
			if spare, err := store.Spare(h.disk, "/store"); err != nil || (spare != "") != (number == 0) {
				s.Errorf("in epoch %d the spare is %q (%v)", number, spare, err)
			}
		}
	})
}

func TestLostPagesComeFromTheReplicasOfTheNewEpoch(t *testing.T) {
	tier.Long(t)
	atSite(t, config.Disk, func(s *site) {
		s.write(40)
		s.change(s.members...)
		h := s.members[2]
		blocks, err := h.disk.OpenReadWrite("/store/blocks", vfs.WriteCategoryUnspecified)
		s.must(err)
		lost := make([]byte, 8*siteFileBytes)
		_, err = blocks.WriteAt(lost, 0)
		s.must(errors.Join(err, blocks.Close()))
		state, ok := h.node.Load().State(s.Context())
		if !ok {
			s.Fatal("the replica has no state")
		}
		defer state.Release()
		began, again := time.Now(), s.newService()
		s.must(again.Load(func(yield func(key, value []byte) error) error { return state.Diff(nil, yield) }))
		if took := time.Since(began); again.Snapshot().Root() != state.Root() || took == 0 {
			s.Errorf("after %v on the lines, the pages have changed, or none was lost", took)
		}
		s.verify()
	})
}
