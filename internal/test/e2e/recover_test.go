package e2e

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// recoveryPeriod gives each of four replicas a slot of ten seconds, enough for a start on a shared machine.
const recoveryPeriod = 40 * time.Second

// rot flips bits in the log of a running replica, like a failing disk. The replica notices only when it reads the log.
type rot struct {
	store   string
	flipped map[string]int64
}

func (r *rot) flip(t *testing.T) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(r.store, "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range logs {
		content, err := os.ReadFile(path)
		used := int64(len(bytes.TrimRight(content, "\x00"))) // zeros are for records to come
		if err != nil || used < 4096 || used/2 <= r.flipped[path]+1 {
			continue // removed meanwhile, or not larger
		}
		at := used / 2
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			continue
		}
		b := make([]byte, 1)
		if _, err := f.ReadAt(b, at); err != nil {
			t.Error(err)
		}
		b[0] ^= 0x10
		if _, err := f.WriteAt(b, at); err != nil {
			t.Error(err)
		}
		if err := f.Close(); err != nil {
			t.Error(err)
		}
		r.flipped[path] = at
	}
}

// With a recovery period, replicas restart in turn, never two at once, while a client works without errors. A replica
// whose log was silently damaged detects that, and then has the others' state.
func TestReplicasRecoverInTurn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := harness.Local(t)
	dir := t.TempDir()
	harness.Local(t).Run("init", "--dir", dir, "--hosts", harness.HostsHere(), "--port", strconv.Itoa(harness.FreePort(t)), "--durability", "os", "--recovery-period", recoveryPeriod.String())
	if c, err := config.Load(filepath.Join(dir, "cluster.toml")); err != nil || c.Recovery.Period() != recoveryPeriod {
		t.Fatalf("the recovery period is %v (%v)", c.Recovery.Period(), err)
	}
	_, addr := harness.StartUp(s, dir)
	before := s.AwaitEqualRoots(dir)
	began := time.Now()
	calls, stop := s.Load(addr)
	bad := &rot{store: filepath.Join(dir, "replica-2", "store"), flipped: map[string]int64{}}
	recovered := map[uint32]bool{}
	var damage []string
	deadline := time.Now().Add(harness.Patience) // on a busy machine a recovery may be put off for some periods
	poll := time.NewTicker(100 * time.Millisecond)
	defer poll.Stop()
	for len(recovered) < 4 || len(damage) == 0 {
		<-poll.C
		var away []uint32
		since := time.Since(began).Milliseconds() // read before the query: a process with a shorter uptime has started since
		for _, r := range s.Status(dir).Replicas {
			switch {
			case !r.Up:
				away = append(away, r.ID)
			case r.UptimeMs < since && r.PID == before.Replicas[r.ID].PID:
				recovered[r.ID] = true
				if r.ID == 2 {
					damage = r.Damage
				}
			case r.PID != before.Replicas[r.ID].PID:
				t.Fatalf("replica %d has another process, %d", r.ID, r.PID)
			}
		}
		if len(away) > 1 {
			t.Errorf("replicas %v recover at the same time", away)
		}
		if !recovered[2] {
			bad.flip(t)
		}
		if time.Now().After(deadline) {
			t.Fatalf("after %v have recovered: %v; replica 2 found %q, with %d bits changed", time.Since(began), recovered, damage, len(bad.flipped))
		}
	}
	made := calls.Load()
	longest := stop() // fails the test if a call failed
	if made < 50 {
		t.Errorf("there were %d calls meanwhile: no load", made)
	}
	if !slices.ContainsFunc(damage, func(d string) bool { return strings.Contains(d, "log") || strings.Contains(d, "WAL") }) {
		t.Errorf("replica 2 found %q, not its log", damage)
	}
	harness.Await(t, "replica 2 to vote again", func() bool {
		root, c := harness.MountLibrary(t, addr)
		for i := range 20 { // to pass some checkpoints
			if _, err := c.WriteFile(t.Context(), root, fmt.Sprint("after ", i), []byte("x"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		return !s.Status(dir).Replicas[2].InDoubt
	}, func() string { return fmt.Sprintf("%+v", s.Status(dir)) })
	s.AwaitEqualRoots(dir)
	root, c := harness.MountLibrary(t, net.JoinHostPort(s.Host(), strconv.Itoa(harness.ReplicaNFSPort(t, dir, 2))))
	if _, err := c.Lookup(t.Context(), root, "after 19"); err != nil {
		t.Errorf("through replica 2: %v", err)
	}
	t.Logf("%d calls while all four recovered, the longest %v", made, longest.Round(time.Millisecond))
}
