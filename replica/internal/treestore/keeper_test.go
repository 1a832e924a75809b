package treestore

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/internal/base/tree"
	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/store"
)

// cutter is a disk that is copied at some of its writes, as a power cut would leave it.
type cutter struct {
	mu   sync.Mutex
	disk *crashdisk.Disk
	rng  *rand.Rand
	cuts []*crashdisk.Disk
}

func (*cutter) String() string { return "power cuts" }

// MaybeError implements errorfs.Injector.
func (c *cutter) MaybeError(op errorfs.Op) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rng != nil && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && c.rng.IntN(8) == 0 {
		c.cuts = append(c.cuts, c.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: c.rng.IntN(101), RNG: c.rng}))
	}
	return nil
}

func (c *cutter) use(rng *rand.Rand) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rng = rng
}

// nodeOf returns a state's node that the replica waits for; nil if its place does not lead there.
func (r *replica) nodeOf(state *tree.Snapshot, d tree.Digest) []byte {
	return slices.Concat(state.NodesAt([]tree.Placed{{Digest: d, Key: tree.ParseKey(r.Place(d))}}, nil)...)
}

// fetch brings the replica to a state, and returns how many bytes that took.
func (r *replica) fetch(state *tree.Snapshot) (fetched int) {
	r.t.Helper()
	var asked []tree.Digest
	got, err := r.Fetch(r.live.Snapshot(), state.Root(), func(more []tree.Digest) (nodes []tree.Node, _ error) {
		for asked = append(asked, more...); len(nodes) < 8 && len(asked) > 0; asked = asked[1:] {
			encoding := r.nodeOf(state, asked[0])
			if encoding == nil {
				return nil, errors.New("the place does not lead to the node")
			}
			nodes, fetched = append(nodes, tree.Node{Digest: asked[0], Encoding: encoding}), fetched+len(encoding)
		}
		return nodes, nil
	}, func(uint64) {}, func() error { return nil })
	kit.Must(r.t, err)
	r.seq++
	r.live.Become(got)
	kit.Must(r.t, r.Commit(store.Meta{Seq: r.seq, Root: state.Root()}, got))
	return fetched
}

// sound fails unless the store has the pairs of its tree, and no others.
func (r *replica) sound() {
	r.t.Helper()
	_, err := r.stored.Check(0, r.stored.Reader().Size())
	all := tree.New()
	kit.Must(r.t, err, r.store.Pages(func(key, value []byte) error {
		all.Put(tree.ParseKey(key), value)
		return nil
	}))
	if all.Root() != r.stored.Root() {
		r.t.Fatalf("the store has %d pairs, and not the %d of its tree", all.Reader().Len(), r.stored.Reader().Len())
	}
}

func TestATransferGoesOnAfterAnyPowerCut(t *testing.T) {
	tier.Slow(t)
	for seed := range uint64(tier.Stretch(1, 6)) {
		rng, source := rand.New(rand.NewPCG(seed, 0)), tree.New()
		change := func() *tree.Snapshot {
			for file := range uint64(4) {
				source.DeleteRange(tree.Key{Hi: file, Lo: rng.Uint64N(100)}, tree.Key{Hi: file, Lo: 1000})
				value := make([]byte, []int{40, 300, tree.ValueMax, 3000}[(file+rng.Uint64N(2))%4])
				for page := range uint64(min(400, 200_000/len(value))) {
					value[0] = byte(rng.Uint32())
					source.Put(tree.Key{Hi: file, Lo: page}, value)
				}
			}
			return source.Snapshot()
		}
		power := &cutter{disk: crashdisk.New()}
		r := start(t, errorfs.Wrap(power.disk, power), "store", 1)
		r.fetch(change())
		state := change()
		power.use(rng)
		whole, resumed := r.fetch(state), 0
		power.use(nil)
		r.sound()
		r.stop()
		for _, disk := range power.cuts {
			r = start(t, disk, "store", 1)
			r.sound()
			if r.fetch(state) < whole {
				resumed++
			}
			r.sound()
			r.stop()
		}
		if len(power.cuts) > 3 && resumed == 0 {
			t.Errorf("seed %d: after each of %d power cuts, the transfer began anew", seed, len(power.cuts))
		}
	}
}
