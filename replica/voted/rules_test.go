package voted

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/observe"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

// past describes what has happened to a store. The zero value is a new one that was set aside.
type past struct {
	owner    string // "": ours
	epoch    uint64
	stable   wire.Seq
	lost     string
	settled  bool
	logged   bool // its log may have a vote
	recorded bool
	damaged  bool
	unborn   bool // a crash has interrupted its creation
	present  bool
}

// liveThrough makes the stores in order, and returns the path of the record.
func (m machine) liveThrough(stores []past) (file string) {
	file = filepath.Join(m.t.TempDir(), "voted")
	for _, p := range stores {
		if p.unborn {
			db, err := pebble.Open(dir, &pebble.Options{FS: m.disk})
			kit.Must(m.t, err)
			kit.Must(m.t, db.Close())
		} else {
			m.makeStore(p, file)
		}
		if p.damaged {
			names, err := m.disk.List(dir)
			kit.Must(m.t, err)
			for _, name := range names {
				if strings.HasPrefix(name, "MANIFEST") {
					kit.Must(m.t, m.disk.Remove(filepath.Join(dir, name)))
				}
			}
		}
		if !p.present {
			_, err := store.Retire(m.disk, dir)
			kit.Must(m.t, err)
		}
	}
	return file
}

func (m machine) makeStore(p past, file string) {
	o := store.Options{FS: m.disk, Dir: dir, Durability: store.Disk, Owner: []byte(cmp.Or(p.owner, "ours")), Epoch: p.epoch, Log: slog.New(slog.DiscardHandler)}
	if p.lost != "" {
		o.Lost = &store.DamageError{Kind: store.KindLog, What: p.lost}
	}
	s, err := store.Open(o)
	kit.Must(m.t, err)
	if p.stable > 0 {
		kit.Must(m.t, s.Update(store.Update{Meta: &store.Meta{Seq: p.stable}}, func(*store.Writer) error { return nil }))
	}
	if p.logged {
		kit.Must(m.t, s.Append(1, []byte("unreadable")))
		group, err := s.Cut()
		kit.Must(m.t, err, s.Commit(group))
	}
	if p.settled {
		kit.Must(m.t, s.Settle())
	}
	if p.recorded {
		kit.Must(m.t, Record(file, s))
	}
	kit.Must(m.t, s.Close())
}

func TestUndoTakesOnlyTheStoreWithAllVotes(t *testing.T) {
	tier.Slow(t)
	const first, second, unknown = "takes /store.old-1", "takes /store.old-2", "it is unknown"
	inPlace, outdated := ErrInPlace.Error(), ErrOutdated.Error()
	voter, recorded := past{settled: true}, past{settled: true, recorded: true}
	for name, c := range map[string]struct {
		stores []past
		want   string
	}{
		"the present store has settled":   {[]past{voter, {present: true, settled: true}}, inPlace},
		"is in the record":                {[]past{voter, {present: true, recorded: true}}, inPlace},
		"has a vote in its log":           {[]past{recorded, {present: true, logged: true}}, inPlace},
		"has lost its log":                {[]past{voter, {present: true, lost: "the log"}}, inPlace},
		"has lost a log without votes":    {[]past{recorded, {present: true, lost: "the log"}}, first},
		"lacks only the restored files":   {[]past{voter, {present: true, lost: observe.NoGenesis}}, first},
		"is new":                          {[]past{voter, {present: true}}, first},
		"is half made":                    {[]past{voter, {present: true, unborn: true}}, first},
		"is damaged":                      {[]past{recorded, {present: true, damaged: true}}, "set it aside first"},
		"is in a later epoch":             {[]past{voter, {present: true, epoch: 1}}, outdated},
		"names the cluster":               {[]past{voter, {owner: "other", settled: true}, {present: true}}, first},
		"no store has voted":              {[]past{{}}, ErrNone.Error()},
		"a later checkpoint":              {[]past{voter, {settled: true, stable: 8}}, second},
		"a later epoch":                   {[]past{voter, {settled: true, epoch: 1}}, second},
		"equal checkpoints":               {[]past{voter, voter}, unknown},
		"two clusters":                    {[]past{voter, {owner: "other", settled: true, stable: 8}}, unknown},
		"the record names the cluster":    {[]past{recorded, {owner: "other", settled: true, stable: 8}}, first},
		"an earlier release has run":      {[]past{recorded, {settled: true, stable: 8}}, outdated},
		"an unreadable rival":             {[]past{voter, {damaged: true}}, unknown},
		"the record rules that rival out": {[]past{recorded, {damaged: true}}, first},
		"an old store has moved on":       {[]past{voter, {epoch: 1}}, outdated},
		"another cluster has moved on":    {[]past{voter, {owner: "other", epoch: 1}}, first},
	} {
		m := machine{t, vfs.NewMem()}
		taken, _, err := Undo(m.disk, dir, m.liveThrough(c.stores))
		if got := fmt.Sprint("takes ", taken, "; ", err); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %q", name, got, c.want)
		}
	}
}

func TestAStoreIsNewUnlessAnotherHasVoted(t *testing.T) {
	for _, c := range []struct {
		before past
		want   string
	}{
		{past{recorded: true}, "voted"},
		{past{settled: true}, "store.old-1"},
		{past{}, "."},
		{past{settled: true, damaged: true}, "."},
		{past{recorded: true, present: true}, "."},
	} {
		m := machine{t, vfs.NewMem()}
		file := m.liveThrough([]past{c.before})
		s := m.open("ours", 0)
		evidence, err := Elsewhere(m.disk, dir, s, []string{file})
		kit.Must(t, err, s.Close())
		if filepath.Base(evidence) != c.want {
			t.Errorf("after %+v the evidence is %q", c.before, evidence)
		}
	}
}

func TestOddFilesAreNoRecord(t *testing.T) {
	t.Chdir(t.TempDir())
	const sound = `{"owner":"ours"}`
	for name, text := range map[string]string{"sound": sound, "long": strings.Repeat(" ", recordMax) + sound, "mistyped": `{"owner":"ours","epoch":""}`} {
		kit.Must(t, os.WriteFile(name, []byte(text), 0o600))
	}
	kit.Must(t, os.Symlink("sound", "link"), syscall.Mkfifo("pipe", 0o600))
	for _, name := range []string{"sound", "long", "mistyped", "link", "pipe"} {
		if got := read(name); (got != record{}) != (name == "sound") {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestRecordWritesOnceAndKeepsNothingOutdated(t *testing.T) {
	s := machine{t, vfs.NewMem()}.open("ours", 0)
	defer s.Close()
	t.Chdir(t.TempDir())
	write := func() os.FileInfo {
		kit.Must(t, Record("voted", s))
		info, err := os.Stat("voted")
		kit.Must(t, err)
		return info
	}
	if first := write(); !os.SameFile(first, write()) {
		t.Error("an equal record was written again")
	}
	unwritable := strings.Repeat("n", 255) // the temporary name is too long
	kit.Must(t, os.WriteFile(unwritable, []byte(`{"store":"outdated"}`), 0o600))
	if err := Record(unwritable, s); err == nil || read(unwritable) != (record{}) {
		t.Errorf("error %v, and the record %+v", err, read(unwritable))
	}
	kit.Must(t, os.Mkdir("read-only", 0o555))
	if os.Geteuid() == 0 {
		kit.Must(t, syscall.Seteuid(65534))
		defer func() { kit.Must(t, syscall.Seteuid(0)) }()
	}
	kit.Must(t, Record("read-only/voted", s))
}
