package cache

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/lease"
	"bfsd/replica/wire"
)

var (
	owner    = fsop.Cred{UID: 1, GID: 1}
	stranger = fsop.Cred{UID: 2, GID: 2, GIDs: []uint32{1}} // in the owner's group
)

const home = "10.0.0.1"

// signing makes a world take every command.
func signing(w *world, level fsop.FeatureLevel) *world {
	w.fs = fsstate.New(fsstate.Config{
		Seed: fsop.Seed{1}, Mode: 0o777, FeatureLevel: level,
		Signed: func(fsop.MemberKeys, []byte, []byte) bool { return true },
	})
	return w
}

// do has a front end make a change.
func (w *world) do(by fsop.FrontEnd, args fsop.Args) {
	c := &inFlight{op: &fsop.Op{Args: args}, slot: 9}
	if by != via {
		w.other(args)
		return
	}
	others := w.changes
	w.changes = nil
	w.begin(c)
	w.execute()
	w.endBatch()
	w.c.settle(c.op, c.touches, &c.out, nil)
	w.changes = others
}

func (w *world) snapshots() *fsop.GetSnapshotsResult {
	r, _ := w.fs.Ask(via, &fsop.Op{Args: new(fsop.GetSnapshots)})
	return r.(*fsop.GetSnapshotsResult)
}

func (w *world) changeSnapshots(c fsop.SnapshotSetCommand) fsop.Args {
	c.Replaces = w.snapshots().Version
	return &fsop.SetSnapshots{Command: fsop.EncodeSnapshotSetCommand(&c)}
}

func (w *world) restore(snapshot, path string) fsop.Args {
	version := w.snapshots().Version
	c := &fsop.RestoreCommand{Snapshot: snapshot, Path: path, Undo: fmt.Sprint("undo", version)}
	return &fsop.CommandSnapshots{Command: fsop.EncodeSnapshotCommand(&fsop.SnapshotCommand{Replaces: version, Restore: c})}
}

func renewal() fsop.Args {
	return &fsop.RenewHandles{Command: fsop.AppendValue(nil, &fsop.RenewalCommand{Key: bytes.Repeat([]byte{7}, len(fsop.Seed{}))})}
}

// at returns the handle of a path, without the cache.
func (w *world) at(path string) fsop.Handle {
	h := w.handles[0]
	for name := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' }) {
		h = w.fs.Apply(&fsop.Op{Args: &fsop.Lookup{Dir: h, Name: name}}, 0).(*fsop.LookupResult).Object
	}
	return h
}

// useAs reads through the cache, and checks the result.
func (w *world) useAs(c fsop.Cred, machine string, args fsop.Args) fsop.Result {
	w.t.Helper()
	op := &fsop.Op{Cred: c, Machine: machine, Args: args}
	r, err := w.c.Read(w.t.Context(), op)
	if err != nil || !bytes.Equal(fsop.EncodeResult(r.Decoded), w.query(op)) {
		w.t.Fatalf("%T %+v by user %d has the wrong result %.300s, %v", args, args, c.UID, fmt.Sprintf("%+v", r.Decoded), err)
	}
	return r.Decoded
}

// newPast returns a world whose snapshot s has the owner's file /d/e/f.
func newPast(t *testing.T, level fsop.FeatureLevel) *world {
	w := signing(newWorld(t, 1, nil), level)
	owned := func(mode uint32) fsop.SetAttrs { return fsop.SetAttrs{Mode: &mode, UID: &owner.UID, GID: &owner.GID} }
	w.other(&fsop.Mkdir{Dir: w.at("/"), Name: "private", Set: owned(0o700)})
	w.other(&fsop.Mkdir{Dir: w.at("/"), Name: "d", Set: owned(0o755)})
	w.other(&fsop.Mkdir{Dir: w.at("/d"), Name: "e", Set: owned(0o755)})
	w.other(&fsop.Create{Dir: w.at("/d/e"), Name: "f", Set: owned(0o640)})
	w.other(&fsop.Write{Object: w.at("/d/e/f"), Data: []byte("secret")})
	w.other(w.changeSnapshots(fsop.SnapshotSetCommand{Create: "s"}))
	return w
}

func (w *world) chmod(path string, mode uint32) fsop.Args {
	return &fsop.SetAttr{Object: w.at(path), Set: fsop.SetAttrs{Mode: &mode}}
}

func (w *world) move(from, name, to string) fsop.Args {
	return &fsop.Rename{FromDir: w.at(from), FromName: name, ToDir: w.at(to), ToName: name}
}

func (w *world) export(exports ...fsop.Export) fsop.Args {
	command, err := fsop.EncodePolicyCommand(&fsop.PolicyCommand{Exports: exports})
	kit.Must(w.t, err)
	return &fsop.SetPolicy{Command: command}
}

// The stranger reads after each step, and has lost the right after the last one.
func TestAChangeClosesACachedSnapshotAtOnce(t *testing.T) {
	denial := fsop.NewACL(
		fsop.ACLEntry{Tag: fsop.ACLOwner, Perm: 6}, fsop.ACLEntry{Tag: fsop.ACLUser, ID: stranger.UID},
		fsop.ACLEntry{Tag: fsop.ACLOwningGroup, Perm: 4}, fsop.ACLEntry{Tag: fsop.ACLMask, Perm: 4}, fsop.ACLEntry{Tag: fsop.ACLOther},
	)
	set := func(w *world, s fsop.SetAttrs) fsop.Args { return &fsop.SetAttr{Object: w.at("/d/e/f"), Set: s} }
	remove := func(w *world) fsop.Args { return &fsop.Remove{Dir: w.at("/d/e"), Name: "f"} }
	type step = func(*world) fsop.Args
	for name, steps := range map[string][]step{
		"chmod":       {func(w *world) fsop.Args { return w.chmod("/d/e/f", 0o600) }},
		"chmod above": {func(w *world) fsop.Args { return w.chmod("/d", 0o700) }},
		"chgrp":       {func(w *world) fsop.Args { return set(w, fsop.SetAttrs{GID: new(uint32(9))}) }},
		"list":        {func(w *world) fsop.Args { return set(w, fsop.SetAttrs{ACL: &denial}) }},
		"move":        {func(w *world) fsop.Args { return w.move("/d/e", "f", "/private") }},
		"move above":  {func(w *world) fsop.Args { return w.move("/d", "e", "/private") }},
		"deletion":    {func(w *world) fsop.Args { return w.changeSnapshots(fsop.SnapshotSetCommand{Delete: []string{"s"}}) }},
		"policy":      {func(w *world) fsop.Args { return w.export(fsop.Export{Path: "/", Machines: []string{"11.0.0.0/8"}}) }},
		"renewal":     {func(*world) fsop.Args { return renewal() }},
		"successor": {remove, func(w *world) fsop.Args {
			return &fsop.Create{Dir: w.at("/d/e"), Name: "f", Set: fsop.SetAttrs{Mode: new(uint32(0o600))}}
		}},
		"new directory": {
			func(w *world) fsop.Args {
				return &fsop.Mkdir{Dir: w.at("/"), Name: "new", Set: fsop.SetAttrs{Mode: new(uint32(0o755))}}
			},
			func(w *world) fsop.Args { return w.move("/d/e", "f", "/new") },
			func(w *world) fsop.Args { return w.chmod("/new", 0o700) },
		},
		"hard link": {
			func(w *world) fsop.Args { return &fsop.Link{Object: w.at("/d/e/f"), Dir: w.at("/private"), Name: "g"} },
			func(w *world) fsop.Args { return w.move("/d/e", "f", "/private") },
		},
	} {
		for _, by := range []fsop.FrontEnd{via, via + 1} {
			t.Run(fmt.Sprint(name, " by ", by), func(t *testing.T) {
				w := newPast(t, fsop.LevelNewest)
				file := w.at("/.snapshot/s/d/e/f")
				reads := func() bool {
					w.useAs(stranger, home, &fsop.Access{Object: file, Mask: fsop.AccessRead})
					return w.useAs(stranger, home, &fsop.Read{Object: file, Count: 100}).Code() == fsop.OK
				}
				if !reads() || w.callsOf(func() { reads() }) > 0 {
					t.Fatal("the cache does not answer")
				}
				for _, change := range steps {
					w.now += 20 * term // pauses end
					if !reads() {
						t.Fatal("the file is closed too early")
					}
					w.do(by, change(w))
				}
				if reads() {
					t.Error("the file is still open")
				}
			})
		}
	}
}

func TestOtherChangesLeaveACachedSnapshotAlone(t *testing.T) {
	w := newPast(t, fsop.LevelNewest)
	read := &fsop.Read{Object: w.at("/.snapshot/s/d/e/f"), Count: 100}
	w.useAs(stranger, home, read)
	w.useAs(owner, home, read)
	w.other(&fsop.Write{Object: w.at("/d/e/f"), Data: []byte("news")})
	w.other(&fsop.Create{Dir: w.at("/d"), Name: "beside"})
	w.other(w.changeSnapshots(fsop.SnapshotSetCommand{Create: "t"}))
	w.other(w.changeSnapshots(fsop.SnapshotSetCommand{Delete: []string{"t"}}))
	if calls, recalls := w.callsOf(func() { w.useAs(stranger, home, read) }), w.replica.Counts(w.now).Recalls; calls+int(recalls) > 0 {
		t.Errorf("the stranger needs %d calls, after %d recalls", calls, recalls)
	}
	w.other(w.chmod("/d/e/f", 0))
	w.other(&fsop.Remove{Dir: w.at("/d/e"), Name: "f"})
	if calls := w.callsOf(func() { w.useAs(owner, home, read) }); calls > 0 {
		t.Errorf("the owner needs %d calls", calls)
	}
}

// So two equal answers do not prove that it was the same in between.
func TestAHandleIsStaleOnlyUntilARestoreBringsItBack(t *testing.T) {
	w := newPast(t, fsop.LevelNewest)
	w.other(&fsop.Symlink{Dir: w.at("/d"), Name: "link", Target: "e"})
	w.other(w.export(fsop.Export{Path: "/", Machines: []string{home + "/32"}}))
	w.other(w.changeSnapshots(fsop.SnapshotSetCommand{Create: "t"}))
	stat := &fsop.GetAttr{Object: w.at("/d/link")}
	expect := func(want fsop.Status) {
		t.Helper()
		w.now += 20 * term
		w.useAs(owner, home, stat)
		if got := w.useAs(owner, "10.0.0.2", stat).Code(); got != want {
			t.Errorf("a foreign machine gets %v, want %v", got, want)
		}
	}
	expect(fsop.EACCES)
	w.run(via+1, &fsop.Op{Machine: home, Args: &fsop.Remove{Dir: w.at("/d"), Name: "link"}}, 0)
	w.endBatch()
	expect(fsop.ESTALE)
	w.other(w.restore("t", "/d"))
	for range 3 {
		w.other(new(fsop.Upkeep))
	}
	expect(fsop.EACCES)
}

func TestNobodyGetsTheSightOfAnother(t *testing.T) {
	w := newPast(t, fsop.LevelNewest)
	read := &fsop.Read{Object: w.at("/.snapshot/s/d/e/f"), Count: 100}
	w.other(w.export(fsop.Export{Path: "/", Machines: []string{home + "/32"}}))
	w.now += term
	forged := &fsop.Read{Object: fsop.Handle{Ino: read.Object.Ino, Gen: read.Object.Gen + 1}, Count: 100}
	for range 3 {
		for i, r := range []fsop.Result{
			w.useAs(stranger, home, read),
			w.useAs(fsop.Cred{UID: stranger.UID, GID: stranger.GID}, home, read),
			w.useAs(stranger, "10.0.0.2", read),
			w.useAs(stranger, home, forged),
		} {
			if (r.Code() == fsop.OK) != (i == 0) {
				t.Errorf("read %d has the status %v", i, r.Code())
			}
		}
	}
}

func TestAFillShowsOnlyWhatItsUserMayList(t *testing.T) {
	w := newPast(t, fsop.LevelNewest)
	w.other(&fsop.Create{Dir: w.at("/d/e"), Name: "g"})
	w.other(w.changeSnapshots(fsop.SnapshotSetCommand{Create: "t"}))
	shows := func(path string, object uint64) bool {
		op := &fsop.Op{Cred: stranger, Args: &fsop.Fill{Object: w.at(path), Entries: 1, Siblings: true}}
		return slices.ContainsFunc(fsstate.Watched(fsop.EncodeOp(op), w.query(op)), func(o lease.Object) bool { return o&^lease.Derived == object })
	}
	sibling := w.at("/.snapshot/t/d/e/g").Ino
	for _, mode := range []uint32{0o755, 0o711} {
		w.other(w.chmod("/d/e", mode))
		if byDir, byFile := shows("/.snapshot/t/d/e", sibling), shows("/.snapshot/t/d/e/f", sibling); byDir != (mode == 0o755) || byFile != byDir {
			t.Errorf("mode %o: the directory shows the sibling: %t, and the file: %t", mode, byDir, byFile)
		}
	}
	w.other(w.move("/d/e", "f", "/private"))
	if shows("/.snapshot/t/d/e/f", w.at("/private").Ino) {
		t.Error("the result tells where the file is")
	}
}

func TestAnOlderLevelIsAskedForSightsOnce(t *testing.T) {
	w := newPast(t, fsop.LevelToday-1)
	file := w.at("/.snapshot/s/d/e/f")
	if calls := w.stat(file, file, file); calls != 4 {
		t.Errorf("three reads cost %d calls", calls)
	}
	w.fs.Raise(fsop.LevelToday)
	w.other(new(fsop.Upkeep))
	w.now += term
	w.stat(w.at("/"), w.at("/"), file)
	if calls := w.stat(file); calls != 0 {
		t.Errorf("after the raise a read costs %d calls", calls)
	}
}

// Nothing says that the guards were as the sight has them when the read ran.
func TestAResultFromBeforeASightStaysOut(t *testing.T) {
	w := newPast(t, fsop.LevelNewest)
	op := &fsop.Op{Cred: stranger, Args: &fsop.Lookup{Dir: w.at("/.snapshot/s/d/e"), Name: "missing"}}
	early, err := w.read(t.Context(), op, false)
	kit.Must(t, err)
	w.other(w.chmod("/d", 0o711))
	w.useAs(stranger, "", &fsop.Lookup{Dir: w.at("/.snapshot/s/d/e"), Name: "f"})
	w.c.learnFrom(op, &early)
	if a := w.c.answer(op); a.Outcome != fsstate.Unanswered {
		t.Errorf("the cache makes %+v of it", a)
	}
}

func TestTheTopOfASnapshotShowsTodaysHiddenDirectory(t *testing.T) {
	w := newPast(t, fsop.LevelNewest)
	top := w.at("/d/.snapshot/s")
	for _, mode := range []uint32{0o751, 0o755} {
		w.useAs(owner, home, &fsop.Lookup{Dir: top, Name: ".."})
		w.useAs(owner, home, &fsop.ReadDir{Dir: top, Plus: true})
		w.other(w.chmod("/d", mode))
	}
}

func TestALaterSnapshotWithTheSameNumbersHasItsOwnContents(t *testing.T) {
	w := newPast(t, fsop.LevelNewest)
	first := w.at("/.snapshot/s/d/e/f")
	w.use(&fsop.Read{Object: first, Count: 100})
	w.other(&fsop.Write{Object: w.at("/d/e/f"), Data: []byte("public")})
	for range 1000 {
		w.other(w.changeSnapshots(fsop.SnapshotSetCommand{Delete: []string{"s"}}))
		w.other(new(fsop.Upkeep))
		w.other(w.changeSnapshots(fsop.SnapshotSetCommand{Create: "s"}))
		if file := w.at("/.snapshot/s/d/e/f"); file.Ino == first.Ino {
			w.use(&fsop.Read{Object: file, Count: 100})
			return
		}
	}
	t.Error("no number has returned")
}

func TestALargeFileOfASnapshotIsReadAhead(t *testing.T) {
	const piece, pieces = 256 << 10, 4
	w := newPast(t, fsop.LevelNewest)
	for i := range uint64(pieces) {
		w.other(&fsop.Write{Object: w.at("/d/e/f"), Offset: i * piece, Data: bytes.Repeat([]byte{byte(i)}, piece)})
	}
	w.other(w.changeSnapshots(fsop.SnapshotSetCommand{Create: "t"}))
	w.other(&fsop.Remove{Dir: w.at("/d/e"), Name: "f"})
	file := w.at("/.snapshot/t/d/e/f")
	for _, c := range []fsop.Cred{owner, stranger} {
		w.useAs(c, home, &fsop.GetAttr{Object: file})
		size, _ := w.c.files.LargeFile(file.Ino)
		// The cache would not answer the stranger from pieces of a removed file.
		ahead := w.c.attributes(&fsop.Op{Cred: c, Machine: home}, file).Outcome == fsstate.Answered
		if size != pieces*piece || ahead != (c.UID == owner.UID) {
			t.Errorf("user %d: the size is %d, and it is read ahead: %t", c.UID, size, ahead)
		}
	}
	for i := range uint64(pieces) {
		w.c.learnPiece(&fsop.Op{Cred: owner, Machine: home, Args: &fsop.Read{Object: file, Offset: i * piece, Count: piece}})
	}
	if calls := w.callsOf(func() { w.useAs(owner, home, &fsop.Read{Object: file, Offset: piece - 10, Count: 100}) }); calls > 0 {
		t.Errorf("a read across two pieces costs %d calls", calls)
	}
}

func TestALargeDirectoryOfASnapshotComesInParts(t *testing.T) {
	const files = 600
	w := signing(newWorld(t, 1, nil), fsop.LevelNewest)
	w.fill("dir", files)
	w.other(w.changeSnapshots(fsop.SnapshotSetCommand{Create: "s"}))
	dir, handles := w.at("/.snapshot/s/dir"), []fsop.Handle(nil)
	byName := w.callsOf(func() {
		for i := range files {
			handles = append(handles, w.use(&fsop.Lookup{Dir: dir, Name: fmt.Sprint("file", i)}).(*fsop.LookupResult).Object)
			w.use(&fsop.GetACL{Object: handles[i]})
			w.use(&fsop.ListXattrs{Object: handles[i]})
		}
	})
	if size := w.c.size(); size < files*500 {
		t.Errorf("the sights count for %d bytes", size)
	}
	w.c.shrinkRecords(0)
	if size := w.c.size(); size > 0 {
		t.Errorf("%d bytes stay in an empty cache", size)
	}
	if byHandle := w.stat(handles...); byName > files/50 || byHandle > files/50 {
		t.Errorf("%d files cost %d calls by name, and %d by handle", files, byName, byHandle)
	}
}

// askingPast returns a read of something that a walk through the snapshots has found.
func (w *flights) askingPast(found *[]fsop.Handle) fsop.Args {
	for range 3 {
		h := w.at([]string{"/", "/a", "/b"}[w.IntN(3)] + "/" + fsop.SnapshotDir)
		for range 1 + w.IntN(4) {
			r, _ := w.fs.Ask(via, &fsop.Op{Machine: home, Args: &fsop.ReadDir{Dir: h, Cookie: 2, Plus: true}})
			entries := slices.DeleteFunc(r.(*fsop.ReadDirResult).Entries, func(e fsop.DirEntry) bool { return e.Attr == nil })
			if len(entries) > 0 {
				e := entries[w.IntN(len(entries))]
				h = fsop.Handle{Ino: e.Ino, Gen: e.Gen}
			}
		}
		*found = append(*found, h)
	}
	*found = (*found)[max(0, len(*found)-30):]
	live := w.handles
	defer func() { w.handles = live }()
	w.handles = []fsop.Handle{(*found)[w.IntN(len(*found))]}
	if w.IntN(4) == 0 {
		return &fsop.Access{Object: w.handles[0], Mask: w.Uint32N(512)}
	}
	return w.askingRights(w.handles)
}

// changingPast returns a change that may concern snapshots.
func (w *flights) changingPast() fsop.Args {
	list := w.snapshots().Snapshots
	switch n := w.IntN(100); {
	case n < 3 || len(list) == 0:
		return w.changeSnapshots(fsop.SnapshotSetCommand{Create: fmt.Sprint(w.number)})
	case n < 4 || len(list) > 3:
		return w.changeSnapshots(fsop.SnapshotSetCommand{Delete: []string{list[w.IntN(len(list))].Name}})
	case n < 5:
		return w.restore(list[w.IntN(len(list))].Name, "/a")
	case n < 15:
		return new(fsop.Upkeep)
	case n < 25:
		return &fsop.SetAttr{Object: w.handle(), Set: fsop.SetAttrs{UID: new(w.Uint32N(4)), GID: new(w.Uint32N(3))}}
	case n < 50:
		return &fsop.SetAttr{Object: w.handle(), Set: fsop.SetAttrs{Mode: new([]uint32{0o777, 0o777, 0o755, 0o750, 0o711, 0o700}[w.IntN(6)])}}
	}
	return w.change()
}

// Results overtake each other and recalls, while both gateways change files, snapshots and exports.
func TestACacheIsRightAboutSnapshots(t *testing.T) {
	answered := 0
	seeds := tier.Size(t, tier.Pick(3, 30))
	for seed := range uint64(seeds) {
		w := newFlights(t, seed+1)
		for range 60 {
			w.other(w.changing())
		}
		var found []fsop.Handle
		for step := range 3000 {
			switch n := w.IntN(1000); {
			case step == 2000:
				w.other(renewal())
				w.handles = []fsop.Handle{w.at("/"), w.at("/a"), w.at("/b")}
			case n < 40:
				w.other(w.changingPast())
			case n < 80 && len(w.changes) == 0:
				w.begin(&inFlight{op: &fsop.Op{Machine: home, Args: w.changingPast()}, slot: wire.Slot(w.IntN(4))})
			case n < 150:
				w.execute()
			case n < 200:
				w.finish(0)
			case n < 202:
				w.setPolicy()
			case n < 207:
				w.c.shrinkRecords(w.c.records() * 8 / 10)
			case n < 217:
				w.now += 20 * term
			case n < 330 && len(w.results) > 0:
				w.land(w.IntN(len(w.results)))
			case n < 400 || len(w.asked) == 0:
				w.asked = append(w.asked, &fsop.Op{Cred: w.cred(), Machine: fmt.Sprint("10.0.0.", 1+w.IntN(2)), Args: w.askingPast(&found)})
				w.asked = w.asked[max(0, len(w.asked)-30):]
			default:
				for range 3 {
					w.compare(w.asked[w.IntN(len(w.asked))])
				}
			}
			w.now += w.Int64N(term / 20)
		}
		answered += w.answered
	}
	t.Logf("%d answers from the cache", answered)
	if answered < 300*seeds {
		t.Errorf("the cache has given only %d answers", answered)
	}
}
