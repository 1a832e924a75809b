package fsstate

import (
	"fmt"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/test/tier"
)

// An NFSv3 client creates a file exclusively and then sets its attributes. Another client, or the same one after a reboot, may
// use the same verifier.
func TestTheFirstChangeClearsTheVerifier(t *testing.T) {
	for name, change := range map[string]func(f fsop.Handle) fsop.Args{
		"SETATTR": func(f fsop.Handle) fsop.Args {
			return &fsop.SetAttr{Object: f, Set: fsop.SetAttrs{Mode: ptr(uint32(0o644))}}
		},
		"WRITE": func(f fsop.Handle) fsop.Args { return &fsop.Write{Object: f, Data: []byte("x")} },
	} {
		w := newWorld(t, Config{FeatureLevel: fsop.LevelData})
		create := &fsop.Create{Dir: w.root(), Name: "lock", How: fsop.Exclusive, Verf: 7}
		f := must[*fsop.CreateResult](w, alice, create).Object
		if again := must[*fsop.CreateResult](w, alice, create).Object; again != f {
			t.Errorf("before %s: created %v, then %v", name, f, again)
		}
		must[fsop.Result](w, alice, change(f))
		if s := w.do(alice, create).Code(); s != fsop.EEXIST {
			t.Errorf("after %s: status %d", name, s)
		}
		w.sound()
	}
}

// A program writes a log until the file system is full, and others go on creating small files. The log is removed while it is
// open: its client renames it to ".nfs…". This must work however few bytes are left.
func TestAnOpenFileCanBeRemovedFromAFullFileSystem(t *testing.T) {
	tier.Slow(t)
	for size := uint64(1 << 20); size < 1<<20+4096; size += 256 {
		w := newWorld(t, Config{MaxBytes: size, FeatureLevel: fsop.LevelData})
		root := w.root()
		f := w.create(alice, root, "log", 0o644)
		for data := make([]byte, 16*fsop.PageSize); len(data) > 0; {
			n := must[*fsop.StatFSResult](w, alice, &fsop.StatFS{Object: root}).FreeBytes / fsop.PageSize * fsop.PageSize
			data = data[:min(n, uint64(len(data)))]
			used := must[*fsop.GetAttrResult](w, alice, &fsop.GetAttr{Object: f}).Attr.Size
			must[*fsop.WriteResult](w, alice, &fsop.Write{Object: f, Offset: used, Data: data})
		}
		for i := 0; w.do(alice, &fsop.Create{Dir: root, Name: fmt.Sprintf("spool.%04d", i)}).Code() == fsop.OK; i++ {
		}
		if free := must[*fsop.StatFSResult](w, alice, &fsop.StatFS{Object: root}).FreeBytes; free >= 43 {
			t.Fatalf("the file system is not full: %d bytes are free", free)
		}
		if s := w.do(alice, &fsop.Rename{FromDir: root, FromName: "spool.0000", ToDir: root, ToName: "a name much longer than it was, and that frees nothing"}).Code(); s != fsop.ENOSPC {
			t.Errorf("another name used the reserve: status %d", s)
		}
		for _, name := range []string{"log", "spool.0001", "spool.0002"} {
			must[*fsop.RenameResult](w, alice, &fsop.Rename{FromDir: root, FromName: name, ToDir: root, ToName: ".nfs00000000000000020000" + name})
		}
		w.sound()
	}
}

// Directories with one subdirectory for each user, picture or analysis need this. Creating 65,000 takes a while, so the test sets
// the link count.
func TestADirectoryHasMoreSubdirectoriesThanLinkMax(t *testing.T) {
	for level, want := range map[fsop.FeatureLevel]fsop.Status{fsop.LevelFirst: fsop.EMLINK, fsop.LevelData: fsop.OK} {
		w := newWorld(t, Config{FeatureLevel: level})
		root := w.root()
		users, other := w.mkdir(alice, root, "users", 0o755), w.mkdir(alice, root, "other", 0o755)
		w.mkdir(alice, other, "moved", 0o755)
		var n inodes.Inode
		if w.fs.view().Load(users, &n) != fsop.OK {
			t.Fatal("no directory")
		}
		n.Nlink = fsop.LinkMax
		w.fs.files.Put(&n)
		if s := w.do(alice, &fsop.Mkdir{Dir: users, Name: "one more"}).Code(); s != want {
			t.Errorf("level %d: mkdir has status %d, want %d", level, s, want)
		}
		if s := w.do(alice, &fsop.Rename{FromDir: other, FromName: "moved", ToDir: users, ToName: "moved"}).Code(); s != want {
			t.Errorf("level %d: rename has status %d, want %d", level, s, want)
		}
		if want == fsop.OK {
			if links := must[*fsop.GetAttrResult](w, alice, &fsop.GetAttr{Object: users}).Attr.Nlink; links != fsop.LinkMax+2 {
				t.Errorf("the link count is %d", links)
			}
		}
	}
}

// Until the whole group has raised the level, this release behaves like commit ee8dc4c.
func TestLevelDataWaitsForTheGroup(t *testing.T) {
	w := newWorld(t, Config{MaxBytes: 1 << 20})
	root := w.root()
	create := &fsop.Create{Dir: root, Name: "lock", How: fsop.Exclusive, Verf: 7}
	f := must[*fsop.CreateResult](w, alice, create).Object
	w.write(alice, f, 0, "x")
	must[*fsop.CreateResult](w, alice, create)
	if free := must[*fsop.StatFSResult](w, alice, &fsop.StatFS{Object: root}).FreeBytes; free != 1<<20-fsop.PageSize-36 {
		t.Errorf("%d bytes are free", free)
	}
	w.fs.Raise(fsop.LevelData)
	if s := w.do(alice, create).Code(); s != fsop.OK {
		t.Errorf("a file written before the raise: status %d", s)
	}
	must[*fsop.SetAttrResult](w, alice, &fsop.SetAttr{Object: f, Set: fsop.SetAttrs{Mode: ptr(uint32(0o600))}})
	if s := w.do(alice, create).Code(); s != fsop.EEXIST {
		t.Errorf("after the raise: status %d", s)
	}
}
