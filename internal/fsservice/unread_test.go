package fsservice

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/fsstate"
	"bfsd/internal/test/simtime"
	"bfsd/internal/test/tier"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/store"
)

// away is a storage network: while it is set, no table can be read, except those that were just written and are in the machine's cache.
type away struct{ atomic.Bool }

func (a *away) String() string { return "storage network" }

func (a *away) MaybeError(op errorfs.Op) error {
	if a.Load() && (op.Kind == errorfs.OpFileReadAt || op.Kind == errorfs.OpFileRead) && filepath.Ext(op.Path) == ".sst" && filepath.Base(filepath.Dir(op.Path)) != "checkpoint" {
		return &os.PathError{Op: "read", Path: op.Path, Err: syscall.EIO}
	}
	return nil
}

// files returns the group's files.
func (g *group) files(call func(fsstate.Args) fsstate.Result) (files []fsstate.Handle) {
	root := call(&fsstate.Resolve{Path: "/"}).(*fsstate.LookupResult).Object
	for _, e := range call(&fsstate.ReadDir{Dir: root, Plus: true}).(*fsstate.ReadDirResult).Entries {
		if e.Name != "." && e.Name != ".." {
			files = append(files, fsstate.Handle{Ino: e.Ino, Gen: e.Gen})
		}
	}
	return files
}

// pagesIn counts the pairs in a stopped replica's store.
func (g *group) pagesIn(i int, dir string) (pages int) {
	s, err := store.Open(store.Options{Dir: dir, Durability: store.Disk, ReadOnly: true})
	if err != nil {
		g.b.Fatalf("replica %d: %v", i, err)
	}
	defer s.Close()
	if err := s.Pages(func(_, _ []byte) error { pages++; return nil }); err != nil {
		g.b.Fatal(err)
	}
	return pages
}

// The storage network of all machines fails for two seconds while a user writes a part of a page.
func TestAMomentWithoutStorageDelaysAWrite(t *testing.T) {
	tier.Long(t)
	simtime.Test(t, func(t *testing.T) {
		tunables := config.DefaultTunables()
		tunables.CheckpointInterval = 512
		g := tunedGroup(t, 24, tunables)
		network := &away{}
		g.memory, g.disk = 1<<20, errorfs.Wrap(vfs.Default, network)
		dirs, nodes, stops, before := make([]string, 4), make([]*replica.Node, 4), make([]func(), 4), make([]int, 4)
		for i := range dirs {
			dirs[i] = filepath.Join(t.TempDir(), "store")
			g.open(i, dirs[i], g.genesis).Close()
			before[i] = g.pagesIn(i, dirs[i])
			nodes[i] = g.open(i, dirs[i], g.genesis)
			stops[i] = g.run(nodes[i])
		}
		user := g.dial()
		file := g.files(g.callsOf(user))[1]
		network.Store(true)
		back := time.AfterFunc(2*time.Second, func() { network.Store(false) }) // the fault under test
		defer back.Stop()
		ctx, cancel := context.WithTimeout(t.Context(), 75*time.Second)
		defer cancel()
		began := time.Now()
		_, err := user.Invoke(ctx, fsstate.EncodeOp(&fsstate.Op{Args: &fsstate.Write{Object: file, Offset: 3<<20 + 1, Data: []byte("x")}}), false)
		if took := time.Since(began); err != nil || took > 30*time.Second {
			t.Errorf("after two seconds without storage, a write took %v: %v", took, err)
		}
		for i, stop := range stops {
			select {
			case <-nodes[i].Reopen():
				t.Errorf("replica %d gives up", i)
			default:
			}
			stop()
			if now := g.pagesIn(i, dirs[i]); now != before[i] {
				t.Errorf("replica %d has %d pages on a sound disk, %d before", i, now, before[i])
			}
		}
	})
}

// An operator stops the replicas while no table can be read, and starts them when the storage network works again.
func TestAStopWithoutStorageLosesNoPage(t *testing.T) {
	tier.Long(t)
	simtime.Test(t, func(t *testing.T) {
		tunables := config.DefaultTunables()
		tunables.CheckpointInterval = 512
		g := tunedGroup(t, 24, tunables)
		network := &away{}
		g.memory, g.disk = 1<<20, errorfs.Wrap(vfs.Default, network)
		dirs, stops, before := make([]string, 4), make([]func(), 4), make([]int, 4)
		for i := range dirs {
			dirs[i] = filepath.Join(t.TempDir(), "store")
			g.open(i, dirs[i], g.genesis).Close()
			before[i] = g.pagesIn(i, dirs[i])
			stops[i] = g.run(g.open(i, dirs[i], g.genesis))
		}
		user := g.dial()
		file := g.files(g.callsOf(user))[1]
		network.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if _, err := user.Invoke(ctx, fsstate.EncodeOp(&fsstate.Op{Args: &fsstate.Write{Object: file, Offset: 3<<20 + 1, Data: []byte("x")}}), false); err == nil {
			t.Error("the write did not need the page")
		}
		for _, stop := range stops {
			stop()
		}
		network.Store(false)
		for i := range dirs {
			if now := g.pagesIn(i, dirs[i]); now != before[i] {
				t.Errorf("replica %d has %d pages on a sound disk, %d before", i, now, before[i])
			}
		}
	})
}
