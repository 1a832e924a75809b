package fsstate

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/test/tier"
)

// A front end's cache applies a policy with several exported directories like the file system, for every machine, also while others
// change files.
func TestACacheKeepsToExportsOfSubdirectories(t *testing.T) {
	tier.Slow(t)
	answered := 0
	for seed := range uint64(40) {
		c := newCaching(randChooser{rand.New(rand.NewPCG(seed, 9)), t})
		for range 120 {
			c.step()
		}
		var exports []fsop.Export
		add := func(dir uint64, e fsop.Export) {
			e.Path, e.Dir, e.AnonUID, e.AnonGID = fmt.Sprintf("/%d", dir), dir, 9, 9
			if dir == layout.RootIno {
				e.Path = "/"
			}
			exports = append(exports, e)
		}
		if seed%3 > 0 {
			add(layout.RootIno, fsop.Export{Squash: fsop.Squash(seed % 3), Machines: []string{"10.0.0.0/24"}})
		}
		for i := range 4 {
			h := c.directory()
			var n inodes.Inode
			if c.fs.view().Load(h, &n) != fsop.OK || n.Type != fsop.TypeDirectory {
				continue
			}
			add(h.Ino, []fsop.Export{{ReadOnly: true}, {Machines: []string{"11.0.0.0/24"}}, {FrontEnds: []fsop.FrontEnd{101}}, {Squash: fsop.SquashAll}}[i])
		}
		if s := c.fs.admin.StorePolicy(fsop.Policy{Exports: exports}, nil); s != fsop.OK {
			t.Fatal(s, exports)
		}
		c.fs.Effects(true)
		c.cache = NewCache()
		for i := range 600 {
			c.ask(fsop.FirstGateway, []string{"10.0.0.1", "11.0.0.1", "12.0.0.1"}[i%3])
			if i%4 > 0 {
				continue
			}
			op := &fsop.Op{Cred: c.cred(), Machine: "10.0.0.1", Args: c.args()}
			c.fs.ExecuteFrom(fsop.FirstGateway, fsop.EncodeOp(op), fsop.Time(1e9+i))
			if _, rules, what := c.fs.Effects(true); rules {
				c.cache.Clear()
			} else if !c.cache.Apply(op, what, func(uint64) Taking { return Take }, func(uint64) {}) {
				t.Fatal("malformed")
			}
		}
		answered += c.answered
	}
	t.Log(answered, "answers")
}

// A file has names in two exports, and belongs to the first until it loses its name there.
func TestACacheForgetsTheExportOfAFileThatLosesAName(t *testing.T) {
	w := newWorld(t, Config{FeatureLevel: fsop.LevelNewest})
	open, closed := w.mkdir(superuser, w.root(), "open", 0o777), w.mkdir(superuser, w.root(), "closed", 0o777)
	file := w.create(superuser, open, "file", 0o644)
	must[*fsop.LinkResult](w, superuser, &fsop.Link{Object: file, Dir: closed, Name: "file"})
	must[*fsop.LinkResult](w, superuser, &fsop.Link{Object: file, Dir: closed, Name: "third"})
	exports := []fsop.Export{{Path: "/open", Dir: open.Ino}, {Path: "/closed", Dir: closed.Ino, FrontEnds: []fsop.FrontEnd{fsop.NoFrontEnd}}}
	if s := w.fs.admin.StorePolicy(fsop.Policy{Exports: exports}, nil); s != fsop.OK {
		t.Fatal(s)
	}
	c, fill, stat := NewCache(), &fsop.Fill{Object: file, Begin: true}, &fsop.Op{Args: &fsop.GetAttr{Object: file}}
	c.Fill(fill, w.fs.view().observe(fsop.FirstGateway, fill), func(uint64) bool { return true })
	if got := c.Attempt(fsop.FirstGateway, stat).Result; got == nil || got.Code() != fsop.OK {
		t.Fatalf("with all names the cache answers %+v", got)
	}
	remove := &fsop.Op{Args: &fsop.Remove{Dir: open, Name: "file"}}
	w.fs.ExecuteFrom(fsop.FirstGateway, fsop.EncodeOp(remove), 1e9)
	_, _, what := w.fs.Effects(true)
	c.Apply(remove, what, func(uint64) Taking { return Take }, func(uint64) {})
	if got := c.Attempt(fsop.FirstGateway, stat).Result; got != nil {
		t.Errorf("without the name in its export the cache answers %+v", got)
	}
}

// A front end whose users may not search a directory cannot try names there.
func TestAFillShowsNoNameInADirectoryThatNobodyMaySearch(t *testing.T) {
	w := newWorld(t, Config{FeatureLevel: fsop.LevelNewest})
	dir := w.mkdir(superuser, w.root(), "secret", 0o700)
	w.create(superuser, dir, "file", 0o644)
	if s := w.fs.admin.StorePolicy(fsop.Policy{Exports: []fsop.Export{{Path: "/", Dir: layout.RootIno, Squash: fsop.SquashRoot, AnonUID: 9, AnonGID: 9}}}, nil); s != fsop.OK {
		t.Fatal(s)
	}
	facts := func(name string) string {
		return string(w.fs.view().observe(fsop.FirstGateway, &fsop.Fill{Object: dir, Name: name}).Facts)
	}
	if facts("file") != facts("") || facts("missing") != facts("") {
		t.Error("the result depends on the name")
	}
}
