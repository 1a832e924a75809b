package fsstate

import (
	"fmt"
	"strings"
	"testing"

	"bfsd/internal/test/tier"
)

func TestARemovedLinkHoldsOnlyItsTarget(t *testing.T) {
	w := newSnapshotWorld(t, Config{MaxBytes: 1 << 20})
	root := w.root()
	for i := range 1000 {
		must[*CreateResult](w, alice, &Symlink{Dir: root, Name: fmt.Sprint(i), Target: "t"})
	}
	w.takeSnapshot("s")
	before := w.fs.super.used()
	for i := range 1000 {
		must[*RemoveResult](w, alice, &Remove{root, fmt.Sprint(i)})
	}
	if after := w.fs.super.used(); after > before+1000*300 {
		t.Errorf("used %d, after rm %d of %d; mkdir: %d", before, after, w.fs.super.bytesMax, w.do(alice, &Mkdir{Dir: root, Name: "d"}).Code())
	}
}

func TestABackupOfAFullFileSystemFitsItsOwnLimits(t *testing.T) {
	cfg := Config{MaxBytes: 1 << 20}
	w := newSnapshotWorld(t, cfg)
	root := w.root()
	n := 0
	for ; w.do(alice, &Create{Dir: root, Name: fmt.Sprint(n)}).Code() == OK; n++ {
		if w.do(alice, &Write{w.walkTo(alice, root, fmt.Sprint(n)), 0, []byte("x")}).Code() != OK {
			break
		}
	}
	w.takeSnapshot("s")
	for i := range n {
		must[*RemoveResult](w, alice, &Remove{root, fmt.Sprint(i)})
	}
	if err := w.fs.Refound(cfg, func(f FrontEnd) FrontEnd { return f }); err != nil {
		t.Error(err)
	}
}

func TestRenamesOfOpenFilesDoNotGrowAFullFileSystemForEver(t *testing.T) {
	tier.Long(t)
	w := newSnapshotWorld(t, Config{MaxBytes: 1 << 20})
	root := w.root()
	name := func(i int) string { return fmt.Sprintf("file%05d", i) }
	n := 0
	for ; w.do(alice, &Create{Dir: root, Name: name(n)}).Code() == OK && n < 5000; n++ {
	}
	f := w.walkTo(alice, root, name(0))
	for at := uint64(0); w.do(alice, &Write{f, at, []byte("x")}).Code() == OK; at += pageSize {
	}
	for round := range 8 {
		w.takeSnapshot(fmt.Sprint(round))
		for i := range n {
			w.do(alice, &Rename{root, name(i), root, fmt.Sprintf(".nfs%05d", i)})
			w.do(alice, &Rename{root, fmt.Sprintf(".nfs%05d", i), root, name(i)})
		}
	}
	if w.fs.super.used() > 3*w.fs.super.bytesMax {
		t.Errorf("%d of %d bytes used, with all files still there", w.fs.super.used(), w.fs.super.bytesMax)
	}
}

// listInSteps lists a directory as a front end and its client do.
func (w *world) listInSteps(dir Handle) (names []string, operations int) {
	for op := (&Op{Args: &ReadDir{Dir: dir}}); ; operations++ {
		r := w.fs.Apply(op, w.now).(*ReadDirResult)
		for _, e := range r.Entries {
			names, op = append(names, e.Name), &Op{Args: &ReadDir{Dir: dir, Cookie: e.Cookie}}
		}
		switch rest := op.Rest(r); {
		case r.EOF:
			return names, operations + 1
		case rest != nil:
			op = rest
		case r.Status != OK:
			w.Fatalf("status %d", r.Status)
		}
	}
}

func TestAListingInASnapshotPassesNewEntriesInSteps(t *testing.T) {
	w := newSnapshotWorld(t, Config{})
	dir := w.mkdir(alice, w.root(), "d", 0o755)
	w.create(alice, dir, "old", 0o644)
	w.takeSnapshot("s")
	for i := range 3 * listKeysMax {
		w.fs.Apply(&Op{Args: &Create{Dir: dir, Name: fmt.Sprint(i)}}, w.now)
	}
	if names, operations := w.listInSteps(w.walkTo(alice, dir, ".snapshot/s")); fmt.Sprint(names) != "[. .. old]" || operations < 6 || operations > 14 {
		t.Errorf("%q in %d operations", names, operations)
	}
}

func TestSnapshotsFarDownTheTreeAreListedInSteps(t *testing.T) {
	w := newSnapshotWorld(t, Config{Exports: []Export{{Path: "/"}, {Path: "/a"}}})
	dir := w.root()
	for range 2000 {
		dir = w.fs.Apply(&Op{Args: &Mkdir{Dir: dir, Name: "d"}}, w.now).(*CreateResult).Object
	}
	for i := range 40 {
		w.takeSnapshot(fmt.Sprint(i))
	}
	if names, operations := w.listInSteps(w.walkTo(superuser, dir, SnapshotDir)); len(names) != 42 || operations != 5 {
		t.Errorf("%d names in %d operations", len(names), operations)
	}
}

func TestTruncationNeedsNoSpaceAndCopiesNothing(t *testing.T) {
	w := newSnapshotWorld(t, Config{MaxBytes: 8 << 20})
	root := w.root()
	log, part, filler := w.create(alice, root, "log", 0o644), w.create(alice, root, "part", 0o644), w.create(alice, root, "filler", 0o644)
	w.fillPages(log, 3*stepLong, "a")
	w.fillPages(part, 3*stepLong, "a")
	w.takeSnapshot("s")
	for at := uint64(0); w.do(alice, &Write{filler, at, make([]byte, pageSize)}).Code() == OK; at += pageSize {
	}
	for i := 0; w.fs.super.available() > 0; i++ {
		w.takeSnapshot(fmt.Sprint(i))
		w.write(alice, log, 0, "a") // the same byte
	}
	w.takeSnapshot("full")
	before := w.fs.super.used()
	must[*CreateResult](w, alice, &Create{Dir: root, Name: "log", Set: SetAttrs{Size: ptr(uint64(0))}})
	must[*SetAttrResult](w, alice, &SetAttr{Object: part, Set: SetAttrs{Size: ptr(uint64(5))}})
	if more := w.fs.super.used() - before; more > pageSize+2*versionCharge || w.fs.view().Count(layerKeys(w.fs.super.snapshots.LastID)) > 3 {
		t.Errorf("the truncations have taken %d bytes, or moved pages", more)
	}
	if w.sound(); w.read(w.walkTo(alice, root, ".snapshot/s/log"), 2*IOMax, 3) != "aaa" {
		t.Error("the snapshot has lost the file's end")
	}
}

func TestWritingTheSameBytesKeepsNoOldPage(t *testing.T) {
	w := newSnapshotWorld(t, Config{})
	file := w.create(alice, w.root(), "f", 0o644)
	w.fillPages(file, 10, "a")
	w.takeSnapshot("s")
	w.write(alice, file, 7, strings.Repeat("a", 5*pageSize)+"b")
	if held := w.fs.super.held; held != versionCharge+pageSize {
		t.Errorf("the snapshot holds %d bytes for one changed page", held)
	}
}

// More pages than one operation sweeps are written into holes, and the file is removed.
func TestUpkeepFreesWhatNoSnapshotCanRead(t *testing.T) {
	const pages = 2 * sweptAtOnce * stepLong
	w := newSnapshotWorld(t, Config{})
	root := w.root()
	file := must[*CreateResult](w, alice, &Create{Dir: root, Name: "f", Set: SetAttrs{Size: ptr(uint64(pages * pageSize))}}).Object
	w.takeSnapshot("s")
	w.fillPages(file, pages, "a")
	must[*RemoveResult](w, alice, &Remove{root, "f"})
	if !w.fs.Snapshot().NeedsUpkeep(w.now) {
		t.Error("the replicas see no work")
	}
	if w.keepUp(); w.fs.super.held > 3*versionCharge {
		t.Errorf("the snapshot of a file without pages holds %d bytes", w.fs.super.held)
	}
}
