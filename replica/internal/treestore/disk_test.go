package treestore

import (
	"encoding/binary"
	"fmt"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/base/tree"
	"bfsd/internal/test/kit"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

// replica is a store with a tree, and the last checkpoint of it.
type replica struct {
	*Keeper
	t    testing.TB
	live *tree.Tree
	seq  wire.Seq
}

// alone is a tree.PageStore without peers.
type alone struct{ of *store.Store }

func (a alone) Pairs(version uint64, from, to tree.Key, yield func(tree.Key, []byte) bool) (uint64, error) {
	return a.of.PagesOf(version, from.Append(nil), to.Append(nil), func(key, value []byte) bool { return yield(tree.ParseKey(key), value) })
}

func (alone) Mend(tree.Key, tree.Digest, error) ([]byte, bool) { return nil, false }

// start opens a store as a replica does.
func start(t testing.TB, disk vfs.FS, dir string, memory uint64) *replica {
	t.Helper()
	s, err := store.Open(store.Options{Dir: dir, FS: disk, Durability: store.Disk, FeatureLevel: 1})
	kit.Must(t, err)
	kit.Must(t, s.Serve(), s.Require(1), s.Settle())
	s.KeepVersions()
	meta, _, err := s.Meta()
	kit.Must(t, err)
	r := &replica{Keeper: New(s, tree.NewPageCache(alone{s}, tree.Key{Hi: 1 << 62}, memory), memory), t: t, seq: meta.Seq}
	stored, err := r.Open(meta.Root)
	kit.Must(t, err)
	if r.live = r.empty(); stored != nil {
		r.live.Become(stored)
	}
	return r
}

func (r *replica) stop() { kit.Must(r.t, r.store.Close()) }

// checkpoint stores the live tree, and keeps the one before, as for peers.
func (r *replica) checkpoint() {
	r.t.Helper()
	r.seq++
	s := r.live.Snapshot()
	kit.Must(r.t, r.Commit(store.Meta{Seq: r.seq, Root: s.Root()}, s), r.store.DropVersions(func(of wire.Seq) bool { return of == r.seq-1 }))
}

func heap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // pools keep things for one more
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Page number n of all files is in a file of 1 GiB, and has n in its first bytes.
const pagesPerFile = 1 << 18

func keyOf(n uint64) tree.Key { return tree.Key{Hi: 2 + n/pagesPerFile, Lo: 1 + n%pagesPerFile} }

// fill writes so many pages, with a checkpoint after each 128 MiB.
func (r *replica) fill(pages uint64) {
	page := make([]byte, tree.ValueMax)
	for n := range pages {
		binary.BigEndian.PutUint64(page, n)
		if r.live.Put(keyOf(n), page); (n+1)%(1<<15) == 0 || n+1 == pages {
			r.checkpoint()
		}
	}
}

// computed is the machine's disk, but it keeps no blocks: block n has page n. It counts the bytes that are read, except those of the write-ahead
// log, whose length depends on the moment and not on the files.
type computed struct {
	vfs.FS
	end, read atomic.Int64
}

func (c *computed) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := c.FS.Open(name, opts...)
	if err != nil || filepath.Ext(name) == ".log" {
		return f, err
	}
	return counted{f, c}, nil
}

func (c *computed) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := c.FS.OpenReadWrite(name, category, opts...)
	if err != nil || filepath.Base(name) != "blocks" {
		return f, err
	}
	return computedBlocks{f, c}, nil
}

type counted struct {
	vfs.File
	disk *computed
}

func (c counted) Read(b []byte) (int, error) {
	n, err := c.File.Read(b)
	c.disk.read.Add(int64(n))
	return n, err
}

func (c counted) ReadAt(b []byte, at int64) (int, error) {
	c.disk.read.Add(int64(len(b)))
	return c.File.ReadAt(b, at)
}

type computedBlocks struct {
	vfs.File
	disk *computed
}

func (c computedBlocks) WriteAt(b []byte, at int64) (int, error) {
	for i := 0; i < len(b); i += tree.ValueMax {
		if page, block := binary.BigEndian.Uint64(b[i:]), uint64(at+int64(i))/tree.ValueMax; page != block {
			return 0, fmt.Errorf("page %d is written to block %d", page, block)
		}
	}
	c.disk.end.Store(max(c.disk.end.Load(), at+int64(len(b))))
	return len(b), nil
}

func (c computedBlocks) ReadAt(b []byte, at int64) (int, error) {
	c.disk.read.Add(int64(len(b)))
	clear(b)
	for i := 0; i < len(b); i += tree.ValueMax {
		binary.BigEndian.PutUint64(b[i:], uint64(at+int64(i))/tree.ValueMax)
	}
	return len(b), nil
}

func (c computedBlocks) Stat() (vfs.FileInfo, error) {
	info, err := c.File.Stat()
	return sized{info, c.disk.end.Load()}, err
}

type sized struct {
	vfs.FileInfo
	size int64
}

func (s sized) Size() int64 { return s.size }
