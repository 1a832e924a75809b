package fsstate

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

const (
	sealAfter = fsop.Hour
	sealKeep  = 10 * fsop.Day
)

func sealOf(dir string) fsop.Seal { return fsop.Seal{Path: dir, After: sealAfter, Keep: sealKeep} }

// sealing is a command that changes the seals, and leaves "/" as the only export. So no border of an
// export does the work of a seal.
func (w *world) sealing(seals ...fsop.Seal) *fsop.SetPolicy {
	o := fsop.PolicyCommand{Replaces: w.fs.PolicyVersion(), Exports: []fsop.Export{{Path: "/"}}, Seals: &seals}
	if seals == nil {
		o.Seals = &[]fsop.Seal{}
	}
	command := fsop.AppendValue(nil, &o)
	return &fsop.SetPolicy{Command: command, Signature: hashSignature(fsop.PolicyCommandDomain, command)}
}

func (w *world) seal(seals ...fsop.Seal) {
	w.Helper()
	must[*fsop.SetPolicyResult](w, superuser, w.sealing(seals...))
	w.sound()
}

// newArchive has the write-once /a/once with the exception /a/once/locks. The snapshot s is older
// than the files there, and none of them is sealed yet.
func newArchive(t *testing.T) *world {
	w := newSnapshotWorld(t, Config{})
	w.now = 1000 * fsop.Day
	w.sh("mkdir /a; mkdir /a/once; mkdir /a/once/d; mkdir /a/once/locks; mkdir /free; write /free/f")
	w.seal(sealOf("/a/once"), fsop.Seal{Path: "/a/once/locks"})
	w.sh("snapshot s; write /a/once/d/f; write /a/once/locks/l")
	w.setXattr(w.at("/a/once/d/f"), "user.a", "b")
	return w
}

// asRoot runs a call as a front end's, so the exports apply.
func (w *world) asRoot(a fsop.Args) fsop.Status {
	w.Helper()
	return w.as(fsop.LocalFrontEnd, "", superuser, a).Code()
}

func (w *world) renaming(from, to string) *fsop.Rename {
	return &fsop.Rename{FromDir: w.at(path.Dir(from)), FromName: path.Base(from), ToDir: w.at(path.Dir(to)), ToName: path.Base(to)}
}

func (w *world) removing(p string) *fsop.Remove {
	return &fsop.Remove{Dir: w.at(path.Dir(p)), Name: path.Base(p)}
}

// attacksOn returns each kind of call that changes the file /a/once/d/f. One makes /a/once/d/new first.
func attacksOn(w *world) map[string]fsop.Args {
	w.sh("write /a/once/d/new")
	dir, f, empty := w.at("/a/once/d"), w.at("/a/once/d/f"), fsop.SetAttrs{Size: new(uint64(0))}
	return map[string]fsop.Args{
		"write":        &fsop.Write{Object: f, Data: []byte("x")},
		"truncate":     &fsop.SetAttr{Object: f, Set: empty},
		"chmod":        &fsop.SetAttr{Object: f, Set: fsop.SetAttrs{Mode: new(uint32(0))}},
		"create":       &fsop.Create{Dir: dir, Name: "f", Set: empty},
		"allocate":     &fsop.Allocate{Object: f, Length: fsop.PageSize},
		"punch":        &fsop.Deallocate{Object: f, Length: 2},
		"copy":         &fsop.CopyRange{To: f, From: w.at("/free/f")},
		"set xattr":    &fsop.SetXattr{Object: f, Name: "user.c"},
		"remove xattr": &fsop.RemoveXattr{Object: f, Name: "user.a"},
		"link":         &fsop.Link{Object: f, Dir: dir, Name: "g"},
		"remove":       w.removing("/a/once/d/f"),
		"rename":       w.renaming("/a/once/d/f", "/a/once/d/g"),
		"hide":         w.renaming("/a/once/d/f", "/a/once/d/.nfs0001"),
		"replace":      w.renaming("/a/once/d/new", "/a/once/d/f"),
	}
}

func TestASealedFileTakesNoChange(t *testing.T) {
	ages := map[fsop.Time]fsop.Status{
		sealAfter - fsop.Second: fsop.OK, sealAfter: fsop.EPERM, sealKeep - fsop.Second: fsop.EPERM, sealKeep: fsop.OK,
		-fsop.Minute: fsop.OK, -2 * sealAfter: fsop.EPERM, -2 * sealKeep: fsop.EPERM, // clocks have jumped back
	}
	attacks := attacksOn(newArchive(t))
	for name := range attacks {
		for age, want := range ages {
			w := newArchive(t)
			w.now += age
			attack, before := attacksOn(w)[name], w.tree("/a/once")
			got := w.asRoot(attack)
			changed := !cmp.Equal(before, w.tree("/a/once"))
			if got != want || changed != (want == fsop.OK) {
				t.Errorf("%s after %d s: status %d, want %d; changed: %t", name, age/fsop.Second, got, want, changed)
			}
		}
	}

	// A new kind of change needs an attack, or must be unable to alter an existing file.
	known := []fsop.Kind{fsop.KindMkdir, fsop.KindSymlink, fsop.KindMknod, fsop.KindRmdir}
	for a := range maps.Values(attacks) {
		known = append(known, a.Kind())
	}
	for kind := range fsop.KindEnd {
		if a := fsop.NewArgs(kind); a != nil && fsop.WritesFiles(a) && !slices.Contains(known, kind) {
			t.Errorf("no attack tries %v", kind)
		}
	}
}

func TestWhatAWriteOnceDirectoryAllows(t *testing.T) {
	w := newArchive(t)
	w.sh("write /a/once/.nfs0001; write /a/once/g; ln /a/once/g /a/once/.nfs0002; write /a/once/open; mkdir /a/once/locks/d")
	open := w.at("/a/once/open")
	w.sh("rm /a/once/open")
	must[*fsop.CreateResult](w, alice, &fsop.Symlink{Dir: w.at("/a/once"), Name: "latest", Target: "d"})
	w.now += sealAfter
	w.sh("write /a/once/new; mv /a/once/new /a/once/d/new; chmod 700 /a/once/d; mkdir /a/once/e; rmdir /a/once/e")
	w.sh("rm /a/once/.nfs0001; rm /a/once/locks/l; mv /a/once/locks/d /a/once/locks/e; save /free/f; mv /free /other")
	w.write(superuser, open.Removed(), 0, "it has no name")
	must[*fsop.CreateResult](w, superuser, &fsop.Create{Dir: w.at("/a/once"), Name: "g"})
	w.refuses(superuser, fsop.EPERM, w.removing("/a/once/.nfs0002")) // it would give g a new ctime
	w.refuses(superuser, fsop.EPERM, w.removing("/a/once/latest"))
	w.refuses(bob, fsop.EACCES, w.removing("/a/once/d/f")) // nothing tells him that the name exists
	w.sound()
}

func TestNothingCrossesTheBorderOfASeal(t *testing.T) {
	w := newArchive(t)
	w.sh("mkdir /free/d; mkdir /free/once")
	link := func(from, to string) fsop.Args { return &fsop.Link{Object: w.at(from), Dir: w.at(to), Name: "link"} }
	for _, a := range []fsop.Args{
		link("/a/once/d/f", "/free"), link("/free/f", "/a/once"), link("/a/once/d/f", "/a/once/locks"),
		w.renaming("/a/once/d/f", "/free/g"), w.renaming("/free/f", "/a/once/g"), w.renaming("/free/d", "/a/once/e"),
		w.renaming("/a/once/d", "/a/once/e"), w.renaming("/a/once/d", "/a/once/locks/d"),
	} {
		if s := w.asRoot(a); s != fsop.EXDEV {
			t.Errorf("%T %+v: status %d", a, a, s)
		}
	}
	w.sh("rm /a/once/locks/l")
	for _, a := range []fsop.Args{w.renaming("/a", "/b"), w.renaming("/a/once", "/a/twice"), &fsop.Rmdir{Dir: w.at("/a/once"), Name: "locks"}} {
		if s := w.asRoot(a); s != fsop.EACCES {
			t.Errorf("%T %+v: status %d", a, a, s)
		}
	}
}

func TestASealBeginsWithoutFiles(t *testing.T) {
	w := newArchive(t)
	w.sh("mkdir /b; mkdir /b/c; ln /free/f /b/c/f")
	w.refuses(superuser, fsop.ENOTEMPTY, w.sealing(sealOf("/b")))
	w.refuses(superuser, fsop.ENOTEMPTY, w.sealing(fsop.Seal{Path: "/b"})) // it could get times later
	w.refuses(superuser, fsop.ENOTEMPTY, w.sealing(sealOf("/b"), fsop.Seal{Path: "/b/c"}))
	w.refuses(superuser, fsop.ENOTEMPTY, w.sealing(sealOf("/a/once/d"))) // its files may have names beside it
	w.refuses(superuser, fsop.ENOENT, w.sealing(sealOf("/none")))
	for _, bad := range []fsop.Seal{{Path: "/a/once", Keep: 1}, {Path: "/a/once", After: sealKeep, Keep: sealAfter}, {Path: "/a/once", After: sealAfter, Keep: 1 << 62}, sealOf("a/once")} {
		w.refuses(superuser, fsop.EINVAL, w.sealing(bad))
	}
	w.refuses(superuser, fsop.EINVAL, w.sealing(sealOf("/a/once"), sealOf("/a/once")))

	// Operators clean up, and the files that stay are sealed again.
	w.sh("write /a/once/junk")
	w.now += sealAfter
	w.seal(fsop.Seal{Path: "/a/once"})
	w.sh("rm /a/once/junk")
	w.seal(sealOf("/a"))
	w.refuses(superuser, fsop.EPERM, w.removing("/a/once/d/f"))

	w.sh("mkdir /wide")
	for i := range fsop.SealedDirsMax + 1 {
		w.mkdir(superuser, w.at("/wide"), fmt.Sprint(i), 0o755)
	}
	w.refuses(superuser, fsop.ENOTEMPTY, w.sealing(sealOf("/wide")))
}

func TestSealsOutlastOtherChangesOfThePolicy(t *testing.T) {
	w := newArchive(t)
	w.now += sealAfter
	want, remove := w.fs.view().Seals(), w.removing("/a/once/d/f")
	for _, paths := range [][]string{{"/", "/a/once"}, {"/a/once/d"}, {"/a"}, {"/"}} {
		w.exportOnly(paths...)
		w.refuses(superuser, fsop.EPERM, remove)
	}
	sealed := w.fs.Snapshot()
	w.seal()
	all := w.takenOver(sealed)
	kit.Must(w, all["loaded"].Refound(Config{}, nil))
	kit.Must(w, all["restored"].Reexport([]fsop.Export{{Path: "/a"}}))
	for name, fs := range all {
		if d := cmp.Diff(want, fs.view().Seals()); d != "" {
			t.Errorf("%s (-want +got):\n%s", name, d)
		}
	}
}

func TestSealsNeedTheirFeatureLevel(t *testing.T) {
	w := newSnapshotWorld(t, Config{FeatureLevel: fsop.LevelSeals - 1})
	w.sh("mkdir /once")
	w.seal(sealOf("/once")) // a replica of that level skips the field
	if seals := w.fs.view().Seals(); seals != nil {
		t.Errorf("the state has %v", seals)
	}
}

func TestNoRestoreChangesAWriteOnceDirectory(t *testing.T) {
	w := newArchive(t)
	restoring := func(p string) fsop.Args {
		return signedSnapshotCommand(w.fs, fsop.SnapshotCommand{Restore: &fsop.RestoreCommand{Snapshot: "s", Path: p, Undo: "undo"}})
	}
	for _, p := range []string{"/", "/a", "/a/once", "//a//once/", "/a/once/d"} {
		w.refuses(superuser, fsop.EROFS, restoring(p))
	}
	w.sh("restore /a/once/locks; expire undo; restore /free /a/once/copy; expire undo")
	if w.at("/a/once/locks/l") != (fsop.Handle{}) || w.at("/a/once/copy/f") == (fsop.Handle{}) {
		t.Errorf("the restores have left %v", w.tree("/a/once"))
	}
	must[*fsop.CommandSnapshotsResult](w, superuser, restoring("/a/once/locks"))
	w.refuses(superuser, fsop.EDEADLK, w.sealing(sealOf("/a/once")))
}

// A copy takes the number of a file that is gone, so a later restore could take it for that file.
func TestARestoreLinksNothingAcrossASeal(t *testing.T) {
	w := newArchive(t)
	w.sh("ln /free/f /free/g; expire s; snapshot s; rm /free/f; rm /free/g; restore /free /a/once/copy; expire undo")
	w.now += sealAfter
	before := w.tree("/a/once")
	w.sh("restore /free; write /free/f")
	if d := cmp.Diff(before, w.tree("/a/once")); d != "" {
		t.Errorf("-before +after:\n%s", d)
	}
	w.sound()
}

func TestTheRepetitionOfACallOutlastsTheSeal(t *testing.T) {
	w := newArchive(t)
	w.seal(fsop.Seal{Path: "/a/once", After: fsop.Second, Keep: sealKeep})
	write := &fsop.Write{Object: w.at("/a/once/d/f"), Data: []byte("x")}
	for i, c := range []struct {
		xid  uint32
		want fsop.Status
	}{{1, fsop.OK}, {1, fsop.OK}, {2, fsop.EPERM}} {
		if s := w.call("127.0.0.1", c.xid, superuser, write).Code(); s != c.want {
			t.Errorf("call %d: status %d, want %d", i, s, c.want)
		}
		w.now += 2 * fsop.Second
	}
}

func TestSealsAreDescribed(t *testing.T) {
	w := newArchive(t)
	find := &fsop.FindSeal{Target: fsop.Target{Object: w.at("/a/once/d"), Name: "f"}}
	if r := must[*fsop.FindSealResult](w, alice, find); r.Until != 0 {
		t.Errorf("a new file: %+v", r)
	}
	w.now += sealAfter
	w.sh("chmod 700 /a/once/d")
	want := fsop.FindSealResult{Path: "/a/once", Until: w.attr(w.at("/a/once/d/f")).Ctime + sealKeep}
	if r := must[*fsop.FindSealResult](w, alice, find); *r != want {
		t.Errorf("%+v, want %+v", r, want)
	}
	if r := must[*fsop.FindSealResult](w, bob, find); r.Until != 0 {
		t.Errorf("a user who may not search the directory learns %+v", r)
	}

	if r := must[*fsop.GetSealsResult](w, bob, &fsop.GetSeals{}); !slices.Equal(r.Unlimited, []string{"/a/once"}) {
		t.Errorf("without a quota: %+v", r)
	}
	w.limitDirs(fsop.DirQuota{Path: "/a/once", MaxBytes: 1 << 20})
	if r := must[*fsop.GetSealsResult](w, bob, &fsop.GetSeals{}); len(r.Unlimited) > 0 || len(r.Seals) != 2 {
		t.Errorf("with a quota: %+v", r)
	}
}

// A client can give each new file a second name in a directory that it later fills with junk.
func TestAnExceptionFreesNoFileThatHasANameBesideIt(t *testing.T) {
	for _, dirs := range [][2]string{{"junk", "records"}, {"records", "junk"}} {
		w := newArchive(t)
		w.sh("mkdir /a/once/" + dirs[0] + "; mkdir /a/once/" + dirs[1])
		w.sh("write /a/once/records/f; ln /a/once/records/f /a/once/junk/f; mkdir /a/once/junk/d; write /a/once/junk/g; ln /a/once/junk/g /a/once/junk/d/g")
		w.now += sealAfter
		w.seal(sealOf("/a/once"), fsop.Seal{Path: "/a/once/junk"})
		w.refuses(superuser, fsop.EPERM, &fsop.Write{Object: w.at("/a/once/records/f"), Data: []byte("x")})
		w.refuses(superuser, fsop.EPERM, w.removing("/a/once/records/f"))
		w.refuses(superuser, fsop.EPERM, w.removing("/a/once/junk/f")) // it would give the file a new ctime
		w.sh("rm /a/once/junk/g; rm /a/once/junk/d/g")
		w.sound()
	}
}

func TestNoRestoreOfAnExceptionChangesAFileThatHasANameBesideIt(t *testing.T) {
	for _, script := range []string{
		"snapshot s; ln /a/once/records/f /a/once/junk/f",
		"ln /a/once/records/f /a/once/junk/f; snapshot s; chmod 600 /a/once/records/f",
		"ln /a/once/records/f /a/once/junk/f; ln /a/once/records/f /a/once/junk/g; snapshot s; rm /a/once/junk/g",
	} {
		w := newArchive(t)
		w.sh("expire s; mkdir /a/once/junk; mkdir /a/once/records; write /a/once/records/f; " + script)
		w.now += sealAfter
		w.seal(sealOf("/a/once"), fsop.Seal{Path: "/a/once/junk"})
		before := w.attr(w.at("/a/once/records/f"))
		w.sh("restore /a/once/junk")
		if d := cmp.Diff(before, w.attr(w.at("/a/once/records/f"))); d != "" {
			t.Errorf("%s (-before +after):\n%s", script, d)
		}
		w.sound()
	}
}

// A search through all its names would be too long, and the file would count as sealed.
func TestASealCostsAFileElsewhereNoSearch(t *testing.T) {
	tier.Long(t)
	w := newArchive(t)
	f := w.at("/free/f")
	const depth = 2000
	for i := range inodes.RegionSearchMax/depth + 1 {
		dir := w.at("/free")
		for range depth {
			dir = w.mkdir(superuser, dir, fmt.Sprint(i), 0o755)
		}
		must[*fsop.LinkResult](w, superuser, &fsop.Link{Object: f, Dir: dir, Name: "f"})
	}
	w.now += sealAfter
	w.write(superuser, f, 0, "new")
}
