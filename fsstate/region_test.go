package fsstate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/core/fsop"
	"bfsd/internal/test/tier"
)

// as runs an operation from a machine through a front end.
func (w *world) as(via FrontEnd, machine string, c Cred, a Args) Result {
	w.Helper()
	return w.callFrom(via, &Op{Cred: c, Machine: machine, Args: a})
}

// changes returns operations of every kind that changes files, on a directory, a file in it called "f" and its empty subdirectory
// "e".
func changes(dir, f Handle) []Args {
	size := uint64(1)
	return []Args{
		&SetAttr{Object: f, Set: SetAttrs{Size: &size}},
		&Write{Object: f, Data: []byte("x")},
		&Create{Dir: dir, Name: "new"},
		&Create{Dir: dir, Name: "excl", How: Exclusive, Verf: 1},
		&Mkdir{Dir: dir, Name: "newdir"},
		&Symlink{Dir: dir, Name: "sym", Target: "t"},
		&Mknod{Dir: dir, Name: "fifo", Type: TypeFIFO},
		&Link{Object: f, Dir: dir, Name: "link"},
		&Rename{FromDir: dir, FromName: "new", ToDir: dir, ToName: "moved"},
		&Remove{Dir: dir, Name: "moved"},
		&Rmdir{Dir: dir, Name: "e"},
	}
}

// wccs returns the attributes before and after that a change reports.
func wccs(r Result) []Wcc {
	switch r := r.(type) {
	case *SetAttrResult:
		return []Wcc{r.Wcc}
	case *WriteResult:
		return []Wcc{r.Wcc}
	case *CreateResult:
		return []Wcc{r.Dir}
	case *RemoveResult:
		return []Wcc{r.Dir}
	case *RenameResult:
		return []Wcc{r.From, r.To}
	case *LinkResult:
		return []Wcc{r.Dir}
	}
	panic(fmt.Sprintf("%T is not the result of a change", r))
}

// looks returns read-only operations of several kinds, on a directory and a file in it called "f".
func looks(dir, f Handle) []Args {
	return []Args{
		&GetAttr{Object: f}, &Lookup{Dir: dir, Name: "f"}, &Access{Object: f, Mask: 0x3f}, &Read{Object: f, Count: 9},
		&ReadDir{Dir: dir}, &ReadDir{Dir: dir, Plus: true}, &StatFS{Object: dir},
	}
}

func owner(name string) LockOwner { return LockOwner{Client: LockClient{Name: name}, SVID: 1} }

// exported is a file system with the directories /a and /b, with a file "f" and a directory "e" in each, and /a/in.
type exported struct {
	*world
	root, a, b, in, af, bf Handle
}

func newExported(t *testing.T, exports ...Export) *exported {
	w := newWorld(t, Config{Rules: fsop.RulesAccess})
	x := &exported{world: w, root: w.root()}
	x.a, x.b = w.mkdir(superuser, x.root, "a", 0o777), w.mkdir(superuser, x.root, "b", 0o777)
	x.in = w.mkdir(superuser, x.a, "in", 0o777)
	for _, d := range []Handle{x.a, x.b} {
		w.write(superuser, w.create(superuser, d, "f", 0o666), 0, "data")
		w.mkdir(superuser, d, "e", 0o777)
	}
	x.af = must[*LookupResult](w, superuser, &Lookup{Dir: x.a, Name: "f"}).Object
	x.bf = must[*LookupResult](w, superuser, &Lookup{Dir: x.b, Name: "f"}).Object
	x.exports(exports...)
	return x
}

func TestExport_forSomeFrontEndsAndMachines(t *testing.T) {
	x := newExported(
		t,
		Export{Path: "/a", FrontEnds: []FrontEnd{1, 100}, Machines: []string{"10.0.0.0/8", "2001:db8::/32"}},
		Export{Path: "/b", ReadOnly: true, FrontEnds: []FrontEnd{100}},
		Export{Path: "/b"},
	)
	for _, tc := range []struct {
		via     FrontEnd
		machine string
		dir, f  Handle
		look    Status
		change  Status
	}{
		{1, "10.1.2.3", x.a, x.af, OK, OK},
		{1, "::ffff:10.1.2.3", x.a, x.af, OK, OK},
		{1, "2001:db8::7", x.a, x.af, OK, OK},
		{1, "11.1.2.3", x.a, x.af, EACCES, EACCES},
		{1, "", x.a, x.af, EACCES, EACCES},
		{1, "no address", x.a, x.af, EACCES, EACCES},
		{2, "10.1.2.3", x.a, x.af, EACCES, EACCES},
		{LocalFrontEnd, "10.1.2.3", x.a, x.af, EACCES, EACCES},
		{100, "", x.b, x.bf, OK, EROFS}, // the first export that admits the caller applies
		{101, "", x.b, x.bf, OK, OK},
		{101, "", x.root, x.bf, EACCES, EACCES}, // a handle of another export does not help
	} {
		name := fmt.Sprintf("front end %d from %q", tc.via, tc.machine)
		for _, op := range looks(tc.dir, tc.f) {
			want := tc.look
			if fsop.ObjectsOf(op)[0].Ino != tc.dir.Ino && tc.dir == x.root {
				want = OK // the file is in b
			}
			if s := x.as(tc.via, tc.machine, alice, op).Code(); s != want {
				t.Errorf("%s: %T: status %d, want %d", name, op, s, want)
			}
		}
		before := x.fs.Snapshot()
		for _, op := range changes(tc.dir, tc.f) {
			if tc.dir == x.root {
				continue
			}
			if s := x.as(tc.via, tc.machine, superuser, op).Code(); s != tc.change {
				t.Errorf("%s: %T: status %d, want %d", name, op, s, tc.change)
			}
		}
		if tc.change != OK && x.fs.Root() != before.Root() {
			t.Errorf("%s: refused operations changed the state", name)
		}
		x.fs.Rollback(before)
	}
	x.sound()
}

func TestExport_readOnly(t *testing.T) {
	x := newExported(t, Export{Path: "/", ReadOnly: true})
	for _, op := range changes(x.a, x.af) {
		r := x.as(0, "10.0.0.1", superuser, op)
		if s := r.Code(); s != EROFS {
			t.Errorf("%T: status %d", op, s)
		}
		for _, w := range wccs(r) {
			if w.Before == nil || w.After == nil || w.After.Ino != x.a.Ino && w.After.Ino != x.af.Ino {
				t.Errorf("%T: attributes before %+v, after %+v", op, w.Before, w.After)
			}
		}
	}
	for _, op := range looks(x.a, x.af) {
		if s := x.as(0, "10.0.0.1", superuser, op).Code(); s != OK {
			t.Errorf("%T: status %d", op, s)
		}
	}
	got := x.as(0, "10.0.0.1", superuser, &Access{Object: x.a, Mask: 0x3f}).(*AccessResult).Granted
	if got != AccessRead|AccessLookup {
		t.Errorf("access %#x", got)
	}
	lock := &Lock{Object: x.af, Owner: owner("m"), Exclusive: true}
	if s := x.as(0, "10.0.0.1", alice, lock).Code(); s != OK {
		t.Errorf("a lock in a read-only export: status %d", s)
	}
}

// A read-only file system lets users write to FIFOs, sockets and devices, as their modes say.
func TestExport_readOnlyLeavesSpecialFilesToTheirModes(t *testing.T) {
	w := newWorld(t, Config{Rules: fsop.RulesData})
	types := []FileType{TypeFIFO, TypeSocket, TypeChar, TypeBlock}
	var special []Handle
	mode := uint32(0o640)
	for i, typ := range types {
		made := must[*CreateResult](w, superuser, &Mknod{Dir: w.root(), Name: fmt.Sprint(i), Type: typ, Set: SetAttrs{Mode: &mode, UID: &alice.UID, GID: &alice.GID}})
		special = append(special, made.Object)
	}
	w.exports(Export{Path: "/", ReadOnly: true})
	check := func(rules string, user Cred, want uint32) {
		t.Helper()
		for i, h := range special {
			if got := w.as(0, "10.0.0.1", user, &Access{Object: h, Mask: 0x3f}).(*AccessResult).Granted; got != want {
				t.Errorf("by the rules of %s, user %d gets access %#x to type %d, want %#x", rules, user.UID, got, types[i], want)
			}
		}
	}
	check("release 0.2", alice, AccessRead)
	w.fs.Raise(fsop.RulesAccess)
	check("this release", alice, AccessRead|AccessModify|AccessExtend)
	check("this release", bob, 0)
	size := uint64(0)
	if s := w.as(0, "10.0.0.1", alice, &SetAttr{Object: special[0], Set: SetAttrs{Size: &size, Mode: &mode}}).Code(); s != EROFS {
		t.Errorf("changing a FIFO's attributes: status %d, want %d", s, EROFS)
	}
}

// An operation on two objects fails if one is missing. It reveals nothing about the other to callers that may not enter its
// export.
func TestExport_missingObjects(t *testing.T) {
	x := newExported(t, Export{Path: "/a", FrontEnds: []FrontEnd{1}}, Export{Path: "/b"})
	gone := Handle{Ino: 1 << 40}
	for _, name := range []string{"g", ""} { // the second is refused before the operation starts
		for _, op := range []Args{
			&Rename{FromDir: x.a, FromName: "f", ToDir: gone, ToName: name},
			&Rename{FromDir: gone, FromName: "f", ToDir: x.a, ToName: name},
			&Link{Object: x.af, Dir: gone, Name: name},
			&Link{Object: gone, Dir: x.a, Name: name},
		} {
			if r := x.as(1, "10.0.0.1", alice, op); r.Code() != ESTALE {
				t.Errorf("%T to %q: status %d for a caller with access", op, name, r.Code())
			}
			r := x.as(2, "10.0.0.1", alice, op)
			if diff := cmp.Diff(NewResult(op.Kind(), EACCES), r); diff != "" {
				t.Errorf("%T to %q: (-want +got)\n%s", op, name, diff)
			}
		}
	}
}

func TestExport_squash(t *testing.T) {
	for _, tc := range []struct {
		squash Squash
		cred   Cred
		want   Cred
	}{
		{SquashNone, superuser, superuser},
		{SquashNone, alice, alice},
		{SquashRoot, superuser, Cred{UID: 70, GID: 80}},
		{SquashRoot, alice, alice},
		{SquashRoot, Cred{UID: 1000, GID: 0, GIDs: []uint32{5, 0}}, Cred{UID: 1000, GID: 80, GIDs: []uint32{5, 80}}},
		{SquashRoot, Cred{UID: 0, GID: 100, GIDs: []uint32{0}}, Cred{UID: 70, GID: 100, GIDs: []uint32{80}}},
		{SquashAll, superuser, Cred{UID: 70, GID: 80}},
		{SquashAll, alice, Cred{UID: 70, GID: 80}},
	} {
		x := newExported(t, Export{Path: "/", Squash: tc.squash, AnonUID: 70, AnonGID: 80})
		groups := fmt.Sprint(tc.cred.GIDs)
		made := x.as(0, "10.0.0.1", tc.cred, &Create{Dir: x.a, Name: "made"}).(*CreateResult)
		if made.Status != OK || made.Attr.UID != tc.want.UID || made.Attr.GID != tc.want.GID {
			t.Errorf("squash %d of %+v: status %d, %+v", tc.squash, tc.cred, made.Status, made.Attr)
		}
		if fmt.Sprint(tc.cred.GIDs) != groups {
			t.Errorf("the caller's groups changed to %v", tc.cred.GIDs)
		}
		// Each group has the rights of the one that replaced it.
		for _, gid := range append(tc.want.GIDs, tc.want.GID) {
			mode := uint32(0o040)
			f := x.fs.Apply(&Op{Args: &Create{Dir: x.a, Name: fmt.Sprint(gid), Set: SetAttrs{Mode: &mode, GID: &gid}}}, x.now).(*CreateResult).Object
			if s := x.as(0, "10.0.0.1", tc.cred, &Read{Object: f, Count: 1}).Code(); s != OK {
				t.Errorf("squash %d of %+v: group %d: status %d", tc.squash, tc.cred, gid, s)
			}
		}
	}
}

// Files cannot be moved or linked from one export to another.
func TestExport_boundaries(t *testing.T) {
	x := newExported(t, Export{Path: "/a"}, Export{Path: "/b"}, Export{Path: "/a/in"})
	in := x.in
	for name, op := range map[string]Args{
		"rename a file":               &Rename{FromDir: x.a, FromName: "f", ToDir: x.b, ToName: "g"},
		"rename a directory":          &Rename{FromDir: x.a, FromName: "e", ToDir: x.b, ToName: "g"},
		"rename into an export below": &Rename{FromDir: x.a, FromName: "f", ToDir: in, ToName: "g"},
		"link":                        &Link{Object: x.af, Dir: x.b, Name: "l"},
		"link into an export below":   &Link{Object: x.af, Dir: in, Name: "l"},
	} {
		if s := x.as(0, "10.0.0.1", superuser, op).Code(); s != EXDEV {
			t.Errorf("%s: status %d, want EXDEV", name, s)
		}
	}
}

// Exported directories cannot be moved or removed, like mount points. Otherwise anybody who may write above one could put another
// directory in its place, which the operator would export the next time.
func TestExport_directoriesStay(t *testing.T) {
	x := newExported(t, Export{Path: "/"}, Export{Path: "/a/in", ReadOnly: true})
	empty := x.mkdir(alice, x.root, "empty", 0o777)
	for name, tc := range map[string]struct {
		op   Args
		want Status
	}{
		"rename":                           {&Rename{FromDir: x.a, FromName: "in", ToDir: x.a, ToName: "out"}, EACCES},
		"rename the one above":             {&Rename{FromDir: x.root, FromName: "a", ToDir: x.root, ToName: "away"}, EACCES},
		"move the one above":               {&Rename{FromDir: x.root, FromName: "a", ToDir: empty, ToName: "a"}, EACCES},
		"replace":                          {&Rename{FromDir: x.a, FromName: "e", ToDir: x.a, ToName: "in"}, EACCES},
		"remove":                           {&Rmdir{Dir: x.a, Name: "in"}, EACCES},
		"unlink":                           {&Remove{Dir: x.a, Name: "in"}, EISDIR},
		"make":                             {&Create{Dir: x.a, Name: "in"}, EEXIST},
		"rename another beside it":         {&Rename{FromDir: x.a, FromName: "e", ToDir: x.a, ToName: "e2"}, OK},
		"remove another beside it":         {&Rmdir{Dir: x.b, Name: "e"}, OK},
		"rename one without exports below": {&Rename{FromDir: x.root, FromName: "b", ToDir: empty, ToName: "b"}, OK},
	} {
		if s := x.as(0, "10.0.0.1", superuser, tc.op).Code(); s != tc.want {
			t.Errorf("%s: status %d, want %d", name, s, tc.want)
		}
	}
	x.exports(Export{Path: "/"})
	if s := x.as(0, "10.0.0.1", superuser, &Rmdir{Dir: x.a, Name: "in"}).Code(); s != OK {
		t.Errorf("a directory that is no longer exported: status %d", s)
	}
	x.sound()
}

func TestExport_waysOut(t *testing.T) {
	x := newExported(t, Export{Path: "/a"}, Export{Path: "/a/in", FrontEnds: []FrontEnd{1}})
	lookup := func(via FrontEnd, dir Handle, name string) *LookupResult {
		return x.as(via, "10.0.0.1", alice, &Lookup{Dir: dir, Name: name}).(*LookupResult)
	}
	if r := lookup(0, x.a, ".."); r.Status != OK || r.Object != x.a || r.Attr.Ino != x.a.Ino {
		t.Errorf("above an exported directory: %+v", r)
	}
	if r := lookup(0, x.a, "in"); r.Status != EACCES || r.Attr != nil || r.Object != (Handle{}) {
		t.Errorf("below, what is exported to others: %+v", r)
	}
	if r := lookup(1, x.a, "in"); r.Status != OK || r.Object != x.in {
		t.Errorf("below, what is exported too: %+v", r)
	}
	if r := lookup(1, x.in, ".."); r.Status != OK || r.Object != x.a {
		t.Errorf("from there back: %+v", r)
	}
	if r := lookup(0, x.a, "e"); r.Status != OK {
		t.Errorf("a directory of its own: %+v", r)
	}
	for _, plus := range []bool{false, true} {
		for _, via := range []FrontEnd{0, 1} {
			r := x.as(via, "10.0.0.1", alice, &ReadDir{Dir: x.a, Plus: plus}).(*ReadDirResult)
			seen := map[string]DirEntry{}
			for _, e := range r.Entries {
				seen[e.Name] = e
			}
			if up := seen[".."]; up.Ino != x.a.Ino || plus && (up.Gen != x.a.Gen || up.Attr == nil || up.Attr.Ino != x.a.Ino) {
				t.Errorf("plus %t: .. is %+v", plus, up)
			}
			if in := seen["in"]; in.Ino != x.in.Ino || (in.Gen != 0) != (plus && via == 1) || (in.Attr != nil) != (plus && via == 1) {
				t.Errorf("plus %t, front end %d: in is %+v", plus, via, in)
			}
			if e := seen["e"]; plus && (e.Gen == 0 || e.Attr == nil) || len(seen) != 5 {
				t.Errorf("plus %t: e is %+v of %d", plus, e, len(seen))
			}
		}
	}
}

// The path to an exported directory is open to its callers, and hides everything beside it.
func TestExport_resolve(t *testing.T) {
	x := newExported(t, Export{Path: "/a/in", Squash: SquashRoot, AnonUID: 70, AnonGID: 80}, Export{Path: "/b", FrontEnds: []FrontEnd{1}})
	closed := uint32(0)
	for _, h := range []Handle{x.root, x.a} {
		x.fs.Apply(&Op{Args: &SetAttr{Object: h, Set: SetAttrs{Mode: &closed}}}, x.now)
	}
	sub := x.fs.Apply(&Op{Args: &Mkdir{Dir: x.in, Name: "sub", Set: SetAttrs{Mode: &closed}}}, x.now).(*CreateResult).Object
	for _, tc := range []struct {
		via  FrontEnd
		path string
		want Status
		is   Handle
	}{
		{0, "/a/in", OK, x.in},
		{0, "//a//in/", OK, x.in},
		{0, "/a/in/sub", OK, sub},
		{0, "/a/in/sub/x", EACCES, Handle{}}, // the superuser is squashed there
		{0, "/a/in/nothing", ENOENT, Handle{}},
		{0, "/a/in/../in", EINVAL, Handle{}},
		{0, "/a/../a/in", EACCES, Handle{}},
		{0, "", EACCES, Handle{}},
		{0, "/", EACCES, Handle{}},
		{0, "/a", EACCES, Handle{}},
		{0, "/a/f", EACCES, Handle{}},
		{0, "/a/f/x", EACCES, Handle{}},
		{0, "/a/nothing", EACCES, Handle{}},
		{0, "/nothing", EACCES, Handle{}},
		{0, "/b", EACCES, Handle{}},
		{1, "/b", OK, x.b},
		{1, "/b/f", OK, x.bf},
	} {
		r := x.as(tc.via, "10.0.0.1", superuser, &Resolve{Path: tc.path}).(*LookupResult)
		if r.Status != tc.want || r.Object != tc.is {
			t.Errorf("front end %d, %q: %+v, want status %d and %v", tc.via, tc.path, r, tc.want, tc.is)
		}
	}
	for via, want := range map[FrontEnd]string{0: "[{/a/in []}]", 1: "[{/a/in []} {/b []}]"} {
		if got := fmt.Sprint(x.as(via, "10.0.0.1", bob, &ListExports{}).(*ListExportsResult).Exports); got != want {
			t.Errorf("front end %d is shown %s, want %s", via, got, want)
		}
	}
}

func TestExport_depth(t *testing.T) {
	w := newWorld(t, Config{})
	at := w.mkdir(alice, w.root(), "a", 0o777)
	for range inodes.RegionDepthMax - 2 {
		at = w.mkdir(alice, at, "d", 0o777)
	}
	deepest := w.create(alice, at, "f", 0o666)
	deeper := w.create(alice, w.mkdir(alice, at, "d", 0o777), "f", 0o666)
	tooDeep := w.create(alice, w.mkdir(alice, w.mkdir(alice, at, "e", 0o777), "d", 0o777), "f", 0o666)
	w.exports(Export{Path: "/a"}, Export{Path: "/", FrontEnds: []FrontEnd{1}})
	for name, tc := range map[string]struct {
		h    Handle
		want Status
	}{"at the limit": {deepest, OK}, "one deeper": {deeper, OK}, "too deep": {tooDeep, EACCES}} {
		if s := w.as(0, "10.0.0.1", alice, &GetAttr{Object: tc.h}).Code(); s != tc.want {
			t.Errorf("%s: status %d", name, s)
		}
	}
}

// An inode belongs to the export with the longest path above one of its names: for a file with several names by the newest rules to
// the first such export in the policy, by older ones to any. This tests random trees, links and moves.
func TestExport_isThatOfThePath(t *testing.T) {
	tier.Slow(t)
	for seed := range uint64(20) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		w := newWorld(t, Config{})
		dirs := []Handle{w.root()}
		var files []Handle
		name := func() string { return fmt.Sprint("n", rnd.IntN(8)) }
		dir := func() Handle { return dirs[rnd.IntN(len(dirs))] }
		for range 300 {
			switch k := rnd.IntN(8); {
			case k < 2:
				if r := w.do(superuser, &Mkdir{Dir: dir(), Name: name()}).(*CreateResult); r.Status == OK {
					dirs = append(dirs, r.Object)
				}
			case k < 4:
				if r := w.do(superuser, &Create{Dir: dir(), Name: name(), How: Guarded}).(*CreateResult); r.Status == OK {
					files = append(files, r.Object)
				}
			case k == 4 && len(files) > 0:
				w.do(superuser, &Link{Object: files[rnd.IntN(len(files))], Dir: dir(), Name: name()})
			case k == 5:
				w.do(superuser, &Remove{Dir: dir(), Name: name()})
			default:
				w.do(superuser, &Rename{FromDir: dir(), FromName: name(), ToDir: dir(), ToName: name()})
			}
		}
		paths := map[uint64][]string{} // of each inode
		s := w.fs.Snapshot()
		var above []string
		err := s.Walk(0, func(o *Object) error {
			if above = append(above[:min(o.Depth, len(above))], o.Name); o.Depth > 0 {
				paths[o.Ino] = append(paths[o.Ino], strings.Join(above, "/"))
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		var exports []Export
		for _, h := range dirs[1:] {
			if p := paths[h.Ino]; len(p) > 0 && rnd.IntN(4) == 0 && len(exports) < 8 {
				exports = append(exports, Export{Path: p[0]})
			}
		}
		w.exports(exports...)
		if seed%2 == 0 {
			w.fs.Raise(RulesNewest)
		}
		policy := w.fs.view().Policy().Exports
		for ino, names := range paths {
			var want []int // the exports that its names belong to, -1 for none
			for _, p := range names {
				longest := -1
				for i, e := range policy {
					if (p == e.Path || strings.HasPrefix(p, e.Path+"/")) && (longest < 0 || len(e.Path) > len(policy[longest].Path)) {
						longest = i
					}
				}
				want = append(want, longest)
			}
			if seed%2 == 0 {
				slices.Sort(want)
				if want = slices.Compact(want); len(want) > 1 && want[0] < 0 {
					want = want[1:]
				}
				want = want[:1]
			}
			var n inodes.Inode
			w.fs.view().Inode(ino, &n)
			region, _ := w.fs.view().Region(&n)
			if got := slices.IndexFunc(policy, func(e Export) bool { return e.Dir == region }); !slices.Contains(want, got) {
				t.Errorf("seed %d: inode %d, %v: export %d, want one of %v of %+v", seed, ino, names, got, want, policy)
			}
		}
	}
}
