package fsstate

import (
	"fmt"
	"testing"

	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/core/fsop"
	"bfsd/internal/test/tier"
)

// An NFSv3 client creates a file exclusively and then sets its attributes. Another client, or the same one after a reboot, may
// use the same verifier.
func TestTheFirstChangeClearsTheVerifier(t *testing.T) {
	for name, change := range map[string]func(f Handle) Args{
		"SETATTR": func(f Handle) Args { return &SetAttr{Object: f, Set: SetAttrs{Mode: ptr(uint32(0o644))}} },
		"WRITE":   func(f Handle) Args { return &Write{Object: f, Data: []byte("x")} },
	} {
		w := newWorld(t, Config{Rules: fsop.RulesData})
		create := &Create{Dir: w.root(), Name: "lock", How: Exclusive, Verf: 7}
		f := must[*CreateResult](w, alice, create).Object
		if again := must[*CreateResult](w, alice, create).Object; again != f {
			t.Errorf("before %s: created %v, then %v", name, f, again)
		}
		must[Result](w, alice, change(f))
		if s := w.do(alice, create).Code(); s != EEXIST {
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
		w := newWorld(t, Config{MaxBytes: size, Rules: fsop.RulesData})
		root := w.root()
		f := w.create(alice, root, "log", 0o644)
		for data := make([]byte, 16*PageSize); len(data) > 0; {
			n := must[*StatFSResult](w, alice, &StatFS{Object: root}).FreeBytes / PageSize * PageSize
			data = data[:min(n, uint64(len(data)))]
			used := must[*GetAttrResult](w, alice, &GetAttr{Object: f}).Attr.Size
			must[*WriteResult](w, alice, &Write{Object: f, Offset: used, Data: data})
		}
		for i := 0; w.do(alice, &Create{Dir: root, Name: fmt.Sprintf("spool.%04d", i)}).Code() == OK; i++ {
		}
		if free := must[*StatFSResult](w, alice, &StatFS{Object: root}).FreeBytes; free >= 43 {
			t.Fatalf("the file system is not full: %d bytes are free", free)
		}
		if s := w.do(alice, &Rename{FromDir: root, FromName: "spool.0000", ToDir: root, ToName: "a name much longer than it was, and that frees nothing"}).Code(); s != ENOSPC {
			t.Errorf("another name used the reserve: status %d", s)
		}
		for _, name := range []string{"log", "spool.0001", "spool.0002"} {
			must[*RenameResult](w, alice, &Rename{FromDir: root, FromName: name, ToDir: root, ToName: ".nfs00000000000000020000" + name})
		}
		w.sound()
	}
}

// Directories with one subdirectory for each user, picture or analysis need this. Creating 65,000 takes a while, so the test sets
// the link count.
func TestADirectoryHasMoreSubdirectoriesThanLinkMax(t *testing.T) {
	for rules, want := range map[Rules]Status{RulesFirst: EMLINK, fsop.RulesData: OK} {
		w := newWorld(t, Config{Rules: rules})
		root := w.root()
		users, other := w.mkdir(alice, root, "users", 0o755), w.mkdir(alice, root, "other", 0o755)
		w.mkdir(alice, other, "moved", 0o755)
		var n inodes.Inode
		if w.fs.view().Load(users, &n) != OK {
			t.Fatal("no directory")
		}
		n.Nlink = LinkMax
		w.fs.files.Put(&n)
		if s := w.do(alice, &Mkdir{Dir: users, Name: "one more"}).Code(); s != want {
			t.Errorf("rules %d: mkdir has status %d, want %d", rules, s, want)
		}
		if s := w.do(alice, &Rename{FromDir: other, FromName: "moved", ToDir: users, ToName: "moved"}).Code(); s != want {
			t.Errorf("rules %d: rename has status %d, want %d", rules, s, want)
		}
		if want == OK {
			if links := must[*GetAttrResult](w, alice, &GetAttr{Object: users}).Attr.Nlink; links != LinkMax+2 {
				t.Errorf("the link count is %d", links)
			}
		}
	}
}

// Until the whole group has raised the rules, this release behaves like commit ee8dc4c.
func TestDataRulesWaitForTheGroup(t *testing.T) {
	w := newWorld(t, Config{MaxBytes: 1 << 20})
	root := w.root()
	create := &Create{Dir: root, Name: "lock", How: Exclusive, Verf: 7}
	f := must[*CreateResult](w, alice, create).Object
	w.write(alice, f, 0, "x")
	must[*CreateResult](w, alice, create)
	if free := must[*StatFSResult](w, alice, &StatFS{Object: root}).FreeBytes; free != 1<<20-PageSize-36 {
		t.Errorf("%d bytes are free", free)
	}
	w.fs.Raise(fsop.RulesData)
	if s := w.do(alice, create).Code(); s != OK {
		t.Errorf("a file written before the raise: status %d", s)
	}
	must[*SetAttrResult](w, alice, &SetAttr{Object: f, Set: SetAttrs{Mode: ptr(uint32(0o600))}})
	if s := w.do(alice, create).Code(); s != EEXIST {
		t.Errorf("after the raise: status %d", s)
	}
}
