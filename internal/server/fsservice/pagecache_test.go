package fsservice_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/server/fsservice"
	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/wire"
)

// Four replicas keep a small part of the files in memory. A user writes parts of pages and whole ones, for some checkpoints, while a
// replica without any state fetches it, and reads everything in the end.
func TestReplicasServeFilesLargerThanTheirMemory(t *testing.T) {
	tier.Long(t)
	const interval = 8
	mib := tier.Stretch(8, 16)
	withFiles(t, inBlocks, mib, func(t *testing.T, g *group) {
		g.Cluster.Tunables.CheckpointInterval = interval
		last := g.startThree()
		const piece = 1 << 20
		read := func(file fsop.Handle) []byte {
			var all []byte
			for len(all) < 8<<20 {
				all = append(all, g.call(&fsop.Read{Object: file, Offset: uint64(len(all)), Count: piece}).(*fsop.ReadResult).Data...)
			}
			return all
		}
		var files []fsop.Handle
		var want [][]byte
		noise := contents()
		for at := 0; at < mib; at += 8 {
			data := make([]byte, 8<<20)
			_, _ = noise.Read(data)
			files, want = append(files, g.file(at)), append(want, data)
		}
		if list := g.call(&fsop.ReadDir{Dir: g.root(), Plus: true}).(*fsop.ReadDirResult); len(list.Entries) != 2+len(files) {
			t.Fatalf("%d entries for %d files", len(list.Entries), len(files))
		}
		rnd := rand.New(rand.NewPCG(1, 2))
		change := func(times int) {
			for range times {
				i, at, size := rnd.IntN(len(files)), rnd.IntN(8<<20-200_000), 1+rnd.IntN(1<<rnd.IntN(17))
				data := bytes.Repeat([]byte{byte(rnd.Uint32())}, size)
				copy(want[i][at:], data)
				g.call(&fsop.Write{Object: files[i], Offset: uint64(at), Data: data})
			}
		}
		change(3 * interval)
		g.Must(last.Start())
		change(3 * interval)
		g.awaitTransfer(last)
		change(interval)
		for i, file := range files {
			if !bytes.Equal(read(file), want[i]) {
				t.Errorf("file %d differs", i)
			}
		}
		for i, r := range g.Replicas {
			if serviceOf(r).PageReads() == 0 {
				t.Errorf("replica %d has read no page from its disk", i)
			}
		}
	})
}

// A replica was away while most files changed. It has no room for the changes in memory, so it writes them to its disk as they come. It
// does not read the files that stay, and its next start finds the state whole.
func TestAReplicaWithoutMemoryForTheChangesComesBack(t *testing.T) {
	tier.Long(t)
	withFiles(t, inBlocks, 8, func(t *testing.T, g *group) {
		const interval = 16
		g.Cluster.Tunables.CheckpointInterval = interval
		g.store(g.Replicas[3])
		last := g.startThree()
		last.PageMemory = 1 << 20
		file := g.create(4 * interval)
		g.Must(last.Start())
		// It may fetch an earlier checkpoint, and execute the rest afterwards.
		g.Until("a recent checkpoint", func() bool {
			s := last.Status()
			return s.Rejoin.Transfers > 0 && !s.Fetching && s.Stable+interval > s.Rejoin.Target
		})
		g.call(&fsop.Write{Object: file, Offset: 1, Data: []byte("x")})
		g.Stop()
		if err := g.readable(last); err != nil {
			t.Error(err)
		}
		if reads := serviceOf(last).PageReads(); reads > 100 {
			t.Errorf("the replica has read %d pages from its disk", reads)
		}
		g.Must(last.Start())
		state := stateOf(g.World, last)
		defer state.Release()
		if errs := fsstate.Check(fsservice.State(state)); len(errs) > 0 || state.Size() < 11<<20 {
			t.Errorf("after a restart the state has %d bytes: %v", state.Size(), errs)
		}
	})
}

// The others send a digest, for which they need only the index.
func TestOneReplicaReadsAColdFileFromItsDisk(t *testing.T) {
	tier.Long(t)
	const mib = 8
	withFiles(t, inBlocks, mib, func(t *testing.T, g *group) {
		g.Narrow.Machine.Limit(0, 0) // a late result is asked of another replica
		for _, r := range g.Replicas {
			r.PageMemory = 4 << 20
		}
		g.store(g.Replicas...)
		g.Start()
		file := g.file(0)
		g.AwaitEqual()
		for at := range uint64(mib) {
			g.call(&fsop.Read{Object: file, Offset: at << 20, Count: 1 << 20})
		}
		reads := uint64(0)
		for _, r := range g.Replicas {
			reads += serviceOf(r).PageReads()
		}
		if reads < mib<<8 || reads > 2*mib<<8 {
			t.Errorf("the replicas have read %d pages for a file of %d", reads, mib<<8)
		}
	})
}

// A sector of a replica's disk goes bad below its files. The replica fetches the pages that were there, and writes them elsewhere.
func TestABadSectorCostsOnlyItsPages(t *testing.T) {
	tier.Long(t)
	withFiles(t, inTables, tableMiB, func(t *testing.T, g *group) {
		r := g.Replicas[0]
		onDisks(badSector(g.store(r), 4<<20), r) // in the first file
		g.Start()
		file := g.file(0)
		for at := uint64(15<<18 + 1); at < 17<<18; at += 8192 { // all replicas need the rest of each page
			g.call(&fsop.Write{Object: file, Offset: at, Data: make([]byte, 4096)})
		}
		r.AwaitLog("written elsewhere")
		if s := r.Status(); s.Root == "" || s.InDoubt || len(s.Damage) > 0 || s.Rejoin.Transfers > 0 || r.Restarts() > 0 {
			t.Errorf("after %d restarts its status is %+v", r.Restarts(), s)
		}
		g.Stop()
		if err := g.readable(r); err != nil {
			t.Errorf("it still uses the sector: %v", err)
		}
	})
}

// badSector is a place in a table that cannot be read.
func badSector(path string, at int64) func(errorfs.Op) error {
	const block = 32 << 10 // which Pebble reads at a time
	return func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && op.Path == path && op.Offset <= at && op.Offset > at-block {
			return &os.PathError{Op: "read", Path: op.Path, Err: syscall.EIO}
		}
		return nil
	}
}

// A cluster that begins with a backup may only be read for days, without any checkpoint. Its files must not fill the memory until then.
func TestTheFirstStateLeavesMemory(t *testing.T) {
	tier.Slow(t)
	const mib = 8
	withFiles(t, inBlocks, mib, func(t *testing.T, g *group) {
		r := g.Replicas[0]
		r.PageMemory = 1 << 20
		if away := g.away(r); away < mib/2 {
			t.Errorf("of %d MiB, %d have pages that are not in memory, although there is room for one", mib, away)
		}
		if away := g.away(r); away != mib {
			t.Errorf("of %d MiB, %d have pages that are not in memory after a start, which needs none of them", mib, away)
		}
	})
}

// away starts a replica, and returns how many MiB of its files have pages that are not in memory.
func (g *group) away(r *world.Replica) (away int) {
	g.Must(r.Start())
	defer g.Stop()
	r.Disk.Set(func(d *crashdisk.State) { d.Read = 0 })
	synctest.Wait() // the node leaves its service alone as long as no time passes
	fs := serviceOf(r)
	query := func(args fsop.Args) fsop.Result {
		b, _ := fs.Query(wire.ClientID(g.Identity("user").Principal.ID), fsop.EncodeOp(&fsop.Op{Args: args}), true, nil)
		r, err := fsop.DecodeResult(args.Kind(), b.Bytes)
		if err != nil || r.Code() != fsop.OK {
			g.T.Fatalf("%T: %+v, %v", args, r, err)
		}
		return r
	}
	root := query(&fsop.Resolve{Path: "/"}).(*fsop.LookupResult).Object
	for _, e := range query(&fsop.ReadDir{Dir: root, Plus: true}).(*fsop.ReadDirResult).Entries {
		for at := range uint64(8) {
			read := fsop.EncodeOp(&fsop.Op{Args: &fsop.Read{Object: fsop.Handle{Ino: e.Ino, Gen: e.Gen}, Offset: at << 20, Count: 1 << 20}})
			if !fs.Try(func() { fs.Query(wire.ClientID(g.Identity("user").Principal.ID), read, true, nil) }) {
				away++
			}
		}
	}
	return away
}
