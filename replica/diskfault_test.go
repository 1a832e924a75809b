package replica_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/scrape"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/store"
)

var (
	writes = []errorfs.OpKind{errorfs.OpCreate, errorfs.OpReuseForWrite, errorfs.OpFileWrite, errorfs.OpFileWriteAt, errorfs.OpFilePreallocate}
	syncs  = []errorfs.OpKind{errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo}
	reads  = []errorfs.OpKind{errorfs.OpFileRead, errorfs.OpFileReadAt}
)

// intercept runs a function before each operation of a replica's disk; nil repairs the disk.
func intercept(r *world.Replica, before func(errorfs.Op) error) {
	r.Disk.Set(func(s *crashdisk.State) { s.Before = before })
}

// breakDisk fails some kinds of operations on the files whose names have a suffix.
func breakDisk(r *world.Replica, err error, kinds []errorfs.OpKind, suffix string) {
	intercept(r, func(op errorfs.Op) error {
		switch {
		case !slices.Contains(kinds, op.Kind) || !strings.HasSuffix(op.Path, suffix):
			return nil
		case slices.Contains(reads, op.Kind):
			return &os.PathError{Op: "read", Path: op.Path, Err: err} // as *os.File reports it
		}
		return err
	})
}

func waitForDisks(w *world.World, timeout time.Duration) {
	w.Options.Node = func(_ *world.Replica, o *replica.Options) { o.ReadPatience = timeout }
}

// stores lists the stores on a replica's disk.
func stores(w *world.World, r *world.Replica) []string {
	w.T.Helper()
	names, err := r.Disk.State().Content.List("/")
	w.Must(err)
	slices.Sort(names)
	return names
}

// faultCount reads the last process's metric for a kind of disk fault.
func faultCount(w *world.World, r *world.Replica, fault string) float64 {
	w.T.Helper()
	faults := scrape.Gather(w.T, r.Metrics()).ByLabel("bfsd_store_faults_total")
	return faults[strings.ReplaceAll(fault, " ", "_")] // a kind appears with its first fault
}

// expectSound checks that a replica has found no damage at its start, and has missed no page since.
func expectSound(w *world.World, r *world.Replica) {
	w.T.Helper()
	if damage, lost := r.Node().Damage(), faultCount(w, r, "lost page"); len(damage) > 0 || lost > 0 {
		w.T.Fatalf("%s reports the damage %+v, and %g lost pages", r.Name, damage, lost)
	}
}

// A replica that cannot write stops by itself and says why and what to do. The others go on, and once the disk works
// again the replica returns with everything it had promised.
func TestAReplicaThatCannotWriteStops(t *testing.T) {
	tier.Long(t)
	for i, tc := range []struct {
		fault  string
		err    error
		kinds  []errorfs.OpKind
		file   string // "": all
		advice string
	}{
		{"full disk", syscall.ENOSPC, writes, "", "make room"},
		{"read-only file system", syscall.EROFS, writes, "", "mount it writable"},
		{"input/output error", syscall.EIO, writes, "", "the disk failed"},
		{"input/output error", syscall.EIO, syncs, "", "the disk failed"},
		{"full disk", syscall.ENOSPC, writes, "blocks", "make room"},
		{"input/output error", syscall.EIO, syncs, "blocks", "the disk failed"},
	} {
		for _, victim := range tier.Stretch([]int{i % 2 * 2}, []int{0, 2}) { // the primary, a backup
			t.Run(fmt.Sprintf("%s, %v %s, replica %d", tc.fault, tc.kinds[0], tc.file, victim), func(t *testing.T) {
				world.Run(t, servers(config.Disk, 8), func(t *testing.T, w *world.World) {
					u, r := newUser(w), w.Replicas[victim]
					u.write(10)
					w.AwaitEqual()
					breakDisk(r, tc.err, tc.kinds, tc.file)
					u.write(10)
					if err := r.Wait(); !errors.Is(err, world.ErrFatal) || !strings.Contains(err.Error(), tc.advice) {
						t.Errorf("it stops with %v, without the advice %q", err, tc.advice)
					}
					if faultCount(w, r, tc.fault) == 0 {
						t.Errorf("the metric does not name the fault %q", tc.fault)
					}
					if log := r.Log(); !strings.Contains(log, "fault=") || !strings.Contains(log, tc.fault) {
						t.Error("the log does not name the fault")
					}
					intercept(r, nil)
					u.write(5)
					w.Must(r.Start())
					u.write(5)
					u.expect(30)
					expectSound(w, r)
				})
			})
		}
	}
}

// fillStores leaves stopped replicas with 20 files in blocks, tables and logs.
func fillStores(w *world.World) *user {
	w.T.Helper()
	u := newUser(w)
	u.write(10)
	u.checkpoint()
	w.Stop()
	w.Start() // makes tables
	u.write(10)
	w.AwaitEqual()
	w.Stop()
	return u
}

// Data that stay unreadable, as on a bad sector, are fetched from the others, and the replica does not vote before that
// is safe. After that it never takes the old store back.
func TestUnreadableDataAreFetched(t *testing.T) {
	tier.Long(t)
	for _, ext := range []string{".log", ".sst"} {
		t.Run(ext, func(t *testing.T) {
			world.Run(t, servers(config.Disk, 4), func(t *testing.T, w *world.World) {
				u, r := fillStores(w), w.Replicas[1]
				waitForDisks(w, 50*time.Millisecond)
				breakDisk(r, syscall.EIO, reads, ext)
				w.Start()
				damage, counted := r.Node().Damage(), faultCount(w, r, "database_damaged")
				if len(damage) == 0 || !strings.Contains(damage[0].What, "input/output error") || counted == 0 {
					t.Errorf("damage %+v, metric %g", damage, counted)
				}
				if !strings.Contains(r.Log(), "was set aside") {
					t.Error("the log does not say that the store was set aside")
				}
				u.write(10)
				w.AwaitEqual()
				intercept(r, nil)
				w.Must(r.Stop())
				w.Must(r.Start())
				u.write(5)
				u.expect(35)
				if names := stores(w, r); !slices.Equal(names, []string{"store", "store.damaged-2"}) {
					t.Errorf("the disk has %q", names)
				}
			})
		})
	}
}

// A storage network that is away for a moment, while all replicas start, costs that moment and nothing else.
func TestReplicasWaitForADiskThatCannotBeRead(t *testing.T) {
	tier.Long(t)
	world.Run(t, servers(config.Disk, 4), func(t *testing.T, w *world.World) {
		u := fillStores(w)
		for _, r := range w.Replicas {
			breakDisk(r, syscall.EIO, reads, "")
			r.Launch()
			w.Until(r.Name+" to complain", func() bool { return strings.Contains(r.Log(), "the disk cannot be read at the moment") })
		}
		for _, r := range w.Replicas {
			intercept(r, nil)
			w.Until(r.Name+" to start", func() bool { return r.Node() != nil })
			expectSound(w, r)
			if doubt, counted := r.Node().Info().Doubt, faultCount(w, r, "unreadable"); doubt || counted == 0 {
				t.Errorf("%s: in doubt %t, %g faults counted", r.Name, doubt, counted)
			}
		}
		u.expect(20)
	})
}

// If the storage is away for longer than the replicas wait, more of them than the group tolerates begin anew, and cannot
// help each other. They take their old stores back once these can be read.
func TestSoundStoresThatWereSetAsideComeBack(t *testing.T) {
	tier.Long(t)
	world.Run(t, servers(config.Disk, 4), func(t *testing.T, w *world.World) {
		u, victims := fillStores(w), w.Replicas[:3]
		waitForDisks(w, 60*time.Millisecond)
		for round := range 2 {
			for _, r := range victims {
				breakDisk(r, syscall.EIO, reads, ".sst") // what is new can be read
				w.Must(r.Start())
				if names := stores(w, r); !slices.Contains(names, "store.unread-1") {
					t.Fatalf("round %d: %s has not set its store aside: %q", round, r.Name, names)
				}
			}
			for _, r := range victims {
				intercept(r, nil)
			}
			w.Must(w.Replicas[3].Start())
			for _, r := range victims {
				w.Until(r.Name+" to notice that its store can be read again", func() bool { return r.Restarts() > round && r.Node() != nil })
				expectSound(w, r)
			}
			u.write(5)
			u.expect(25 + 5*round)
			w.Stop()
		}
	})
}

// A replica whose disk is full or read-only at the start says so and leaves its store alone.
func TestAReplicaDoesNotStartWhereItCannotWrite(t *testing.T) {
	tier.Long(t)
	for _, tc := range []struct {
		err    error
		advice string
	}{
		{syscall.ENOSPC, "make room"},
		{syscall.EROFS, "mount it writable"},
		{syscall.EACCES, "may not write"},
	} {
		t.Run(tc.err.Error(), func(t *testing.T) {
			world.Run(t, servers(config.Disk, 8), func(t *testing.T, w *world.World) {
				u, r := newUser(w), w.Replicas[1]
				u.write(8)
				w.Must(r.Stop())
				breakDisk(r, tc.err, writes, "")
				r.Launch()
				if err := r.Wait(); err == nil || !strings.Contains(err.Error(), tc.advice) {
					t.Fatalf("the advice %q is missing: %v", tc.advice, err)
				}
				intercept(r, nil)
				w.Must(r.Start())
				u.write(3)
				u.expect(11)
				expectSound(w, r)
			})
		})
	}
}

func TestASlowDiskIsReportedAndDelaysNoOtherReplica(t *testing.T) {
	tier.Slow(t)
	world.Run(t, servers(config.Disk, 8), func(t *testing.T, w *world.World) {
		u, r := newUser(w), w.Replicas[2]
		u.write(5)
		r.Disk.Set(func(s *crashdisk.State) { s.Flush = store.SlowSync + store.SlowSync/5 })
		began := time.Now()
		u.write(15)
		if took := time.Since(began); took > 2*store.SlowSync {
			t.Errorf("15 files took %v beside one slow disk", took)
		}
		w.Until("a slow sync to be counted", func() bool { return faultCount(w, r, "slow_sync") > 0 })
		r.Disk.Set(func(s *crashdisk.State) { s.Flush = 0 })
		u.write(5)
		u.expect(25)
		if !strings.Contains(r.Log(), "the disk is slow") {
			t.Error("the log does not say that the disk is slow")
		}
	})
}

// A log torn by a power cut is normal, not damage.
func TestATornLogIsNormal(t *testing.T) {
	tier.Slow(t)
	world.Run(t, servers(config.Disk, 8), func(t *testing.T, w *world.World) {
		u, r := newUser(w), w.Replicas[3]
		w.AwaitEqual()
		for _, percent := range []int{0, 50, 100} {
			u.write(9)
			r.CutPower(percent)
			u.write(3)
			w.Must(r.Start())
			if r.Node().Info().Doubt {
				t.Errorf("with %d %% of the unsynced data left, it is in doubt", percent)
			}
			u.write(5)
			u.verify()
			expectSound(w, r)
		}
	})
}
