package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// The mount shows correct files, whatever damage the store of a stopped replica suffers. The restarted replica gets the
// others' state, votes, and reports the damage.
func TestAReplicaProcessWithADamagedStoreComesBack(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	s := harness.Local(t)
	dir := t.TempDir()
	harness.InitFrequent(t, dir)
	_, addr := harness.StartUp(s, dir)
	root, c := harness.MountLibrary(t, addr)
	files, written := make([][]byte, 60), 0
	write := func(count int) {
		t.Helper()
		for range count {
			at := written % len(files)
			data := crashContent(uint64(written), 3000+1000*at)
			if _, err := c.WriteFile(t.Context(), root, fmt.Sprint("file", at), data, 0o644); err != nil {
				t.Fatal(err)
			}
			files[at] = data
			written++
		}
	}
	write(len(files))
	store := filepath.Join(dir, "replica-2", "store")
	largest := func(pattern string) string {
		t.Helper()
		paths, err := filepath.Glob(filepath.Join(store, pattern))
		if err != nil || len(paths) == 0 {
			t.Fatalf("no %s in %s: %v", pattern, store, err)
		}
		best, size := "", int64(-1)
		for _, p := range paths {
			if info, err := os.Stat(p); err == nil && info.Size() > size {
				best, size = p, info.Size()
			}
		}
		return best
	}
	flip := func(pattern string, every int) error { // from the middle on
		path := largest(pattern)
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		end := len(bytes.TrimRight(b, "\x00")) // a log has zeros for records to come
		for at := end / 2; at < end; at += every {
			b[at] ^= 0x10
		}
		return os.WriteFile(path, b, 0o600)
	}
	launch := func() *harness.Server {
		return s.Launch(s.Command(context.WithoutCancel(t.Context()), "replica", "--config", filepath.Join(dir, "cluster.toml"), "--id", strconv.Itoa(2)))
	}
	// A new store may have everything in its log. The next start moves that into a table.
	makeTable := func() {
		if tables, err := filepath.Glob(filepath.Join(store, "*.sst")); err != nil || len(tables) > 0 {
			return
		}
		srv := launch()
		harness.Await(t, "replica 2 to start", func() bool { return s.Status(dir).Replicas[2].Up }, srv.Output.String)
		srv.Stop()
	}
	type damageCase struct {
		name   string
		damage func() error
		says   string // regular expression for its status; "": nothing, as it cannot notice
	}
	// Several parts of the store may notice the same damage, and the first one names it. A damaged table may show only in the next case,
	// because a start does not read everything.
	const table = `\.sst|table|checksum|corrupt`
	cases := []damageCase{
		{"a bit in its log", func() error { return flip("*.log", 1<<30) }, "log|WAL"},
		// A table ends with the state. It begins with records of the log, mostly outdated ones that nothing reads any more.
		// A start reads only a few small blocks of it, so each gets a bad bit.
		{"bits in a table", func() error { makeTable(); return flip("*.sst", 256) }, table},
		{"its high-water mark gone", func() error { return os.Remove(filepath.Join(store, "high-water")) }, "high-water|" + table},
		{"its manifest cut", func() error { return os.Truncate(largest("MANIFEST-*"), 40) }, ""},
		{"nothing left", func() error { return os.RemoveAll(store) }, ""},
	}
	rng := rand.New(rand.NewPCG(6, 7))
	for i := range tier.Stretch(1, 10) {
		cases = append(cases, damageCase{fmt.Sprint("any byte of any file ", i), func() error { return changeAByte(t, rng, store) }, ""})
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			pid := harness.ReadPid(t, dir, 2)
			if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
				t.Fatal(err)
			}
			harness.Await(t, "replica 2 to end", func() bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }, func() string { return fmt.Sprint("process ", pid) })
			if err := tc.damage(); err != nil {
				t.Fatal(err)
			}
			write(3)
			victim, restarted := launch(), false
			// The replica may read some damage only after its start, at any time. It then stops once and asks for a restart.
			restart := func() bool {
				select {
				case <-victim.Ended:
				default:
					return false
				}
				if restarted || !strings.Contains(victim.Output.String(), "start the replica again") {
					t.Fatalf("replica 2 ended: %v\n%s", victim.Err, victim.Output)
				}
				victim, restarted = launch(), true
				return true
			}
			said := ""
			for whole := false; !whole; {
				var r harness.Replica
				harness.Await(t, "replica 2 to rejoin", func() bool {
					restart()
					write(8) // it votes again two checkpoints later
					r = s.Status(dir).Replicas[2]
					return r.Up && !r.InDoubt && r.Stable > 0
				}, func() string { return fmt.Sprintf("%+v\n%s", r, victim.Output) })
				said += strings.Join(r.Damage, "\n")
				whole = true
				harness.Await(t, "equal roots", func() bool {
					whole = !restart()
					return !whole || harness.EqualRoots(s.Status(dir))
				}, victim.Output.String)
				for _, from := range []int{0, 2} { // another replica's front end, and its own
					if err := holds(t, s.Addr(harness.ReplicaNFSPort(t, dir, from)), files); err != nil {
						whole = false
						harness.Await(t, "replica 2 to end, as a front end failed", restart, func() string { return fmt.Sprint(err, "\n", victim.Output) })
					}
				}
			}
			if !regexp.MustCompile(tc.says).MatchString(said) {
				t.Errorf("its status tells of %q, which does not name %q", said, tc.says)
			}
			aside, err := filepath.Glob(store + ".damaged-*") // a disk that is damaged too often is no longer trusted
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range aside {
				if err := os.RemoveAll(d); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// changeAByte changes one byte in one file of a store.
func changeAByte(t *testing.T, rng *rand.Rand, store string) error {
	t.Helper()
	entries, err := os.ReadDir(store)
	if err != nil {
		return err
	}
	for {
		path := filepath.Join(store, entries[rng.IntN(len(entries))].Name())
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			continue
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if len(content) == 0 {
			continue
		}
		at := rng.IntN(len(content))
		content[at] ^= 1 << rng.IntN(8)
		t.Logf("byte %d of %d of %s", at, len(content), filepath.Base(path))
		return os.WriteFile(path, content, 0o600)
	}
}

// holds compares the files with those that a replica's own front end serves. Its error tells that the front end did not answer.
func holds(t *testing.T, addr string, files [][]byte) error {
	t.Helper()
	root, c := harness.MountLibrary(t, addr)
	for i, want := range files {
		found, err := c.Lookup(t.Context(), root, fmt.Sprint("file", i))
		var got []byte
		if err == nil {
			got, err = c.ReadFile(t.Context(), found.Object)
		}
		if _, answered := nfsclient.Status(err); err != nil && !answered {
			return fmt.Errorf("reading file%d from %s: %w", i, addr, err)
		}
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("file%d holds %d bytes (%v), not the %d written", i, len(got), err, len(want))
		}
	}
	return nil
}
