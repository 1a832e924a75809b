package replica_test

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
	"bfsd/replica/store"
)

// harms are kinds of damage to a file that is not empty. They return what is left; nil: no file.
var harms = []struct {
	name string
	do   func(rng *rand.Rand, content []byte) []byte
}{
	{"a bit changed", func(rng *rand.Rand, content []byte) []byte {
		content[rng.IntN(len(content))] ^= 1 << rng.IntN(8)
		return content
	}},
	{"a bit near the end changed", func(rng *rand.Rand, content []byte) []byte {
		content[len(content)-1-rng.IntN(min(len(content), 200))] ^= 1 << rng.IntN(8)
		return content
	}},
	{"its end cut off", func(rng *rand.Rand, content []byte) []byte {
		return content[:rng.IntN(len(content)+1)]
	}},
	{"its end zeroed", func(rng *rand.Rand, content []byte) []byte {
		clear(content[rng.IntN(len(content)+1):])
		return content
	}},
	{"a block overwritten with garbage", func(rng *rand.Rand, content []byte) []byte {
		at := rng.IntN(len(content) + 1)
		for i := at; i < min(at+512, len(content)); i++ {
			content[i] = byte(rng.Uint32())
		}
		return content
	}},
	{"gone", func(*rand.Rand, []byte) []byte { return nil }},
}

// Damage to any file of one stopped replica makes clients read nothing wrong. The replica recovers the others' state and votes
// again.
func TestAReplicaWhoseStoreIsDamagedComesBackOrSaysWhyNot(t *testing.T) {
	tier.Long(t)
	outcomes := map[string]int{}
	eachSeed(t, tier.Stretch(1, 3), servers(config.OS, 4), func(_ *testing.T, w *world.World, rng *rand.Rand) {
		u := fillStores(w)
		w.Start()
		for _, kind := range []string{"blocks", ".sst", ".log", "MANIFEST", "OPTIONS", "marker.format", "marker.manifest", "high", "everything"} {
			victim := w.Replicas[rng.IntN(4)]
			if rng.IntN(2) == 0 { // moves its log into a table
				w.Must(victim.Stop())
				w.Must(victim.Start())
			}
			u.write(3)
			w.AwaitEqual()
			w.Must(victim.Stop())
			harm(w, rng, victim, kind)
			outcomes[kind+": "+recoverFromDamage(w, victim, kind)]++
			u.write(tier.Stretch(2, 20))
			writeUntilVoting(w, u, victim)
			u.expect(len(u.files))
		}
	})
	for _, o := range slices.Sorted(maps.Keys(outcomes)) {
		t.Logf("%4d × %s", outcomes[o], o)
	}
}

// harm damages a file whose name contains kind.
func harm(w *world.World, rng *rand.Rand, victim *world.Replica, kind string) {
	w.T.Helper()
	files := storeOf(w, victim)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(name string) bool { return !strings.Contains(name, kind) })
	switch {
	case kind == "everything":
		clear(files)
	case len(names) > 0:
		name, h := names[rng.IntN(len(names))], harms[rng.IntN(len(harms))]
		w.Tracef("%s has %s %s", victim.Name, name, h.name)
		content := bytes.TrimRight(files[name], "\x00") // a log has zeros for records to come
		if files[name] = nil; len(content) > 0 {
			files[name] = h.do(rng, content)
		}
	case kind != ".sst": // a store that was fetched anew may have no table yet
		w.T.Fatalf("%s has no file %s", victim.Name, kind)
	}
	setStore(w, victim, files)
}

// advises reports whether a replica that refuses to start says what to do.
func advises(err error) bool {
	return strings.Contains(err.Error(), world.StoreDir) && strings.Contains(err.Error(), "bfsd set-aside")
}

// recoverFromDamage restarts the victim and reports the outcome.
func recoverFromDamage(w *world.World, victim *world.Replica, kind string) string {
	w.T.Helper()
	if err := victim.Start(); err != nil {
		if !advises(err) {
			w.T.Fatalf("%s: it does not start and gives no advice: %v", kind, err)
		}
		setStore(w, victim, nil)
		w.Must(victim.Start())
		return "refused"
	}
	damage, doubt := victim.Node().Damage(), victim.Node().Info().Doubt
	aside := stores(w, victim)[1:]
	switch {
	case len(aside) > 0 && len(damage) > 0 && doubt:
		return "fetched everything"
	case len(aside) == 0 && len(damage) > 0 && doubt:
		return "forgot, and rejoined"
	case len(aside) == 0 && len(damage) == 0 && doubt && kind == "everything":
		return "started empty, and rejoined"
	case len(aside) == 0 && len(damage) == 0 && !doubt:
		return "missed nothing at the start"
	case len(aside) == 0 && onlyPages(damage) && !doubt:
		return "kept its votes, and fetched pages"
	}
	w.T.Fatalf("%s: damage %v, in doubt %t, set aside %v", kind, damage, doubt, aside)
	return ""
}

// onlyPages reports whether the damage is to the state alone, and not to the votes.
func onlyPages(damage []store.DamageError) bool {
	return len(damage) == 1 && strings.HasPrefix(damage[0].What, "the pages of checkpoint")
}

// storeOf returns the files of a stopped replica's store.
func storeOf(w *world.World, r *world.Replica) map[string][]byte {
	w.T.Helper()
	disk, files := r.Disk.State().Content, map[string][]byte{}
	names, err := disk.List(world.StoreDir)
	w.Must(err)
	for _, name := range names {
		f, err := disk.Open(disk.PathJoin(world.StoreDir, name))
		w.Must(err)
		files[name], err = io.ReadAll(f)
		w.Must(errors.Join(err, f.Close()))
	}
	return files
}

// setStore gives a stopped replica a new disk, with those files that are not nil.
func setStore(w *world.World, r *world.Replica, files map[string][]byte) {
	w.T.Helper()
	disk := crashdisk.New()
	for name, content := range files {
		if content == nil {
			continue
		}
		w.Must(disk.MkdirAll(world.StoreDir, 0o700))
		f, err := disk.Create(disk.PathJoin(world.StoreDir, name), vfs.WriteCategoryUnspecified)
		w.Must(err)
		_, err = f.Write(slices.Clone(content))
		w.Must(errors.Join(err, f.Close()))
	}
	r.Disk.Set(func(s *crashdisk.State) { s.Content = disk })
}
