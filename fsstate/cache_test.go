package fsstate

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"pgregory.net/rapid"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/test/tier"
)

// caching checks a Cache against the file system from which it learns.
type caching struct {
	*history
	cache    *Cache
	answered int
	contents int // of these, those from a file's contents
	refused  int // questions that the cache could not answer even after learning
}

// newCaching begins at a feature level that is served.
func newCaching(c chooser) *caching {
	return &caching{history: historyFrom(c, fsop.LevelOldest, fsop.LevelNewest)}
}

// change runs an operation, and lets the cache take its effects. Now and then the cache has to drop something.
func (c *caching) change() {
	cred, args := c.cred(), c.args()
	c.history.run(cred, args)
	names, rules, what := c.fs.Effects(true)
	if !names && len(what) > 1 {
		c.fatalf("an operation that changed nothing has effects: %x", what)
	}
	if rules || c.intn("forget", 500) == 0 {
		c.cache.Clear()
		return
	}
	if !c.cache.Apply(&fsop.Op{Args: args}, what, func(uint64) Taking {
		if c.intn("out of order", 50) == 0 {
			return Drop
		}
		return Take
	}, func(uint64) {}) {
		c.fatalf("the description %x is malformed", what)
	}
}

// ask compares the cache's answer to a random question with the file system's.
func (c *caching) ask(via fsop.FrontEnd, machine string) {
	var args fsop.Args
	switch c.intn("question", 7+2*int(c.fs.FeatureLevel()/fsop.LevelXattrs)+int(c.fs.FeatureLevel()/fsop.LevelACL)) {
	case 9:
		args = &fsop.GetACL{Object: c.handle()}
	case 7:
		args = &fsop.GetXattr{Object: c.handle(), Name: "a"}
	case 8:
		args = &fsop.ListXattrs{Object: c.handle()}
	case 0:
		args = &fsop.GetAttr{Object: c.handle()}
	case 1:
		args = &fsop.Access{Object: c.handle(), Mask: 511}
	case 2:
		args = &fsop.ReadLink{Object: c.handle()}
	case 3:
		args = &fsop.ReadDir{Dir: c.directory(), Plus: c.intn("plus", 2) == 0, Limits: [2]fsop.DirLimit{{Bytes: uint32(100 + c.intn("bytes", 2000)), PerEntry: 20}}}
	case 4:
		args = &fsop.Read{Object: c.file(), Offset: pick(c, "offset", uint64(0), 0, 0, 100, 5000), Count: uint32(pick(c, "count", 1<<20, 1<<20, 100))}
	default:
		dir := c.directory()
		args = &fsop.Lookup{Dir: dir, Name: c.nameIn(dir)}
	}
	op := &fsop.Op{Cred: c.cred(), Machine: machine, Args: args}
	want, ok := c.fs.QueryFrom(via, fsop.EncodeOp(op))
	if ask := c.cache.Attempt(via, op).Learn; ask != nil {
		c.learn(via, ask)
	}
	got := c.cache.Attempt(via, op).Result
	if got == nil {
		c.refused++
		if a, read := args.(*fsop.Read); read {
			r, _ := fsop.DecodeResult(fsop.KindRead, want)
			c.cache.LearnContents(a, r.(*fsop.ReadResult), func(uint64) bool { return c.intn("outdated", 20) > 0 })
		}
		return
	}
	if _, read := args.(*fsop.Read); read {
		c.contents++
	}
	c.answered++
	if !ok || !bytes.Equal(fsop.EncodeResult(got), want) {
		w, _ := fsop.DecodeResult(args.Kind(), want)
		c.fatalf("%T %+v: the cache answers\n%+v, the file system\n%+v", args, args, got, w)
	}
}

// learn fills the cache.
func (c *caching) learn(via fsop.FrontEnd, ask *fsop.Fill) {
	if c.intn("names only", 2) == 0 {
		ask.Entries = 0
	}
	learned, _ := c.fs.QueryFrom(via, fsop.EncodeOp(&fsop.Op{Args: ask}))
	r, err := fsop.DecodeResult(ask.Kind(), learned)
	if err != nil {
		c.fatalf("%v", err)
	}
	if !c.cache.Fill(ask, r.(*fsop.ObserveResult), func(uint64) bool { return c.intn("outdated", 20) > 0 }) {
		c.fatalf("the answer %+v is malformed", r)
	}
}

func (c *caching) run(steps int) {
	c.cache = NewCache()
	for range steps {
		c.change()
		for range 3 {
			c.ask(fsop.FirstGateway, "10.0.0.1")
		}
	}
}

// A cache that takes all changes, and learns what it lacks, answers like the file system.
func TestACacheAnswersLikeTheFileSystem(t *testing.T) {
	tier.Slow(t)
	var all caching
	seeds := tier.Pick(4, 20)
	for seed := range uint64(seeds) {
		c := newCaching(randChooser{rand.New(rand.NewPCG(seed, 7)), t})
		c.run(1000)
		all.answered, all.refused, all.contents = all.answered+c.answered, all.refused+c.refused, all.contents+c.contents
	}
	t.Logf("%d answers, %d of them from files' contents, %d questions left to the file system", all.answered, all.contents, all.refused)
	if all.answered < 2*all.refused || all.contents < 50*seeds {
		t.Errorf("the cache answered %d questions, %d of them from files' contents, and left %d", all.answered, all.contents, all.refused)
	}
}

// The description of a change to a symbolic link does not have its target.
func TestACacheDoesNotInventALinksTarget(t *testing.T) {
	w := newWorld(t, Config{FeatureLevel: fsop.LevelNewest})
	root := w.root()
	link := w.fs.Apply(&fsop.Op{Args: &fsop.Symlink{Dir: root, Name: "link", Target: "target"}}, 1).(*fsop.CreateResult).Object
	c := NewCache()
	learn := func(a *fsop.Fill) {
		c.Fill(a, w.fs.view().observe(fsop.FirstGateway, a), func(uint64) bool { return true })
	}
	learn(&fsop.Fill{Object: root, Begin: true})
	rename := &fsop.Op{Args: &fsop.Rename{FromDir: root, FromName: "link", ToDir: root, ToName: "renamed"}}
	w.fs.ExecuteOwn(fsop.EncodeOp(rename), 2)
	_, _, what := w.fs.Effects(true)
	c.Apply(rename, what, func(uint64) Taking { return Take }, func(uint64) {})
	read := &fsop.Op{Args: &fsop.ReadLink{Object: link}}
	attempt := c.Attempt(fsop.FirstGateway, read)
	got, ask := attempt.Result, attempt.Learn
	if got != nil || ask == nil {
		t.Fatalf("the cache answers %+v although it does not know the target", got)
	}
	learn(ask)
	want, _ := w.fs.QueryOwn(fsop.EncodeOp(read))
	got = c.Attempt(fsop.FirstGateway, read).Result
	if got == nil || !bytes.Equal(fsop.EncodeResult(got), want) {
		t.Errorf("the cache answers %+v, the file system %x", got, want)
	}
}

func TestRapidCache(t *testing.T) {
	tier.Slow(t)
	rapid.Check(t, func(t *rapid.T) {
		c := newCaching(rapidChooser{t})
		c.run(rapid.IntRange(1, 100).Draw(t, "steps"))
	})
}

// A cache applies the export policy like the file system, and learns nothing that its front end may not see.
func TestACacheKeepsToTheExports(t *testing.T) {
	tier.Slow(t)
	for _, squash := range []fsop.Squash{fsop.SquashNone, fsop.SquashRoot, fsop.SquashAll} {
		for seed := range uint64(6) {
			c := newCaching(randChooser{rand.New(rand.NewPCG(seed, 8)), t})
			for range 50 {
				c.step()
			}
			for _, export := range [][]fsop.Export{
				{{Path: "/", Squash: squash, AnonUID: 9, AnonGID: 9}},
				{{Path: "/", Squash: squash, AnonUID: 9, AnonGID: 9, Machines: []string{"10.0.0.0/24"}}},
				{{Path: "/", FrontEnds: []fsop.FrontEnd{101}}},
			} {
				export[0].Dir = layout.RootIno
				if s := c.fs.admin.StorePolicy(fsop.Policy{Exports: export}, nil); s != fsop.OK {
					t.Fatal(s)
				}
				c.cache = NewCache()
				c.answered = 0
				for range 300 {
					c.ask(fsop.FirstGateway, "10.0.0.1")
					c.ask(fsop.FirstGateway, "11.0.0.1")
				}
				if closed := len(export[0].FrontEnds) > 0; closed != (c.answered == 0) {
					t.Errorf("%+v: %d answers", export, c.answered)
				}
			}
		}
	}
}

// FuzzCache gives a cache arbitrary descriptions, and asks it everything. Its answers may be wrong, but it must not panic.
func FuzzCache(f *testing.F) {
	w := newWorld(f, Config{FeatureLevel: fsop.LevelNewest})
	root := w.root()
	dir := w.mkdir(alice, root, "dir", 0o755)
	_, _, made := w.fs.Effects(true)
	f.Add(bytes.Clone(made), true)
	w.create(alice, dir, "name", 0o644)
	_, _, made = w.fs.Effects(true)
	f.Add(bytes.Clone(made), false)
	w.setACLs(dir, aclOf(0o750, macl{whoUser(bob.UID): 5}), aclOf(0o770, nil))
	_, _, made = w.fs.Effects(true)
	f.Add(bytes.Clone(made), true)
	change := &fsop.Op{Args: &fsop.Write{Object: dir, Data: []byte("data")}}
	f.Fuzz(func(_ *testing.T, description []byte, learn bool) {
		c := NewCache()
		ask := &fsop.Fill{Object: root, Entries: 4096, Begin: true}
		c.Fill(ask, w.fs.view().observe(fsop.FirstGateway, ask), func(uint64) bool { return true })
		if learn {
			c.Fill(ask, &fsop.ObserveResult{Facts: description, Whole: true}, func(uint64) bool { return true })
		} else {
			c.Apply(change, description, func(ino uint64) Taking { return Taking(ino % 2) }, func(uint64) {})
		}
		for _, h := range []fsop.Handle{root, dir} {
			for _, args := range []fsop.Args{&fsop.GetAttr{Object: h}, &fsop.GetACL{Object: h}, &fsop.Access{Object: h, Mask: 63}, &fsop.ReadLink{Object: h}, &fsop.GetXattr{Object: h, Name: "a"}, &fsop.ListXattrs{Object: h}, &fsop.Lookup{Dir: h, Name: "name"}, &fsop.Lookup{Dir: h, Name: ".."}, &fsop.ReadDir{Dir: h, Plus: true}} {
				c.Attempt(fsop.FirstGateway, &fsop.Op{Args: args})
				c.Attempt(fsop.FirstGateway, &fsop.Op{Cred: lookedUp(bob, 17), Args: args})
			}
		}
	})
}
