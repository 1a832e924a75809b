package replica

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/tier"
	"bfsd/replica/config"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// memory is what a replica knows after reading its store.
type memory struct {
	view              wire.View
	executed          wire.Seq
	committed, stable wire.Seq
	root              wire.Digest
}

func remembered(n *Node) memory {
	n.epoch().driver.Step(pbft.Tick{}) // replays the log, as Run does first
	info := n.epoch().driver.Info()
	s := n.service.Snapshot()
	defer s.Release()
	return memory{info.View, info.Executed, info.Committed, info.Stable.Seq, s.Root()}
}

// Each byte of a stopped replica's store is changed, one at a time, and the replica started. It must either remember
// everything, or know that it does not, be in doubt and say why, or refuse to start and say what to do. Its state is
// then a checkpoint signed by f+1 replicas, or empty. BFSD_LONG_TESTS=1 tests every byte, otherwise some of each file.
func TestAnyByteOfAStoreMayChange(t *testing.T) {
	tier.Long(t)
	const interval, victim = 8, 2
	g := newGroup(t, config.OS, interval)
	c := g.client()
	g.append(c, "before", 20)
	g.awaitEqual()
	g.stop(victim)
	g.start(victim) // so that it has tables, too
	g.append(c, "then", 30)
	// The number of batches varies, and so does how many of them the restarted replica voted on, so append until the
	// log is long enough.
	for s := g.awaitEqual(); ; s = g.awaitEqual() {
		g.append(c, "a log behind the checkpoint", 1)
		if s.Executed%interval == interval-3 {
			break
		}
	}
	g.awaitEqual()
	for i := range g.nodes {
		g.stop(i)
	}
	files := filesBelow(t, g.storeDir(victim))
	start := func(files map[string][]byte) (*Node, error) {
		g.disks[victim] = laidOut(t, g.storeDir(victim), files)
		return g.open(victim, g.storeDir(victim))
	}
	empty := newToyService().Snapshot().Root()
	node, err := start(files)
	if err != nil {
		t.Fatal(err)
	}
	whole := remembered(node)
	node.Close()
	if whole.executed <= whole.stable || whole.stable == 0 || len(node.disk.damage) > 0 {
		t.Fatalf("the untouched store holds %+v, damage %v; want a checkpoint, and a log behind it", whole, node.disk.damage)
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		outcomes := map[string]int{}
		for _, at := range everyByte(files[name]) {
			what := fmt.Sprintf("%s with byte %d of %d changed", name, at, len(files[name]))
			changed := maps.Clone(files)
			changed[name] = slices.Clone(files[name])
			changed[name][at] ^= 1 << (at % 8)
			node, err := start(changed)
			if err != nil {
				if !strings.Contains(err.Error(), g.storeDir(victim)) || !strings.Contains(err.Error(), "rename that directory") {
					t.Errorf("%s: it does not start and gives no advice: %v", what, err)
				}
				outcomes["refused"]++
				continue
			}
			got := remembered(node)
			doubt, damage := node.epoch().driver.Info().Doubt, node.disk.damage
			stable, _ := node.epoch().driver.states.Newest()
			node.Close()
			switch {
			case !doubt && len(damage) == 0:
				if got != whole {
					t.Errorf("%s: it considers its store undamaged, but remembers %+v instead of %+v", what, got, whole)
				}
				outcomes["nothing lost"]++
			case doubt && len(damage) > 0 && damage[0].What != "":
				if _, err := VerifyCertificate(g.cluster, stable.At, EncodeCertificate(stable.Proof)); got.root != stable.At.Root || err != nil {
					if stable.At.Seq != 0 || got.root != empty {
						t.Errorf("%s: it is in doubt, and its state %v is not that of %+v: %v", what, got.root, stable.At, err)
					}
				}
				outcomes["knows that it forgot"]++
			default:
				t.Errorf("%s: in doubt %t, but damage %v", what, doubt, damage)
			}
		}
		t.Logf("%-24s %7d bytes: %v", name, len(files[name]), outcomes)
	}
}

// everyByte returns the offsets to change: all, or a sample that includes both ends. Of zeros at the end, which a log has for records
// to come, a few are enough.
func everyByte(content []byte) []int {
	used := len(bytes.TrimRight(content, "\x00"))
	stride := 1
	if os.Getenv("BFSD_LONG_TESTS") == "" {
		stride = max(1, used/12)
	}
	var places []int
	for at := 0; at < used; at += stride {
		places = append(places, at)
	}
	for at := used; at < len(content); at += max(1, (len(content)-used)/4) {
		places = append(places, at)
	}
	if size := len(content); size > 0 && places[len(places)-1] != size-1 {
		places = append(places, size-1)
	}
	return places
}

func filesBelow(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		files[name], err = os.ReadFile(path)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// laidOut makes an in-memory disk with the given files.
func laidOut(t *testing.T, dir string, files map[string][]byte) vfs.FS {
	t.Helper()
	disk := vfs.NewMem()
	for name, content := range files {
		path := disk.PathJoin(dir, name)
		if err := disk.MkdirAll(disk.PathDir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		f, err := disk.Create(path, vfs.WriteCategoryUnspecified)
		if err == nil {
			_, err = f.Write(slices.Clone(content))
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return disk
}
