package fsstate

import "testing"

func TestAMovedDirectoryDoesNotShowWhatWasClosed(t *testing.T) {
	w := newSnapshotWorld(t, Config{})
	root := w.root()
	home := w.mkdir(alice, root, "alice", 0o700)
	talk := w.mkdir(alice, home, "talk", 0o755)
	w.create(alice, talk, "notes", 0o644)
	w.takeSnapshot("s")
	must[*RemoveResult](w, alice, &Remove{talk, "notes"})
	must[*RenameResult](w, alice, &Rename{home, "talk", root, "talk"})
	w.walkTo(alice, talk, ".snapshot/s/notes")
	list := w.walkTo(bob, talk, SnapshotDir)
	w.refuses(bob, EACCES, &Lookup{list, "s"})
	if e := must[*ReadDirResult](w, bob, &ReadDir{Dir: list, Plus: true}).Entries[2]; e.Gen != 0 || e.Attr != nil {
		t.Errorf("the listing has the handle: %+v", e)
	}
}

// The directory then is closed by its path in one case, and by what has become of it in the other.
func TestAnOldFileNeedsTheExportsOfBothPlaces(t *testing.T) {
	closed := []string{"10.0.0.0/8"}
	for _, exports := range [][]Export{{{Path: "/"}, {Path: "/staff", Machines: closed}, {Path: "/new"}}, {{Path: "/"}, {Path: "/new", Machines: closed}}} {
		w := newSnapshotWorld(t, Config{})
		root := w.root()
		staff := w.mkdir(alice, root, "staff", 0o755)
		w.create(alice, w.mkdir(alice, staff, "old", 0o755), "secret", 0o644)
		w.takeSnapshot("s")
		secret := w.walkTo(bob, root, ".snapshot/s/staff/old/secret")
		must[*RenameResult](w, alice, &Rename{staff, "old", root, "new"})
		w.setExports(exports)
		w.refuses(bob, EACCES, &Read{Object: secret, Count: 1})
		w.walkTo(bob, root, ".snapshot/s")

		alone := New(Config{})
		if closed, err := w.fs.Snapshot().CopySnapshot("s", alone, func(_, _ []byte) error { return nil }); err != nil || !closed {
			t.Fatalf("closed: %t, %v", closed, err)
		}
		w.fs = alone
		w.sound()
		w.refuses(bob, EACCES, &GetAttr{staff})
	}
}
