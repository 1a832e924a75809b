package fsstate

import (
	"bytes"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/test/kit"
)

var renewalKey = fsop.Seed{'k', 'e', 'y'}

func signedRenewal(key []byte) *fsop.RenewHandles {
	command := fsop.AppendValue(nil, &fsop.RenewalCommand{Key: key})
	return &fsop.RenewHandles{Command: command, Signature: hashSignature(fsop.RenewalCommandDomain, command)}
}

// computedHandle is what a reader of cluster.toml can make of an inode number.
func computedHandle(ino uint64) fsop.Handle {
	seed := testSeed
	return fsop.Handle{Ino: ino, Gen: layout.Generation(&seed, ino)}
}

// upgradedWorld has /closed/file from level 1, and the newest level in force.
func upgradedWorld(t *testing.T) (w *world, dir, file fsop.Handle) {
	t.Helper()
	w = newWorld(t, Config{Signed: hashSigned})
	dir = w.mkdir(alice, w.root(), "closed", 0o700)
	file = w.create(alice, dir, "file", 0o666)
	w.write(alice, file, 0, "content")
	w.fs.Raise(fsop.LevelNewest)
	return w, dir, file
}

func (w *world) renewHandles() {
	w.Helper()
	must[*fsop.RenewHandlesResult](w, superuser, signedRenewal(renewalKey[:]))
}

func (w *world) needsRenewal() bool {
	w.Helper()
	return must[*fsop.CheckHandlesResult](w, superuser, &fsop.CheckHandles{}).Computable
}

// wantRenewed checks that /closed/file is whole, and that no computed handle leads to it.
func (w *world) wantRenewed() (file fsop.Handle) {
	w.Helper()
	file = w.walkTo(alice, w.root(), "closed/file")
	if got := w.read(file, 0, 100); got != "content" {
		w.Errorf("the file has %q", got)
	}
	for ino := uint64(layout.RootIno + 1); ino < w.fs.state.NextIno; ino++ {
		w.refuses(bob, fsop.ESTALE, &fsop.GetAttr{Object: computedHandle(ino)})
	}
	w.sound()
	return file
}

func TestARenewalEndsComputedHandles(t *testing.T) {
	w, _, old := upgradedWorld(t)
	root := w.root()
	must[*fsop.ReadResult](w, bob, &fsop.Read{Object: computedHandle(old.Ino), Count: 100})
	if !w.needsRenewal() {
		t.Error("the state does not ask for a renewal")
	}
	w.renewHandles()
	file := w.wantRenewed()
	if w.needsRenewal() || w.root() != root {
		t.Errorf("the state asks for a renewal: %v; its root was %v, and is %v", w.needsRenewal(), root, w.root())
	}
	w.write(alice, file, 0, "content")
	w.create(alice, root, "later", 0o644)
	for name, fs := range w.takenOver(w.fs.Snapshot()) {
		other := &world{TB: t, fs: fs, now: w.now}
		if got := other.wantRenewed(); got != file {
			t.Errorf("%s after a change: the handle is %v, and was %v", name, got, file)
		}
	}
}

func TestARenewalNeedsAnOperatorAKeyAndItsFeatureLevel(t *testing.T) {
	w, _, _ := upgradedWorld(t)
	forged := signedRenewal(renewalKey[:])
	forged.Signature[0]++
	w.refuses(superuser, fsop.EPERM, forged)
	w.refuses(superuser, fsop.EINVAL, signedRenewal([]byte("short")))
	w.renewHandles()
	w.refuses(superuser, fsop.ENOTSYNC, signedRenewal(make([]byte, len(fsop.Seed{}))))

	earlier := newWorld(t, Config{FeatureLevel: fsop.LevelRenewal - 1, Signed: hashSigned})
	earlier.refuses(superuser, fsop.EBADOP, signedRenewal(renewalKey[:]))
}

func TestARenewalCoversSnapshotsAndRestores(t *testing.T) {
	w, dir, _ := upgradedWorld(t)
	w.takeSnapshot("s")
	past := w.walkTo(alice, w.root(), ".snapshot/s/closed/file")
	must[*fsop.RemoveResult](w, alice, &fsop.Remove{Dir: dir, Name: "file"})
	must[*fsop.RemoveResult](w, alice, &fsop.Rmdir{Dir: w.root(), Name: "closed"})
	w.fs.files.EraseAllRemoved()
	if !w.needsRenewal() {
		t.Error("the state overlooks the files of its snapshot")
	}
	w.renewHandles()
	w.refuses(alice, fsop.ESTALE, &fsop.GetAttr{Object: past})
	if got := w.read(w.walkTo(alice, w.root(), ".snapshot/s/closed/file"), 0, 100); got != "content" {
		t.Errorf("the snapshot has %q", got)
	}

	copied := &world{TB: t, fs: New(Config{}), now: w.now}
	_, err := w.fs.Snapshot().CopySnapshot("s", copied.fs, func(_, _ []byte) error { return nil })
	kit.Must(t, err)
	copied.wantRenewed()

	w.restore("s", "/", "undo")
	w.wantRenewed()
}

func TestARenewalCoversRemovedFiles(t *testing.T) {
	w, dir, old := upgradedWorld(t)
	w.renewHandles()
	file := w.wantRenewed()
	must[*fsop.RemoveResult](w, alice, &fsop.Remove{Dir: w.walkTo(alice, w.root(), "closed"), Name: "file"})
	w.refuses(alice, fsop.ESTALE, &fsop.Lookup{Dir: dir, Name: "file"})
	w.refuses(bob, fsop.ESTALE, &fsop.GetAttr{Object: old.Removed()})
	w.write(alice, file.Removed(), 0, "C")
	if got := w.read(file.Removed(), 0, 100); got != "Content" {
		t.Errorf("the removed file has %q", got)
	}
}

func TestARenewalReleasesLocks(t *testing.T) {
	w, dir, old := upgradedWorld(t)
	other := w.create(alice, dir, "other", 0o666)
	holder := w.locker("1", 1)
	holder.takes(old, 0, 1)
	holder.takes(other, 0, 1)
	w.locker("2", 2).waits(old, 0, 1)
	w.renewHandles()
	for _, path := range []string{"closed/file", "closed/other"} {
		w.locker("3", 3).takes(w.walkTo(alice, w.root(), path), 0, 1)
	}
}

func TestCachesGetOnlyRenewedHandles(t *testing.T) {
	w, _, old := upgradedWorld(t)
	w.fs.Effects(false)
	w.renewHandles()
	if _, recalls, _ := w.fs.Effects(false); !recalls {
		t.Error("caches are not told to begin anew")
	}
	file := w.wantRenewed()
	for _, observes := range []bool{false, true} {
		c, fill := NewCache(), &fsop.Fill{Object: file, Begin: true}
		var ask fsop.Args = fill
		if observes {
			ask = &fsop.Observe{Object: file, Begin: true}
		}
		c.Fill(fill, must[*fsop.ObserveResult](w, superuser, ask), always)
		wantAnswers := func(when string) {
			t.Helper()
			op := &fsop.Op{Args: &fsop.GetAttr{Object: file}}
			want, _ := w.fs.QueryOwn(fsop.EncodeOp(op))
			got := c.Attempt(fsop.FirstGateway, op).Result
			if got == nil || !bytes.Equal(fsop.EncodeResult(got), want) {
				t.Errorf("%s %v, the cache answers the new handle with %+v", when, ask.Kind(), got)
			}
			got = c.Attempt(fsop.FirstGateway, &fsop.Op{Args: &fsop.GetAttr{Object: old}}).Result
			if got != nil && got.Code() != fsop.ESTALE {
				t.Errorf("%s %v, the cache answers the old handle with %+v", when, ask.Kind(), got)
			}
		}
		wantAnswers("after")
		write := &fsop.Write{Object: file, Data: []byte("content")}
		must[*fsop.WriteResult](w, alice, write)
		_, _, description := w.fs.Effects(true)
		c.Apply(&fsop.Op{Args: write}, description, func(uint64) Taking { return Take }, func(uint64) {})
		wantAnswers("after a write and")
	}
}

// salvaged returns what Salvage and a backup restore make of a state that has lost one pair.
func (w *world) salvaged(lost []byte) *world {
	w.Helper()
	rest := func(yield func(key, value []byte) bool) {
		for key, value := range pairsOf(w, w.fs.Snapshot(), nil) {
			if !bytes.Equal(key, lost) && !yield(key, value) {
				return
			}
		}
	}
	fs := New(Config{})
	rebuilt, _, err := fs.Salvage(rest, func(from, to []byte) bool {
		return bytes.Compare(from, lost) <= 0 && bytes.Compare(lost, to) <= 0
	})
	if err != nil || !rebuilt {
		w.Fatalf("rebuilt: %v, %v", rebuilt, err)
	}
	kit.Must(w, fs.Refound(Config{FeatureLevel: fsop.LevelNewest}, func(id fsop.FrontEnd) fsop.FrontEnd { return id }))
	fs.RenewComputableHandles(fsop.Seed{2})
	return &world{TB: w.TB, fs: fs, now: w.now}
}

func TestSalvageBringsNoComputableHandleBack(t *testing.T) {
	w, dir, _ := upgradedWorld(t)
	victim := w.create(alice, dir, "victim", 0o644)
	w.renewHandles()
	file := w.wantRenewed()
	if got := w.salvaged(layout.InodeKey(victim.Ino).Append(nil)).wantRenewed(); got != file {
		t.Errorf("the handle is %v, and was %v", got, file)
	}

	headless := w.salvaged(layout.InodeKey(0).Append(nil)) // which has lost the seed, too
	headless.refuses(bob, fsop.ESTALE, &fsop.GetAttr{Object: fsop.Handle{Ino: file.Ino, Gen: layout.Generation(new(fsop.Seed), file.Ino)}})
	headless.wantRenewed()
}

// Any first state derives the generations of its exports from the seed.
func TestAStateThatBeganLaterNeedsNoRenewal(t *testing.T) {
	for level := fsop.LevelData; level <= fsop.LevelNewest; level++ {
		w := newWorld(t, Config{FeatureLevel: level, Signed: hashSigned, Exports: []fsop.Export{{Path: "/"}, {Path: "/a/b"}}})
		w.connection(1, 1, 1).call("10.0.0.1", 1, &fsop.Create{Dir: w.root(), Name: "file"})
		w.walkTo(superuser, w.root(), "file")
		touch := fsop.SetAttrs{Atime: fsop.SetTime{How: fsop.TimeServer}}
		w.now += fsop.Day
		must[*fsop.SetAttrResult](w, superuser, &fsop.SetAttr{Object: w.walkTo(superuser, w.root(), "a/b"), Set: touch})
		w.fs.Raise(fsop.LevelNewest)
		before := w.fs.Root()
		w.fs.RenewComputableHandles(renewalKey)
		if w.fs.Root() != before || w.needsRenewal() {
			t.Errorf("a state that began at feature level %d needs a renewal", level)
		}
	}
}

// A restore gives directories other generations, so the oldest inodes need not tell.
func TestOldFilesAreFoundBehindRestoredDirectories(t *testing.T) {
	w := newWorld(t, Config{Signed: hashSigned})
	w.now += fsop.Day
	names := strings.Fields("a b c d e f g h")
	for _, name := range names {
		w.mkdir(alice, w.root(), name, 0o755)
	}
	w.create(alice, w.root(), "file", 0o644)
	w.fs.Raise(fsop.LevelNewest)
	w.takeSnapshot("s")
	for _, name := range names {
		must[*fsop.RemoveResult](w, alice, &fsop.Rmdir{Dir: w.root(), Name: name})
	}
	w.restore("s", "/", "undo")
	w.deleteSnapshots("s", "undo")
	if !w.needsRenewal() {
		t.Error("the state overlooks the file")
	}
}
