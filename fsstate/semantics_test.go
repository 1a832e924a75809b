package fsstate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/posix"
	"bfsd/fsstate/internal/replay"
	"bfsd/internal/core/fsop"
	"bfsd/internal/core/tree"
	"bfsd/internal/test/tier"
)

// TestOwnerMayReadAndWriteWhateverTheMode: RFC 1813 §4.4; open(2) was permitted when the client called it.
func TestOwnerMayReadAndWriteWhateverTheMode(t *testing.T) {
	w := newWorld(t, Config{})
	f := w.create(alice, w.root(), "f", 0)
	w.write(alice, f, 0, "mine")
	must[*ReadResult](w, alice, &Read{Object: f, Count: 10})
	must[*SetAttrResult](w, alice, &SetAttr{Object: f, Set: SetAttrs{Size: ptr(uint64(2))}})
	w.refuses(bob, EACCES, &Read{Object: f, Count: 10})
	w.refuses(bob, EACCES, &Write{Object: f, Data: []byte("x")})
	if g := must[*AccessResult](w, alice, &Access{Object: f, Mask: 0x3f}).Granted; g != 0 {
		t.Errorf("access grants %#x, but must report what open(2) would do", g)
	}
}

// TestExecuteSufficesForRead: a server cannot distinguish reading a program from executing it.
func TestExecuteSufficesForRead(t *testing.T) {
	w := newWorld(t, Config{})
	f := w.create(superuser, w.root(), "f", 0o711)
	must[*ReadResult](w, bob, &Read{Object: f, Count: 10})
	if g := must[*AccessResult](w, bob, &Access{Object: f, Mask: 0x3f}).Granted; g != AccessExecute {
		t.Errorf("access grants %#x", g)
	}
}

func TestAccess(t *testing.T) {
	w := newWorld(t, Config{})
	const all = AccessRead | AccessLookup | AccessModify | AccessExtend | AccessDelete | AccessExecute
	for _, c := range []struct {
		who  Cred
		dir  bool
		mode uint32
		want uint32
	}{
		{alice, false, 0o640, AccessRead | AccessModify | AccessExtend},
		{alice, false, 0o477, AccessRead}, // only the owner's digit counts
		{bob, false, 0o640, 0},
		{bob, false, 0o643, AccessModify | AccessExtend | AccessExecute},
		{Cred{UID: 5, GID: 100}, false, 0o650, AccessRead | AccessExecute},
		{Cred{UID: 5, GID: 5, GIDs: []uint32{7, 100}}, false, 0o650, AccessRead | AccessExecute},
		{superuser, false, 0o000, AccessRead | AccessModify | AccessExtend},
		{superuser, false, 0o010, AccessRead | AccessModify | AccessExtend | AccessExecute},
		{superuser, true, 0o000, all &^ AccessExecute},
		{bob, true, 0o754, AccessRead},
		{bob, true, 0o752, AccessModify | AccessExtend | AccessDelete}, // POSIX access(2): each permission by itself
		{bob, true, 0o753, AccessLookup | AccessModify | AccessExtend | AccessDelete},
	} {
		name := fmt.Sprintf("%+v", c)
		var h Handle
		if c.dir {
			h = w.mkdir(alice, w.root(), strings.ReplaceAll(name, "/", ""), c.mode)
		} else {
			h = w.create(alice, w.root(), name, c.mode)
		}
		if got := must[*AccessResult](w, c.who, &Access{Object: h, Mask: all}).Granted; got != c.want {
			t.Errorf("%s: %#x", name, got)
		}
		if got := must[*AccessResult](w, c.who, &Access{Object: h, Mask: AccessRead}).Granted; got != c.want&AccessRead {
			t.Errorf("%s: %#x outside the mask", name, got)
		}
	}
}

func TestStickyDirectory(t *testing.T) {
	w := newWorld(t, Config{})
	tmp := w.mkdir(superuser, w.root(), "tmp", 0o1777)
	w.create(alice, tmp, "a", 0o666)
	w.create(bob, tmp, "b", 0o666)
	w.mkdir(alice, tmp, "d", 0o777)
	w.refuses(bob, EPERM, &Remove{Dir: tmp, Name: "a"})
	w.refuses(bob, EPERM, &Rmdir{Dir: tmp, Name: "d"})
	w.refuses(bob, EPERM, &Rename{FromDir: tmp, FromName: "a", ToDir: tmp, ToName: "x"})
	w.refuses(bob, EPERM, &Rename{FromDir: tmp, FromName: "b", ToDir: tmp, ToName: "a"})
	must[*RenameResult](w, bob, &Rename{FromDir: tmp, FromName: "b", ToDir: tmp, ToName: "c"})
	must[*RemoveResult](w, alice, &Remove{Dir: tmp, Name: "a"})
	must[*RemoveResult](w, superuser, &Remove{Dir: tmp, Name: "c"})
}

func TestSetGroupIDDirectoryPassesItsGroupOn(t *testing.T) {
	w := newWorld(t, Config{})
	d := w.mkdir(superuser, w.root(), "d", 0o777)
	must[*SetAttrResult](w, superuser, &SetAttr{Object: d, Set: SetAttrs{GID: ptr(uint32(200)), Mode: ptr(uint32(0o2777))}})
	if a := w.attr(w.create(bob, d, "f", 0o644)); a.GID != 200 || a.Mode != 0o644 {
		t.Errorf("file: gid %d mode %o", a.GID, a.Mode)
	}
	if a := w.attr(w.mkdir(bob, d, "sub", 0o755)); a.GID != 200 || a.Mode != 0o2755 {
		t.Errorf("directory: gid %d mode %o", a.GID, a.Mode)
	}
	if a := w.attr(w.create(bob, d, "no member", 0o2755)); a.Mode != 0o755 {
		t.Errorf("set-group-id of a group that bob is not in: mode %o", a.Mode)
	}
	if a := w.attr(w.create(alice, d, "member", 0o2755)); a.Mode != 0o2755 {
		t.Errorf("set-group-id of a group that alice is in: mode %o", a.Mode)
	}
	if a := w.attr(w.create(bob, d, "without group execute", 0o2745)); a.Mode != 0o2745 {
		t.Errorf("set-group-id without group execute, of a group that bob is not in: mode %o", a.Mode)
	}
}

func TestSetIDBitsAreCleared(t *testing.T) {
	w := newWorld(t, Config{})
	for name, c := range map[string]struct {
		who          Cred
		before, want uint32
		by           func(f Handle) Args
	}{
		"write by another":            {bob, 0o6777, 0o777, func(f Handle) Args { return &Write{Object: f, Data: []byte("x")} }},
		"write by the owner":          {alice, 0o6755, 0o755, func(f Handle) Args { return &Write{Object: f, Data: []byte("x")} }},
		"write by the superuser":      {superuser, 0o6755, 0o6755, func(f Handle) Args { return &Write{Object: f, Data: []byte("x")} }},
		"write without group execute": {alice, 0o6745, 0o2745, func(f Handle) Args { return &Write{Object: f, Data: []byte("x")} }},
		"write by a non-member":       {bob, 0o6767, 0o767, func(f Handle) Args { return &Write{Object: f, Data: []byte("x")} }},
		"truncate by a non-member":    {bob, 0o2767, 0o767, func(f Handle) Args { return &SetAttr{Object: f, Set: SetAttrs{Size: ptr(uint64(0))}} }},
		"chgrp without group execute": {superuser, 0o2767, 0o2767, func(f Handle) Args { return &SetAttr{Object: f, Set: SetAttrs{GID: ptr(uint32(7))}} }},
		"empty write":                 {alice, 0o6755, 0o6755, func(f Handle) Args { return &Write{Object: f} }},
		"truncate":                    {alice, 0o6755, 0o755, func(f Handle) Args { return &SetAttr{Object: f, Set: SetAttrs{Size: ptr(uint64(0))}} }},
		"chown by the superuser":      {superuser, 0o6755, 0o755, func(f Handle) Args { return &SetAttr{Object: f, Set: SetAttrs{UID: ptr(uint32(7))}} }},
		"chgrp by the owner":          {alice, 0o6755, 0o755, func(f Handle) Args { return &SetAttr{Object: f, Set: SetAttrs{GID: ptr(uint32(200))}} }},
		"chmod":                       {alice, 0o755, 0o6755, func(f Handle) Args { return &SetAttr{Object: f, Set: SetAttrs{Mode: ptr(uint32(0o6755))}} }},
	} {
		f := w.create(alice, w.root(), name, c.before)
		if w.do(c.who, c.by(f)).Code() != OK {
			t.Errorf("%s: refused", name)
		}
		if got := w.attr(f).Mode; got != c.want {
			t.Errorf("%s: mode %o became %o, want %o", name, c.before, got, c.want)
		}
	}
}

func TestChangingOwnership(t *testing.T) {
	w := newWorld(t, Config{})
	f := w.create(alice, w.root(), "f", 0o644)
	set := func(s SetAttrs) *SetAttr { return &SetAttr{Object: f, Set: s} }
	w.refuses(alice, EPERM, set(SetAttrs{UID: ptr(uint32(1001))}))
	w.refuses(alice, EPERM, set(SetAttrs{GID: ptr(uint32(999))}))
	w.refuses(bob, EPERM, set(SetAttrs{GID: ptr(uint32(101))}))
	w.refuses(bob, EPERM, set(SetAttrs{Mode: ptr(uint32(0o777))}))
	w.refuses(bob, EPERM, set(SetAttrs{Mtime: SetTime{How: TimeClient}}))
	w.refuses(bob, EPERM, set(SetAttrs{Mtime: SetTime{How: TimeServer}}))
	must[*SetAttrResult](w, alice, set(SetAttrs{UID: ptr(uint32(1000)), GID: ptr(uint32(200))}))
	must[*SetAttrResult](w, superuser, set(SetAttrs{UID: ptr(uint32(5)), GID: ptr(uint32(6))}))
}

// The owner and group of a new object are advice: if its creator could not set them by a SetAttr, they are ignored.
func TestOwnershipOfNewObjects(t *testing.T) {
	w := newWorld(t, Config{})
	for i, c := range []struct {
		by       Cred
		uid, gid uint32
		want     [2]uint32
	}{
		{alice, 1000, 100, [2]uint32{1000, 100}},
		{alice, 1, 200, [2]uint32{1000, 200}}, // one of her groups
		{alice, 1000, 1, [2]uint32{1000, 100}},
		{alice, 0, 0, [2]uint32{1000, 100}},
		{superuser, 5, 6, [2]uint32{5, 6}},
	} {
		set := SetAttrs{UID: &c.uid, GID: &c.gid}
		for _, op := range []Args{
			&Create{Dir: w.root(), Name: fmt.Sprint("f", i), Set: set}, &Mkdir{Dir: w.root(), Name: fmt.Sprint("d", i), Set: set},
			&Symlink{Dir: w.root(), Name: fmt.Sprint("l", i), Target: "t", Set: set},
			&Mknod{Dir: w.root(), Name: fmt.Sprint("p", i), Type: TypeFIFO, Set: set},
		} {
			a := must[*CreateResult](w, c.by, op).Attr
			if got := [2]uint32{a.UID, a.GID}; got != c.want {
				t.Errorf("%T with %d:%d by %d belongs to %v, want %v", op, c.uid, c.gid, c.by.UID, got, c.want)
			}
		}
	}
}

// POSIX utimensat: write permission suffices to set both times to now, and for nothing else. But Linux sets the mtime alone when
// it opens an empty file to truncate it.
func TestTouching(t *testing.T) {
	w := newWorld(t, Config{})
	now := SetTime{How: TimeServer}
	for mode, want := range map[uint32][3]Status{
		0o666: {OK, EPERM, OK},
		0o644: {EACCES, EPERM, EPERM},
	} {
		f := w.create(alice, w.root(), fmt.Sprintf("%o", mode), mode)
		for i, set := range []SetAttrs{{Atime: now, Mtime: now}, {Atime: now}, {Mtime: now}} {
			if got := w.do(bob, &SetAttr{Object: f, Set: set}).Code(); got != want[i] {
				t.Errorf("another's file of mode %o, times %d: %v, want %v", mode, i, got, want[i])
			}
			must[*SetAttrResult](w, alice, &SetAttr{Object: f, Set: set})
			must[*SetAttrResult](w, superuser, &SetAttr{Object: f, Set: set})
		}
	}
	f := w.create(alice, w.root(), "truncated", 0o622)
	must[*SetAttrResult](w, bob, &SetAttr{Object: f, Set: SetAttrs{Size: ptr(uint64(0)), Mtime: now}})
}

func TestGuardComparesTheChangeTime(t *testing.T) {
	w := newWorld(t, Config{})
	f := w.create(alice, w.root(), "f", 0o644)
	old := w.attr(f).Ctime
	set := func() *SetAttr { return &SetAttr{Object: f, Set: SetAttrs{Mode: ptr(uint32(0o600))}, Guard: &old} }
	r := must[*SetAttrResult](w, alice, set())
	if r.Wcc.Before.Ctime != old || r.Wcc.After.Ctime <= old {
		t.Errorf("ctime from %d to %d", r.Wcc.Before.Ctime, r.Wcc.After.Ctime)
	}
	w.refuses(alice, ENOTSYNC, set())
}

func TestExclusiveCreateSucceedsAgainOnlyForItsVerifier(t *testing.T) {
	w := newWorld(t, Config{})
	op := func(verf uint64) *Create { return &Create{Dir: w.root(), Name: "f", How: Exclusive, Verf: verf} }
	first := must[*CreateResult](w, alice, op(7))
	again := must[*CreateResult](w, alice, op(7))
	if first.Object != again.Object {
		t.Error("the second call made another file")
	}
	w.refuses(alice, EEXIST, op(8))
	w.refuses(alice, EEXIST, &Create{Dir: w.root(), Name: "f", How: Guarded})
	w.create(alice, w.root(), "plain", 0o644)
	w.refuses(alice, EEXIST, &Create{Dir: w.root(), Name: "plain", How: Exclusive})
}

func TestUncheckedCreateOfAnExistingFileOnlyTruncates(t *testing.T) {
	w := newWorld(t, Config{Rules: fsop.RulesData})
	f := w.create(alice, w.root(), "f", 0o644)
	w.write(alice, f, 0, "content")
	r := must[*CreateResult](w, alice, &Create{Dir: w.root(), Name: "f", Set: SetAttrs{Size: ptr(uint64(0)), Mode: ptr(uint32(0o777))}})
	if r.Object != f || r.Attr.Size != 0 || r.Attr.Mode != 0o644 {
		t.Errorf("%+v", r.Attr)
	}
	w.refuses(bob, EACCES, &Create{Dir: w.root(), Name: "f", Set: SetAttrs{Size: ptr(uint64(0))}})
	must[*CreateResult](w, bob, &Create{Dir: w.root(), Name: "f"})
	w.fs.Raise(fsop.RulesAccess)
	w.refuses(bob, EEXIST, &Create{Dir: w.root(), Name: "f", Set: SetAttrs{Size: ptr(uint64(0))}})
	w.refuses(bob, EEXIST, &Create{Dir: w.root(), Name: "f"})
	w.mkdir(alice, w.root(), "d", 0o755)
	must[*CreateResult](w, alice, &Mknod{Dir: w.root(), Name: "pipe", Type: TypeFIFO})
	must[*CreateResult](w, alice, &Symlink{Dir: w.root(), Name: "link", Target: "f"})
	for _, name := range []string{"d", "pipe", "link"} {
		w.refuses(alice, EEXIST, &Create{Dir: w.root(), Name: name})
	}
}

func TestDevicesAreForTheSuperuser(t *testing.T) {
	w := newWorld(t, Config{})
	for _, dev := range []Mknod{{Type: TypeBlock, Major: 8}, {Type: TypeBlock}, {Type: TypeChar, Major: 1, Minor: 3}, {Type: TypeChar, Minor: 1}, {Type: TypeChar, Major: 1}} {
		dev.Dir, dev.Name = w.root(), "sda"
		w.refuses(alice, EPERM, &dev)
	}
	must[*CreateResult](w, alice, &Mknod{Dir: w.root(), Name: "whiteout", Type: TypeChar})
	w.refuses(alice, EBADTYPE, &Mknod{Dir: w.root(), Name: "f", Type: TypeRegular})
	must[*CreateResult](w, alice, &Mknod{Dir: w.root(), Name: "fifo", Type: TypeFIFO})
	must[*CreateResult](w, alice, &Mknod{Dir: w.root(), Name: "socket", Type: TypeSocket})
	dev := must[*CreateResult](w, superuser, &Mknod{Dir: w.root(), Name: "sda", Type: TypeBlock, Major: 8, Minor: 1 << 19})
	if a := w.attr(dev.Object); a.Major != 8 || a.Minor != 1<<19 || a.Type != TypeBlock {
		t.Errorf("%+v", a)
	}
	w.refuses(superuser, EINVAL, &Write{Object: dev.Object, Data: []byte("x")})
}

// A client can create directories of any depth, and every replica walks up from them.
func TestRename_depth(t *testing.T) {
	tier.Long(t)
	w := newWorld(t, Config{})
	at := w.root()
	for range posix.RenameDepthMax - 1 {
		at = w.mkdir(alice, at, "d", 0o777)
	}
	w.mkdir(alice, at, "e", 0o777)
	must[*RenameResult](w, alice, &Rename{FromDir: at, FromName: "e", ToDir: w.root(), ToName: "e"})
	at = w.mkdir(alice, at, "d", 0o777)
	w.mkdir(alice, at, "f", 0o777)
	w.refuses(alice, ENAMETOOLONG, &Rename{FromDir: w.root(), FromName: "e", ToDir: at, ToName: "e"})
	must[*RenameResult](w, alice, &Rename{FromDir: at, FromName: "f", ToDir: at, ToName: "g"})
}

func TestRename(t *testing.T) {
	w := newWorld(t, Config{})
	root := w.root()
	a, b := w.mkdir(alice, root, "a", 0o755), w.mkdir(alice, root, "b", 0o755)
	sub := w.mkdir(alice, a, "sub", 0o755)
	file := w.create(alice, a, "file", 0o644)
	w.create(alice, b, "other", 0o644)
	w.mkdir(alice, b, "empty", 0o755)
	w.mkdir(alice, w.mkdir(alice, b, "full", 0o755), "x", 0o755)
	mv := func(d1 Handle, n1 string, d2 Handle, n2 string) *Rename {
		return &Rename{FromDir: d1, FromName: n1, ToDir: d2, ToName: n2}
	}
	w.refuses(alice, EINVAL, mv(root, "a", sub, "loop"))
	w.refuses(alice, EINVAL, mv(root, "a", a, "loop"))
	w.refuses(alice, EINVAL, mv(a, ".", b, "x"))
	w.refuses(alice, EINVAL, mv(a, "file", b, ".."))
	w.refuses(alice, ENOENT, mv(a, "nothing", b, "x"))
	w.refuses(alice, ENOTDIR, mv(a, "sub", b, "other"))
	w.refuses(alice, EISDIR, mv(a, "file", b, "empty"))
	w.refuses(alice, ENOTEMPTY, mv(a, "sub", b, "full"))
	w.refuses(alice, ENOTEMPTY, mv(a, "sub", root, "a"))
	w.refuses(alice, ENOTEMPTY, mv(a, "file", root, "a"))
	free := w.mkdir(alice, root, "free", 0o777)
	w.mkdir(bob, free, "bobs", 0o755)
	w.refuses(alice, EACCES, mv(free, "bobs", b, "full")) // she may not change its "..", which is checked before whether "full" is empty
	w.refuses(bob, EACCES, mv(a, "file", root, "stolen"))

	must[*RenameResult](w, alice, mv(a, "sub", b, "empty"))
	if got := must[*LookupResult](w, alice, &Lookup{Dir: sub, Name: ".."}).Object; got != b {
		t.Error(`".." did not move along`)
	}
	if n, m := w.attr(a).Nlink, w.attr(b).Nlink; n != 2 || m != 4 {
		t.Errorf("link counts %d, %d", n, m)
	}
	must[*RenameResult](w, alice, mv(a, "file", b, "other"))
	must[*LinkResult](w, alice, &Link{Object: file, Dir: a, Name: "second"})
	before := w.fs.Root()
	r := must[*RenameResult](w, alice, mv(a, "second", b, "other"))
	if *r.From.After != w.attr(a) || w.attr(file).Nlink != 2 || w.fs.Root() == before {
		t.Error("renaming one name of a file to another must only advance the time")
	}
	wantSound(t, w.fs.Snapshot())
}

func TestMovingADirectoryNeedsWritePermissionOnIt(t *testing.T) {
	w := newWorld(t, Config{})
	d := w.mkdir(alice, w.root(), "d", 0o777)
	w.mkdir(superuser, d, "roots", 0o755)
	w.refuses(alice, EACCES, &Rename{FromDir: d, FromName: "roots", ToDir: w.root(), ToName: "x"})
	must[*RenameResult](w, alice, &Rename{FromDir: d, FromName: "roots", ToDir: d, ToName: "x"})
}

func TestDotNames(t *testing.T) {
	w := newWorld(t, Config{})
	d := w.mkdir(alice, w.root(), "d", 0o755)
	f := w.create(alice, d, "f", 0o644)
	w.refuses(alice, EEXIST, &Create{Dir: d, Name: "."})
	w.refuses(alice, EEXIST, &Mkdir{Dir: d, Name: ".."})
	w.refuses(alice, EACCES, &Remove{Dir: d, Name: "."})
	w.refuses(alice, EINVAL, &Rmdir{Dir: d, Name: "."})
	w.refuses(alice, EEXIST, &Rmdir{Dir: d, Name: ".."})
	w.refuses(alice, EEXIST, &Link{Object: f, Dir: d, Name: ".."})
	if got := must[*LookupResult](w, alice, &Lookup{Dir: w.root(), Name: ".."}).Object; got != w.root() {
		t.Error("the root's parent is not the root")
	}
}

func TestLinkLimits(t *testing.T) {
	tier.Long(t)
	w := newWorld(t, Config{MaxInodes: LinkMax + 10})
	root := w.root()
	f := w.create(superuser, root, "f", 0o644)
	links, dirs := w.mkdir(superuser, root, "links", 0o755), w.mkdir(superuser, root, "dirs", 0o755)
	for i := range LinkMax - 1 {
		w.fs.Apply(&Op{Args: &Link{Object: f, Dir: links, Name: fmt.Sprint(i)}}, w.now)
	}
	w.refuses(superuser, EMLINK, &Link{Object: f, Dir: links, Name: "one more"})
	for i := range LinkMax - 2 {
		w.fs.Apply(&Op{Args: &Mkdir{Dir: dirs, Name: fmt.Sprint(i)}}, w.now)
	}
	w.refuses(superuser, EMLINK, &Mkdir{Dir: dirs, Name: "one more"})
	w.refuses(superuser, EMLINK, &Rename{FromDir: root, FromName: "links", ToDir: dirs, ToName: "one more"})
	if n, m := w.attr(f).Nlink, w.attr(dirs).Nlink; n != LinkMax || m != LinkMax {
		t.Errorf("link counts %d, %d", n, m)
	}
	w.refuses(superuser, EISDIR, &Link{Object: dirs, Dir: root, Name: "hard"})
}

func TestQuota(t *testing.T) {
	w := newWorld(t, Config{MaxBytes: 3*PageSize + 200, MaxInodes: 4})
	root := w.root()
	f := w.create(superuser, root, "f", 0o644)
	w.refuses(superuser, ENOSPC, &Write{Object: f, Data: make([]byte, 4*PageSize)})
	w.write(superuser, f, 1<<40, strings.Repeat("x", 3*PageSize))
	w.refuses(superuser, ENOSPC, &Write{Object: f, Data: []byte("x")})
	w.write(superuser, f, 1<<40+100, strings.Repeat("y", PageSize)) // needs no new pages
	w.refuses(superuser, ENOSPC, &Symlink{Dir: root, Name: "s", Target: strings.Repeat("t", 200)})
	must[*SetAttrResult](w, superuser, &SetAttr{Object: f, Set: SetAttrs{Size: ptr(uint64(0))}})
	w.create(superuser, root, "g", 0)
	w.create(superuser, root, "h", 0)
	w.refuses(superuser, ENOSPC, &Mkdir{Dir: root, Name: "i"})
	st := must[*StatFSResult](w, superuser, &StatFS{Object: root})
	if st.TotalFiles != 4 || st.FreeFiles != 0 || st.TotalBytes != 3*PageSize+200 || st.FreeBytes != st.TotalBytes-3*33 {
		t.Errorf("%+v", st)
	}
}

func TestForgedHandlesAreStale(t *testing.T) {
	w := newWorld(t, Config{})
	f := w.create(alice, w.root(), "f", 0o644)
	for _, h := range []Handle{
		{},
		{Ino: f.Ino, Gen: f.Gen + 1},
		{Ino: f.Ino + 1, Gen: f.Gen},
		{Ino: 0, Gen: f.Gen},
		{Ino: layout.SessionTag, Gen: f.Gen},
		{Ino: ^uint64(0), Gen: ^uint64(0)},
	} {
		w.refuses(superuser, ESTALE, &GetAttr{Object: h})
		w.refuses(superuser, ESTALE, &Write{Object: h, Data: []byte("x")})
		w.refuses(superuser, ESTALE, &Create{Dir: h, Name: "x"})
		w.refuses(superuser, ESTALE, &Link{Object: h, Dir: w.root(), Name: "x"})
	}
	if other := New(Config{Seed: Seed{9}}); other.Apply(&Op{Args: &GetAttr{Object: w.root()}}, 1).Code() != ESTALE {
		t.Error("a handle is valid in a file system with another seed")
	}
}

// TestNamesWithTheSameHash puts other entries into the slots of a name.
func TestNamesWithTheSameHash(t *testing.T) {
	w := newWorld(t, Config{})
	root := w.root()
	first := layout.EntrySlot(&w.fs.state.Seed, "victim")
	place := func(i uint64) {
		w.fs.tree.Put(layout.EntryKey(root.Ino, first+i), append(binary.BigEndian.AppendUint64(nil, 1), fmt.Sprint("other", i)...))
	}
	for i := range uint64(3) {
		place(i)
	}
	w.create(superuser, root, "victim", 0)
	w.fs.tree.Delete(layout.EntryKey(root.Ino, first)) // leaves a gap before it
	must[*LookupResult](w, superuser, &Lookup{Dir: root, Name: "victim"})
	w.refuses(superuser, EEXIST, &Mkdir{Dir: root, Name: "victim"})
	r := must[*ReadDirResult](w, superuser, &ReadDir{Dir: root, Cookie: first + 1})
	if len(r.Entries) != 2 || r.Entries[1].Name != "victim" || r.Entries[1].Cookie != first+3 {
		t.Errorf("listed %+v", r.Entries)
	}
	must[*RemoveResult](w, superuser, &Remove{Dir: root, Name: "victim"})
	w.create(superuser, root, "victim", 0) // takes the gap, and replaces nothing
	if r := must[*ReadDirResult](w, superuser, &ReadDir{Dir: root, Cookie: first - 1}); len(r.Entries) != 3 || r.Entries[0].Name != "victim" {
		t.Errorf("listed %+v", r.Entries)
	}
	must[*RemoveResult](w, superuser, &Remove{Dir: root, Name: "victim"})
	for i := range uint64(layout.CollisionsMax) {
		place(i)
	}
	w.refuses(superuser, ENOSPC, &Create{Dir: root, Name: "victim"})
	w.refuses(superuser, ENOENT, &Lookup{Dir: root, Name: "victim"})
}

func TestReadDirCookiesAndLimits(t *testing.T) {
	w := newWorld(t, Config{})
	root := w.root()
	for i := range 20 {
		w.create(superuser, root, fmt.Sprintf("%02d", i), 0)
	}
	for _, c := range []uint64{3, layout.SlotEntry - 1, layout.SlotEntryMax + 1, ^uint64(0)} {
		w.refuses(superuser, EBADCOOKIE, &ReadDir{Dir: root, Cookie: c})
	}
	w.refuses(superuser, EBADCOOKIE, &ReadDir{Dir: root, Cookie: 1, Verf: 1})
	w.refuses(superuser, EINVAL, &ReadDir{Dir: root, Limits: [2]DirLimit{{Bytes: 23, PerEntry: 20}}})
	w.refuses(superuser, EINVAL, &ReadDir{Dir: root, Limits: [2]DirLimit{{Bytes: 1000, PerEntry: 20}, {Bytes: 1}}})
	r := must[*ReadDirResult](w, superuser, &ReadDir{Dir: root, Limits: [2]DirLimit{{Bytes: 5 * 24, PerEntry: 20}, {Bytes: 1000}}})
	if len(r.Entries) != 5 || r.EOF {
		t.Errorf("%d entries fill the limit exactly, eof %v", len(r.Entries), r.EOF)
	}
	r = must[*ReadDirResult](w, superuser, &ReadDir{Dir: root})
	if len(r.Entries) != 22 || !r.EOF {
		t.Errorf("%d entries without a limit, eof %v", len(r.Entries), r.EOF)
	}
	last := r.Entries[21].Cookie
	if r = must[*ReadDirResult](w, superuser, &ReadDir{Dir: root, Cookie: last}); len(r.Entries) != 0 || !r.EOF {
		t.Errorf("after the last: %d entries, eof %v", len(r.Entries), r.EOF)
	}
}

func TestMillionEntries(t *testing.T) {
	tier.Long(t)
	keepPages(t) // it has none
	w := newWorld(t, Config{})
	root := w.root()
	n := tier.Stretch(100_000, 1_000_000)
	for i := range n {
		w.apply(&Create{Dir: root, Name: fmt.Sprint(i)})
	}
	seen, cookie := 0, uint64(0)
	for i := 0; ; i++ {
		r := must[*ReadDirResult](w, superuser, &ReadDir{Dir: root, Cookie: cookie})
		seen += len(r.Entries)
		if r.EOF {
			break
		}
		cookie = r.Entries[len(r.Entries)-1].Cookie
		w.apply(&Create{Dir: root, Name: fmt.Sprint("new", i)})
		must[*RemoveResult](w, superuser, &Remove{Dir: root, Name: fmt.Sprint("new", i)})
	}
	if seen != n+2 {
		t.Errorf("listed %d of %d entries", seen, n+2)
	}
}

func TestResolve(t *testing.T) {
	w := newWorld(t, Config{})
	d := w.mkdir(alice, w.root(), "export", 0o700)
	sub := w.mkdir(alice, d, "sub", 0o755)
	must[*CreateResult](w, alice, &Symlink{Dir: w.root(), Name: "link", Target: "export"})
	for path, want := range map[string]Handle{
		"": w.root(), "/": w.root(), "///": w.root(), "/export": d, "export/": d, "//export//sub/": sub, "/export/sub/..": d, "/./export/.": d,
	} {
		if got := must[*LookupResult](w, alice, &Resolve{Path: path}).Object; got != want {
			t.Errorf("%q leads to %v, want %v", path, got, want)
		}
	}
	w.refuses(alice, ENOENT, &Resolve{Path: "/export/none"})
	w.refuses(alice, ENOTDIR, &Resolve{Path: "/link/sub"}) // links are not followed
	w.refuses(bob, EACCES, &Resolve{Path: "/export/sub"})
}

// Package fsck has the findings about files.
func TestCheckFindsInEachTable(t *testing.T) {
	for want, lost := range map[string]tree.Key{
		"no valid superblock": {}, "no root directory": layout.InodeKey(layout.RootIno), "reply to client 1 slot 1": replay.SessionKey(1, 1, 1),
	} {
		w := newWorld(t, Config{})
		w.fs.SetSession(1, 1, 1, make([]byte, 10_000))
		w.sound()
		w.fs.tree.Delete(lost)
		if err := errors.Join(Check(w.fs.Snapshot())...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("found %v, want %q", err, want)
		}
	}
}
