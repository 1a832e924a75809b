package fsservice

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/fsstate"
	"bfsd/internal/test/simtime"
	"bfsd/internal/test/tier"
	"bfsd/replica"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

// Four replicas keep a sixteenth of the files in memory. A user writes parts of pages and whole ones, for some checkpoints, while a
// replica without any state fetches it, and reads everything in the end.
func TestReplicasServeFilesLargerThanTheirMemory(t *testing.T) {
	tier.Long(t)
	const mib, interval = 16, 8
	tunables := config.DefaultTunables()
	tunables.CheckpointInterval = interval
	g := tunedGroup(t, mib, tunables)
	g.memory = mib << 16
	dirs := make([]string, 4)
	for i := range 3 {
		dirs[i] = filepath.Join(t.TempDir(), "store")
		defer g.run(g.open(i, dirs[i], g.genesis))()
	}
	call := g.user()
	root := call(&fsstate.Resolve{Path: "/"}).(*fsstate.LookupResult).Object
	const piece = 1 << 20
	read := func(file fsstate.Handle) []byte {
		var all []byte
		for len(all) < 8<<20 {
			all = append(all, call(&fsstate.Read{Object: file, Offset: uint64(len(all)), Count: piece}).(*fsstate.ReadResult).Data...)
		}
		return all
	}
	var files []fsstate.Handle
	var want [][]byte
	for _, e := range call(&fsstate.ReadDir{Dir: root, Plus: true}).(*fsstate.ReadDirResult).Entries {
		if e.Name != "." && e.Name != ".." {
			files = append(files, fsstate.Handle{Ino: e.Ino, Gen: e.Gen})
			want = append(want, read(files[len(files)-1]))
		}
	}
	if len(files) != mib/8 {
		t.Fatalf("%d files", len(files))
	}
	rnd := rand.New(rand.NewPCG(1, 2))
	change := func(times int) {
		for range times {
			i, at, size := rnd.IntN(len(files)), rnd.IntN(8<<20-200_000), 1+rnd.IntN(1<<rnd.IntN(17))
			data := bytes.Repeat([]byte{byte(rnd.Uint32())}, size)
			copy(want[i][at:], data)
			call(&fsstate.Write{Object: files[i], Offset: uint64(at), Data: data})
		}
	}
	change(3 * interval)
	last := g.open(3, filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "none"))
	defer g.run(last)()
	change(3 * interval)
	g.awaitTransfer(last)
	change(interval)
	for i, file := range files {
		if !bytes.Equal(read(file), want[i]) {
			t.Errorf("file %d differs", i)
		}
	}
	for i, s := range g.service {
		if s.PageReads() == 0 {
			t.Errorf("replica %d has read no page from its disk", i)
		}
	}
}

// A replica was away while most files changed. It has no room for the changes in memory, so it writes them to its disk as they come. It
// does not read the files that stay, and its next start finds the state whole.
func TestAReplicaWithoutMemoryForTheChangesComesBack(t *testing.T) {
	tier.Long(t)
	simtime.Test(t, func(t *testing.T) {
		tunables := config.DefaultTunables()
		tunables.CheckpointInterval = 16
		g := tunedGroup(t, 8, tunables)
		g.memory = 1 << 20
		for i := range 3 {
			defer g.run(g.open(i, filepath.Join(t.TempDir(), "store"), g.genesis))()
		}
		dir := filepath.Join(t.TempDir(), "store")
		g.run(g.open(3, dir, g.genesis))()
		call := g.user()
		root := call(&fsstate.Resolve{Path: "/"}).(*fsstate.LookupResult).Object
		file := call(&fsstate.Create{Dir: root, Name: "new"}).(*fsstate.CreateResult).Object
		for at := range uint64(64) { // and some checkpoints
			call(&fsstate.Write{Object: file, Offset: at << 16, Data: bytes.Repeat([]byte{byte(at), 1}, 1<<15)})
		}
		last := g.open(3, dir, g.genesis)
		stop := g.run(last)
		// It may fetch an earlier checkpoint, and execute the rest afterwards.
		g.await(last, func(s observe.Status) bool {
			return s.Rejoin.Transfers > 0 && !s.Fetching && s.Stable+tunables.CheckpointInterval > s.Rejoin.Target
		})
		call(&fsstate.Write{Object: file, Offset: 1, Data: []byte("x")})
		stop()
		if err := g.readable(3, dir); err != nil {
			t.Error(err)
		}
		if reads := g.service[3].PageReads(); reads > 100 {
			t.Errorf("the replica has read %d pages from its disk", reads)
		}
		again := g.open(3, dir, g.genesis)
		defer again.Close()
		state := g.service[3].Snapshot()
		defer state.Release()
		if errs := fsstate.Check(State(state)); len(errs) > 0 || state.Size() < 11<<20 {
			t.Errorf("after a restart the state has %d bytes: %v", state.Size(), errs)
		}
	})
}

// The others send a digest, for which they need only the index.
func TestOneReplicaReadsAColdFileFromItsDisk(t *testing.T) {
	tier.Long(t)
	simtime.Test(t, func(t *testing.T) {
		const mib = 8
		g := tunedGroup(t, mib, config.DefaultTunables())
		g.memory = 4 << 20
		for i := range 4 {
			dir := filepath.Join(t.TempDir(), "store")
			g.open(i, dir, g.genesis).Close()
			defer g.run(g.open(i, dir, g.genesis))()
		}
		user := g.dial()
		call := g.callsOf(user)
		root := call(&fsstate.Resolve{Path: "/"}).(*fsstate.LookupResult).Object
		file := call(&fsstate.Lookup{Dir: root, Name: "file 0"}).(*fsstate.LookupResult).Object
		for at := range uint64(mib) {
			if _, err := user.Invoke(t.Context(), fsstate.EncodeOp(&fsstate.Op{Args: &fsstate.Read{Object: file, Offset: at << 20, Count: 1 << 20}}), true); err != nil {
				t.Fatal(err)
			}
		}
		reads := uint64(0)
		for _, s := range g.service {
			reads += s.PageReads()
		}
		if reads < mib<<8 || reads > 2*mib<<8 {
			t.Errorf("the replicas have read %d pages for a file of %d", reads, mib<<8)
		}
	})
}

// user returns a function that makes calls, which must succeed.
func (g *group) user() (call func(args fsstate.Args) fsstate.Result) { return g.callsOf(g.dial()) }

func (g *group) callsOf(user *client.Client) (call func(args fsstate.Args) fsstate.Result) {
	return func(args fsstate.Args) fsstate.Result {
		g.b.Helper()
		kind := args.Kind()
		reply, err := user.Invoke(g.b.Context(), fsstate.EncodeOp(&fsstate.Op{Args: args}), kind.ReadOnly())
		if err != nil {
			g.b.Fatal(err)
		}
		r, err := fsstate.DecodeResult(kind, reply)
		if err != nil || r.Code() != fsstate.OK {
			g.b.Fatalf("%T: %+v, %v", args, r, err)
		}
		return r
	}
}

// dial connects the group's user to the replicas.
func (g *group) dial() *client.Client {
	g.b.Helper()
	keys, err := g.cluster.Keyring(g.ids[4])
	if err != nil {
		g.b.Fatal(err)
	}
	user, err := simtime.Client(g.b, g.cluster, keys)
	if err != nil {
		g.b.Fatal(err)
	}
	g.b.Cleanup(user.Close)
	return user
}

// A sector of a replica's disk goes bad below its files. The replica fetches the pages that were there, and writes them elsewhere.
func TestABadSectorCostsOnlyItsPages(t *testing.T) {
	tier.Long(t)
	simtime.Test(t, func(t *testing.T) {
		tunables := config.DefaultTunables()
		tunables.CheckpointInterval = 512
		g := tunedGroup(t, 24, tunables) // MiB, so that there is a table of pages
		g.memory = 1 << 20
		for i := range 3 {
			defer g.run(g.open(i+1, filepath.Join(t.TempDir(), "store"), g.genesis))()
		}
		dir := filepath.Join(t.TempDir(), "store")
		table := g.firstTable(0, dir)
		g.run(g.open(0, dir, g.genesis))()
		g.disk = errorfs.Wrap(vfs.Default, &sector{table, 4 << 20}) // in the first of three files
		said := make(news, 100)
		g.log = said
		node := g.open(0, dir, g.genesis)
		stop := g.run(node)
		call := g.user()
		for _, file := range g.files(call) {
			for at := uint64(15<<18 + 1); at < 17<<18; at += 8192 { // all replicas need the rest of each page
				call(&fsstate.Write{Object: file, Offset: at, Data: make([]byte, 4096)})
			}
		}
		said.await(t, "written elsewhere")
		s, err := node.Status(t.Context())
		if err != nil || s.InDoubt || len(s.Damage) > 0 || s.Rejoin.Transfers > 0 {
			t.Errorf("its status is %+v, %v", s, err)
		}
		stop()
		if err := g.readable(0, dir); err != nil {
			t.Errorf("it still uses the sector: %v", err)
		}
	})
}

// sector is a place in a file that cannot be read.
type sector struct {
	path string
	at   int64
}

func (*sector) String() string { return "bad sector" }

// MaybeError implements errorfs.Injector.
func (s *sector) MaybeError(op errorfs.Op) error {
	const block = 32 << 10 // which Pebble reads at a time
	if op.Kind == errorfs.OpFileReadAt && op.Path == s.path && op.Offset <= s.at && op.Offset > s.at-block {
		return &os.PathError{Op: "read", Path: op.Path, Err: syscall.EIO}
	}
	return nil
}

// news are the lines of a log.
type news chan string

func (n news) Write(line []byte) (int, error) {
	select {
	case n <- string(line):
	default: // nobody awaits so many
	}
	return len(line), nil
}

// await waits for a line that contains a text.
func (n news) await(t *testing.T, text string) {
	t.Helper()
	for {
		select {
		case line := <-n:
			if strings.Contains(line, text) {
				return
			}
		case <-t.Context().Done():
			t.Fatalf("no line says %q", text)
		}
	}
}

// readable reads a stopped replica's store to the end.
func (g *group) readable(i wire.ReplicaID, dir string) error {
	return store.Readable(store.Options{Durability: store.Disk, Owner: replica.StoreOwner(g.cluster, i), FS: g.disk}, dir)
}

// A cluster that begins with a backup may only be read for days, without any checkpoint. Its files must not fill the memory until then.
func TestTheFirstStateLeavesMemory(t *testing.T) {
	const mib = 16
	g := newGroup(t, mib)
	g.memory = mib << 16
	dir := filepath.Join(t.TempDir(), "store")
	node := g.open(0, dir, g.genesis)
	if away := g.away(); away < mib/2 {
		t.Errorf("of %d MiB, %d have pages that are not in memory, although there is room for one", mib, away)
	}
	node.Close()
	node = g.open(0, dir, g.genesis)
	defer node.Close()
	if away := g.away(); away != mib {
		t.Errorf("of %d MiB, %d have pages that are not in memory after a start, which needs none of them", mib, away)
	}
}

// away returns how many MiB of replica 0's files have pages that are not in memory.
func (g *group) away() (away int) {
	fs := g.service[0].fs
	query := func(args fsstate.Args) fsstate.Result {
		b, _ := fs.Query(fsstate.EncodeOp(&fsstate.Op{Args: args}))
		r, err := fsstate.DecodeResult(args.Kind(), b)
		if err != nil || r.Code() != fsstate.OK {
			g.b.Fatalf("%T: %+v, %v", args, r, err)
		}
		return r
	}
	root := query(&fsstate.Resolve{Path: "/"}).(*fsstate.LookupResult).Object
	for _, e := range query(&fsstate.ReadDir{Dir: root, Plus: true}).(*fsstate.ReadDirResult).Entries {
		for at := range uint64(8) {
			if fs.Away(fsstate.EncodeOp(&fsstate.Op{Args: &fsstate.Read{Object: fsstate.Handle{Ino: e.Ino, Gen: e.Gen}, Offset: at << 20, Count: 1 << 20}}), true) {
				away++
			}
		}
	}
	return away
}
