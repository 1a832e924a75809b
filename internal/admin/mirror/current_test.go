package mirror

import (
	"bytes"
	"errors"
	"log/slog"
	"testing"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// follow is a run of bfsd mirror in a world.
func follow(w *world.World, dir string) (unchanged bool) {
	m, err := Open(dir)
	w.Must(err)
	defer m.Close()
	began := time.Now()
	got, err := transfer.Copy(w.Context(), transfer.CopyOptions{
		Cluster: w.Cluster, Keys: w.Keyring(w.Identity("backup")), Service: m, Dial: w.Dial, Log: slog.New(slog.DiscardHandler),
		Probe: fsop.EncodeOp(&fsop.Op{Args: &fsop.Resolve{Path: "/"}}),
	})
	w.Must(err)
	if got.Unchanged {
		w.Must(m.Confirm(began))
	} else {
		w.Must(m.Commit(State{Sequence: uint64(got.At.Seq), Root: tree.Ref{Digest: got.At.Root}, Taken: began}))
	}
	return got.Unchanged
}

func TestARunWithoutAChangeTakesNoAgreement(t *testing.T) {
	tier.Slow(t)
	world.Run(t, world.Options{Empty: true, Even: true, Gateways: []string{"a"}}, func(t *testing.T, w *world.World) {
		dir := t.TempDir()
		client, root := w.Gateways[0].Mount()
		const idle = 12 * time.Second // simulated, and enough for the empty batches that follow a change
		time.Sleep(idle)
		follow(w, dir)
		time.Sleep(idle)
		before, began := executed(w), time.Now()
		unchanged := follow(w, dir)
		time.Sleep(idle)
		state, err := Newest(dir)
		w.Must(err)
		batches := executed(w) - before
		if !unchanged || batches > 0 || state.Taken.Before(began) {
			t.Errorf("unchanged: %v, with %d batches; the state is of %v, the run of %v", unchanged, batches, state.Taken, began)
		}
		_, err = client.WriteFile(w.Context(), root, "new", nil, 0o644)
		w.Must(err)
		first, second := follow(w, dir), follow(w, dir)
		if first || !second {
			t.Error("a change does not lead to exactly one copy")
		}
	})
}

// ask answers a read-only operation of the backup key.
func (c *cluster) ask(op []byte) ([]byte, error) {
	if !bytes.Equal(op, wire.LastNumberQuestion()) {
		_, result, _ := c.fs.Query(fsop.LocalFrontEnd, op, true, nil)
		return result, nil
	}
	var last uint64
	c.fs.Sessions(func(_, _ uint32, number uint64, _ []byte) bool {
		last = max(last, number)
		return true
	})
	return wire.LastNumberAnswer(last), nil
}

func (c *cluster) mkdir(name string, now fsop.Time) {
	root := c.fs.Apply(&fsop.Op{Args: &fsop.Resolve{Path: "/"}}, now).(*fsop.LookupResult).Object
	r := c.fs.Apply(&fsop.Op{Args: &fsop.Mkdir{Dir: root, Name: name}}, now)
	if r.Code() != fsop.OK {
		c.t.Fatalf("making %s: status %v", name, r.Code())
	}
}

func TestAnOutdatedMirrorIsNeverCurrent(t *testing.T) {
	const now = fsop.Time(1e18)
	for name, test := range map[string]struct {
		happens           func(c *cluster, m *Mirror, goBack func())
		current, wentBack bool
	}{
		"nothing":                   {func(*cluster, *Mirror, func()) {}, true, false},
		"a change in the same time": {func(c *cluster, _ *Mirror, _ func()) { c.mkdir("more", now) }, false, false},
		"a change an hour earlier":  {func(c *cluster, _ *Mirror, _ func()) { c.mkdir("more", now-fsop.Hour) }, false, false},
		"known damage":              {func(_ *cluster, m *Mirror, _ func()) { m.head.Damaged = 1 }, false, false},
		"a rollback":                {func(_ *cluster, _ *Mirror, goBack func()) { goBack() }, false, true},
		"a rollback to the same clock": {func(c *cluster, _ *Mirror, goBack func()) {
			goBack()
			c.mkdir("other", now)
		}, false, true},
	} {
		c, s := newCluster(t, 64), site{t: t, dir: t.TempDir()}
		c.fs.Raise(fsop.LevelNewest)
		disks := c.fs.Snapshot()
		c.mkdir("first", now)
		kit.Must(t, c.run(s.dir))
		m := s.open()
		test.happens(c, m, func() { c.fs.Rollback(disks) })
		current, err := m.IsCurrent(backupKey, c.ask)
		m.Close()
		kit.Must(t, err)
		err = c.run(s.dir)
		if current != test.current || errors.Is(err, ErrWentBack) != test.wentBack {
			t.Errorf("after %s, it is current: %v, and a copy says %v", name, current, err)
		}
	}
}

func executed(w *world.World) uint64 {
	status, err := w.Replicas[0].Node().Status(w.Context())
	w.Must(err)
	return status.Executed
}
