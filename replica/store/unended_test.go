package store

import (
	"errors"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/kit"
	"bfsd/replica/wire"
)

// writeBackNewestLog does what the kernel may do at any time.
func writeBackNewestLog(t *testing.T, disk vfs.FS) {
	t.Helper()
	names, err := disk.List("/store")
	kit.Must(t, err)
	logs := slices.DeleteFunc(names, func(name string) bool { return filepath.Ext(name) != ".log" })
	f, err := disk.OpenReadWrite("/store/"+slices.Max(logs), vfs.WriteCategoryUnspecified)
	kit.Must(t, err)
	kit.Must(t, f.Sync())
	kit.Must(t, f.Close())
}

func afterKill(disk *crashdisk.Disk) *crashdisk.Disk {
	return disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
}

// threeStates has the pages of the checkpoints that beforeCut writes.
var threeStates = []pageSet{{}, {1: {1}}, {1: {1}, 2: {2}}, {1: {1}, 2: {2}, 3: {3}}}

// beforeCut returns the disk of a store with durability os. Checkpoint 3 is in the second log file,
// which is written back. The first one is written back up to a checkpoint.
func beforeCut(t *testing.T, writtenBack wire.Seq) *crashdisk.Disk {
	t.Helper()
	disk, cutDone := crashdisk.New(), make(chan struct{})
	var stalled atomic.Bool
	slowTables := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if stalled.Load() && filepath.Ext(op.Path) == ".sst" {
			<-cutDone
		}
		return nil
	})
	s := withBlocks(t, Options{Dir: "/store", Durability: OS, FS: errorfs.Wrap(disk, slowTables)})
	t.Cleanup(func() {
		close(cutDone)
		_ = s.Close()
	})
	checkpoint := func(seq wire.Seq) {
		kit.Must(t, adopting(s, Meta{Seq: seq}, false, threeStates[seq].since(threeStates[seq-1])))
	}
	kit.Must(t, s.harden())
	checkpoint(1)
	if writtenBack == 1 {
		writeBackNewestLog(t, disk)
	}
	checkpoint(2)
	stalled.Store(true)
	_, err := s.db.AsyncFlush() // begins the next log file
	kit.Must(t, err)
	checkpoint(3)
	writeBackNewestLog(t, disk)
	return disk
}

// A checkpoint has only the changes since the one before, which an earlier log file may have lost.
func TestNoLogFileOutlivesTheEndOfAnEarlierOne(t *testing.T) {
	for name, writtenBack := range map[string]wire.Seq{"it is empty": 0, "it lacks its last record": 1} {
		t.Run(name, func(t *testing.T) {
			disk := beforeCut(t, writtenBack)
			for want, left := range map[wire.Seq]*crashdisk.Disk{writtenBack: disk.CrashClone(vfs.CrashCloneCfg{}), 3: afterKill(disk)} {
				again := mustOpen(t, Options{Dir: "/store", Durability: OS, FS: left, FeatureLevel: 1})
				meta, _, err := again.Meta()
				kit.Must(t, err)
				pages, err := pageSetOf(again)
				kit.Must(t, err)
				if meta.Seq != want || !pages.equal(threeStates[want]) {
					t.Errorf("checkpoint %d is left with the pages %v, want %d with %v", meta.Seq, pages, want, threeStates[want])
				}
				if doubtful := again.Condition().Doubtful(); doubtful != (want < 3) {
					t.Errorf("with checkpoint %d of 3, the condition is %+v", want, again.Condition())
				}
				kit.Must(t, again.Close())
			}
		})
	}
}

// After a power cut under durability os, the operator changes to disk, or reads the stopped replica.
// The store is refused, and a start with os still finds what is left.
func TestEveryOpenNoticesAnEmptyLogFile(t *testing.T) {
	disk := beforeCut(t, 0)
	for name, o := range map[string]Options{"disk": {Durability: Disk}, "read-only": {Durability: OS, ReadOnly: true}} {
		t.Run(name, func(t *testing.T) {
			o.Dir, o.FS, o.FeatureLevel = "/store", disk.CrashClone(vfs.CrashCloneCfg{}), 1
			s, err := Open(o)
			if err == nil {
				kit.Must(t, s.Close())
			}
			var damage *DamageError
			if !errors.As(err, &damage) || !strings.Contains(damage.What, "durability os") {
				t.Fatalf("got %v, want damage with advice", err)
			}
			o.Durability, o.ReadOnly = OS, false
			s = mustOpen(t, o)
			if !s.Condition().Doubtful() {
				t.Errorf("with durability os, the condition is %+v", s.Condition())
			}
			kit.Must(t, s.Close())
		})
	}
}

// A killed process also leaves a log file without its trailer, and the next start adds another file.
func TestKillsDuringAStartLoseNoLogFile(t *testing.T) {
	t.Run("os", func(t *testing.T) { crashDuringAStart(t, OS, afterKill) })
	t.Run("disk", func(t *testing.T) { crashDuringAStart(t, Disk, afterKill) })
	t.Run("disk, power cuts", func(t *testing.T) {
		crashDuringAStart(t, Disk, func(d *crashdisk.Disk) *crashdisk.Disk { return d.CrashClone(vfs.CrashCloneCfg{}) })
	})
}

func crashDuringAStart(t *testing.T, durability Durability, crash func(*crashdisk.Disk) *crashdisk.Disk) {
	disk := crashdisk.New()
	first := withBlocks(t, Options{Dir: "/store", Durability: durability, FS: disk})
	kit.Must(t, first.Append(1, []byte("vote")))
	kit.Must(t, flush(first))
	disk = crash(disk)
	kit.Must(t, first.Close())

	kills := make(chan *crashdisk.Disk, 1000)
	killer := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			kills <- crash(disk)
		}
		return nil
	})
	kit.Must(t, mustOpen(t, Options{Dir: "/store", Durability: durability, FS: errorfs.Wrap(disk, killer), FeatureLevel: 1}).Close())
	for kill := range len(kills) {
		left := <-kills
		for votes := 1; votes <= 2; votes++ {
			s := mustOpen(t, Options{Dir: "/store", Durability: durability, FS: left, FeatureLevel: 1})
			if got := len(records(t, s)); got != votes || s.Condition().Doubtful() {
				t.Errorf("after a kill at write %d, %d of %d votes are left: %+v", kill, got, votes, s.Condition())
			}
			kit.Must(t, s.Append(2, []byte("vote")))
			kit.Must(t, flush(s))
			left = crash(left)
			kit.Must(t, s.Close())
		}
	}
}
