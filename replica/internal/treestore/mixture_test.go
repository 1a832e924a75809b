package treestore

import (
	"bytes"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/base/tree"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func putPages(t *tree.Tree, file, pages uint64, content byte) {
	for n := range pages {
		t.Put(tree.Key{Hi: file, Lo: 1 + n}, bytes.Repeat([]byte{content}, tree.ValueMax))
	}
}

// inOrder is a source that answers in the order of the questions.
func (r *replica) inOrder(s *tree.Snapshot) func([]tree.Digest) ([]tree.Node, error) {
	var asked []tree.Digest
	return func(more []tree.Digest) (nodes []tree.Node, _ error) {
		for asked = append(asked, more...); len(asked) > 0 && len(nodes) < 64; asked = asked[1:] {
			encoding := r.nodeOf(s, asked[0])
			nodes = append(nodes, tree.Node{Digest: asked[0], Encoding: encoding})
		}
		return nodes, nil
	}
}

// The service goes on with its own state if a transfer fails. No version of the store has what it executed after its checkpoint.
func TestTheOwnStateOutlivesATransfer(t *testing.T) {
	r, other := start(t, vfs.NewMem(), "store", 128<<10), tree.New()
	defer r.stop()
	putPages(r.live, 2, 300, 1)
	r.checkpoint()
	putPages(r.live, 2, 300, 2)
	putPages(other, 2, 400, 3)
	own := r.live.Snapshot()
	_, err := r.Fetch(own, other.Root(), r.inOrder(other.Snapshot()), func(uint64) {}, func() error { return nil })
	kit.Must(t, err, own.Between(nil, nil, func(_, _ []byte) error { return nil }))
}

type almostFull struct{ vfs.FS }

func (almostFull) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: stepMost, TotalBytes: 1 << 30}, nil
}

// An old file has grown by as much as many newer ones have lost. The transfer meets the growth first.
func TestAMixtureIsNoLargerThanItsStatesOnAFullDisk(t *testing.T) {
	tier.Long(t)
	r, other := start(t, almostFull{vfs.Default}, t.TempDir(), 8<<20), tree.New()
	defer r.stop()
	const files, pages = 200, 80
	for ino := uint64(3); ino < 0x12000; ino++ {
		r.live.Put(tree.Key{Hi: ino}, make([]byte, 130))
		other.Put(tree.Key{Hi: ino}, make([]byte, 131))
	}
	for f := range uint64(files) {
		putPages(r.live, 0x1000+f*37, pages, 1)
		putPages(other, 0x1000+f*37, 1, 1)
	}
	r.checkpoint()
	putPages(other, 2, files*(pages-1), 2)
	most := uint64(0)
	_, err := r.Fetch(r.live.Snapshot(), other.Root(), r.inOrder(other.Snapshot()), func(uint64) {}, func() error {
		most = max(most, r.stored.Reader().Size())
		return nil
	})
	if size := other.Reader().Size(); err != nil || most > size*9/8 {
		t.Errorf("the store had %d MiB on the way between two states of %d: %v", most>>20, size>>20, err)
	}
}
