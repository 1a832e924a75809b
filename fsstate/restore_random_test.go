package fsstate

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/tier"
)

// Users write, save, rename, move, remove and chmod, while snapshots come and go and restores run.
// Two rules hold:
//
//  1. Each confirmed write is afterwards in the files, or in the snapshot that the restore took,
//     unless a user has removed it.
//  2. Nobody but its owner reads a file in a snapshot, or a restored copy, that is closed to them now.
//
// A file's first word names its document, which an editor's save keeps. So the test knows what has
// become of a file without the state's records. BFSD_SEED is the first seed, BFSD_SIZE their number.
func TestUsersLoseAndPublishNothingBesideRestores(t *testing.T) {
	first, counts := tier.Seed(t, 1), map[string]int{}
	for seed := first; seed < first+uint64(tier.Size(t, tier.Pick(3, tier.Stretch(10, 200)))); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			o := office{world: newSnapshotWorld(t, Config{}), Rand: rand.New(rand.NewPCG(seed, 161)), counts: counts}
			o.run()
		})
	}
	t.Log(counts)
	for _, what := range []string{"writes beside a restore", "kept", "closed in a snapshot", "open in a snapshot", "copies checked"} {
		if counts[what] == 0 {
			t.Errorf("the histories have no %s", what)
		}
	}
}

var officeUsers = []fsop.Cred{alice, bob, carol}

type office struct {
	*world
	*rand.Rand
	counts    map[string]int
	story     []string
	serial    int
	snapshots []string
	past      map[string]map[string]fsop.Attr // the live files when each snapshot was taken

	written map[string]bool        // the words that must be found after the running restore
	open    []fsop.Handle          // files that programs have open
	dropped map[uint64]bool        // inodes that users have removed
	forked  map[string]bool        // documents that a restore or a hard link has given a second life
	shut    map[string][]fsop.Cred // removed documents, with the users whom their own mode refused
	current string                 // the file that was chosen last
	target  string                 // of the running restore, if it makes a copy
}

func oneIn[T any](o *office, of ...T) T { return of[o.IntN(len(of))] }

func (o *office) fail(format string, args ...any) {
	o.Helper()
	o.Fatalf("%s\n%s", strings.Join(o.story, "\n"), fmt.Sprintf(format, args...))
}

func (o *office) tell(words ...any) {
	o.story = append(o.story, strings.TrimSpace(fmt.Sprintln(words...)))
}

func (o *office) word() string {
	o.serial++
	return fmt.Sprintf("w%d ", o.serial)
}

func handleIn(a fsop.Attr) fsop.Handle { return fsop.Handle{Ino: a.Ino, Gen: a.Gen} }

// words returns those of a file. Large ones are padded with zeros.
func (o *office) words(h fsop.Handle) []string {
	r := o.do(superuser, &fsop.Read{Object: h, Count: 2000}).(*fsop.ReadResult)
	return strings.Fields(strings.TrimRight(string(r.Data), "\x00"))
}

func (o *office) document(h fsop.Handle) string { return append(o.words(h), "")[0] }

func (o *office) run() {
	o.written, o.dropped, o.forked, o.shut = map[string]bool{}, map[uint64]bool{}, map[string]bool{}, map[string][]fsop.Cred{}
	o.past = map[string]map[string]fsop.Attr{}
	o.sh("mkdir /a; mkdir /b")
	for range 40 {
		o.make(oneIn(o, o.places()[fsop.TypeDirectory]...))
	}
	for range 12 {
		name := strings.TrimSpace(o.word())
		o.tell("snapshot", name)
		o.takeSnapshot(name)
		o.snapshots, o.past[name] = append(o.snapshots, name), o.tree("/")
		for range oneIn(o, 3, 15, 40) {
			o.change()
		}
		if o.IntN(3) == 0 {
			o.restoreBesideUsers()
		}
		for len(o.snapshots) > 3 {
			i := o.IntN(len(o.snapshots))
			o.tell("expire", o.snapshots[i])
			o.deleteSnapshots(o.snapshots[i])
			o.snapshots = slices.Delete(o.snapshots, i, i+1)
		}
		o.checkSnapshots()
	}
}

// places returns the paths of all objects by type, outside a copy that is being made.
func (o *office) places() map[fsop.FileType][]string {
	places, all := map[fsop.FileType][]string{}, o.tree("/")
	for _, p := range slices.Sorted(maps.Keys(all)) {
		if o.target == "" || !wideWithin(p, o.target) {
			places[all[p].Type] = append(places[all[p].Type], p)
		}
	}
	return places
}

func (o *office) rights(kind fsop.FileType) fsop.SetAttrs {
	owner := oneIn(o, officeUsers...)
	mode := oneIn[uint32](o, 0o644, 0o644, 0o644, 0o640, 0o600)
	if kind == fsop.TypeDirectory {
		mode = oneIn[uint32](o, 0o755, 0o755, 0o755, 0o755, 0o750, 0o711, 0o700)
	}
	return fsop.SetAttrs{Mode: &mode, UID: &owner.UID, GID: &owner.GID}
}

func (o *office) make(dir string) {
	name := strings.TrimSpace(o.word())
	if o.IntN(4) == 0 {
		o.tell("mkdir", dir, name)
		o.do(superuser, &fsop.Mkdir{Dir: o.at(dir), Name: name, Set: o.rights(fsop.TypeDirectory)})
		return
	}
	o.makeFile(dir, name)
}

func (o *office) makeFile(dir, name string) {
	o.tell("create", dir, name)
	if r := o.do(superuser, &fsop.Create{Dir: o.at(dir), Name: name, Set: o.rights(fsop.TypeRegular)}).(*fsop.CreateResult); r.Status == fsop.OK {
		o.append(r.Object)
		o.open = append(o.open, r.Object)
	}
}

// append adds a word. Now and then it also changes so many pages that a restore takes several steps.
func (o *office) append(h fsop.Handle) {
	word := o.word()
	if o.do(superuser, &fsop.Write{Object: h, Offset: uint64(len(strings.Join(append(o.words(h), ""), " "))), Data: []byte(word)}).Code() != fsop.OK {
		return
	}
	o.written[strings.TrimSpace(word)] = true
	if o.restoreProgress().State.Running() {
		o.counts["writes beside a restore"]++
	}
	if o.IntN(15) == 0 {
		o.do(superuser, &fsop.Write{Object: h, Offset: fsop.PageSize, Data: slices.Repeat([]byte{byte(o.serial)}, 70*fsop.PageSize)})
	}
}

func (o *office) rename(from, to string) bool {
	return o.do(superuser, &fsop.Rename{FromDir: o.at(path.Dir(from)), FromName: path.Base(from), ToDir: o.at(path.Dir(to)), ToName: path.Base(to)}).Code() == fsop.OK
}

func (o *office) change() {
	places := o.places()
	if places[fsop.TypeRegular] == nil || places[fsop.TypeDirectory] == nil { // a restore has removed all
		return
	}
	if !slices.Contains(places[fsop.TypeRegular], o.current) || o.IntN(3) > 0 { // users often stay with one file
		o.current = oneIn(o, places[fsop.TypeRegular]...)
	}
	file, dir := o.current, oneIn(o, places[fsop.TypeDirectory]...)
	object := oneIn(o, file, file, oneIn(o, places[fsop.TypeDirectory]...))
	h := o.at(file)
	if o.attr(h).Mode == 0 || (o.target != "" && wideWithin(o.target, object)) {
		return // it is half restored, or the copy would move
	}
	switch n := o.IntN(20); {
	case n < 3:
		o.make(dir)
	case n < 6:
		o.tell("append", file)
		o.append(h)
	case n < 8:
		o.appendToOpenFile()
	case n < 11:
		o.save(file)
	case n < 14:
		to := path.Join(oneIn(o, dir, path.Dir(object)), strings.TrimSpace(o.word()))
		o.tell("mv", object, to)
		if o.rename(object, to) && object == file && o.IntN(3) == 0 {
			o.makeFile(path.Dir(file), path.Base(file))
		}
	case n < 17:
		set := o.rights(o.attr(o.at(object)).Type)
		set = oneIn(o, fsop.SetAttrs{Mode: set.Mode}, fsop.SetAttrs{Mode: set.Mode}, set, fsop.SetAttrs{ACL: aclOf(*set.Mode, macl{whoUser(*set.UID): 0, whoGroup: 5})})
		o.do(superuser, &fsop.SetAttr{Object: o.at(object), Set: set})
		o.tell("chmod", object, fmt.Sprintf("%o", o.attr(o.at(object)).Mode), o.attr(o.at(object)).UID, set.ACL)
	case n < 18:
		o.tell("ln", file, dir)
		o.forked[o.document(h)] = true
		o.do(superuser, &fsop.Link{Object: h, Dir: o.at(dir), Name: strings.TrimSpace(o.word())})
	default:
		o.remove(file)
		o.do(superuser, &fsop.Rmdir{Dir: o.at(path.Dir(path.Dir(file))), Name: path.Base(path.Dir(file))})
	}
}

// appendToOpenFile writes as a front end does for a program that has a file open, which may have lost its name.
func (o *office) appendToOpenFile() {
	h := oneIn(o, o.open...)
	o.tell("append to the open", h.Ino)
	if o.do(superuser, &fsop.GetAttr{Object: h}).Code() == fsop.OK {
		o.append(h)
	} else if !o.dropped[h.Ino] {
		o.append(h.Removed())
	}
}

// save replaces a file by a new one with the same rights, in one of the two ways of editors.
func (o *office) save(file string) {
	old, dir := o.attr(o.at(file)), o.at(path.Dir(file))
	text, name := strings.Join(append(o.words(o.at(file)), ""), " "), path.Base(file)+".new"
	set := fsop.SetAttrs{Mode: &old.Mode, UID: &old.UID, GID: &old.GID}
	if lists := must[*fsop.GetACLResult](o.world, superuser, &fsop.GetACL{Object: o.at(file)}).ACLs; lists.Access.Extended() {
		set.ACL = &lists.Access
	}
	movesAside := o.IntN(2) == 0
	o.tell("save", file, movesAside)
	if movesAside {
		o.rename(file, file+"~")
		name = path.Base(file)
	}
	h := must[*fsop.CreateResult](o.world, superuser, &fsop.Create{Dir: dir, Name: name, Set: set}).Object
	o.write(superuser, h, 0, text)
	o.append(h)
	o.open, o.dropped[old.Ino] = append(o.open, h), true
	if movesAside {
		o.do(superuser, &fsop.Remove{Dir: dir, Name: name + "~"})
	} else {
		o.rename(file+".new", file)
	}
}

func (o *office) remove(file string) {
	h := o.at(file)
	o.tell("rm", file)
	for _, word := range o.words(h) {
		delete(o.written, word)
	}
	o.dropped[h.Ino] = true
	o.shut[o.document(h)] = slices.DeleteFunc(slices.Clone(officeUsers), func(u fsop.Cred) bool { return o.do(u, &fsop.Read{Object: h}).Code() == fsop.OK })
	o.do(superuser, &fsop.Remove{Dir: o.at(path.Dir(file)), Name: path.Base(file)})
}

func (o *office) restoreBesideUsers() {
	command := fsop.RestoreCommand{Snapshot: oneIn(o, o.snapshots...), Undo: strings.TrimSpace(o.word())}
	source := "/.snapshot/" + command.Snapshot
	some := oneIn(o, slices.Sorted(maps.Keys(o.past[command.Snapshot]))...)
	command.Path, o.past[command.Undo] = oneIn(o, "/", some, path.Dir(some)), o.tree("/")
	if o.IntN(2) == 0 && len(o.past[command.Undo]) < 70 {
		command.To = path.Join(oneIn(o, o.places()[fsop.TypeDirectory]...), "copy"+command.Undo)
	}
	o.tell("restore", command)
	if o.do(superuser, signedSnapshotCommand(o.fs, fsop.SnapshotCommand{Restore: &command})).Code() != fsop.OK {
		return
	}
	o.snapshots, o.target = append(o.snapshots, command.Undo), command.To
	checked := map[string]bool{}
	for o.restoreProgress().State.Running() {
		for range oneIn(o, 0, 1, 4) {
			o.change()
		}
		o.tell("step")
		o.fs.Apply(&fsop.Op{Args: &fsop.Upkeep{}}, o.now) // at the same time, so the step is short
		if command.To != "" {
			o.checkCopies(path.Join(source, command.Path), checked)
		}
	}
	o.sound()
	o.target = ""
	o.counts["kept"] += int(o.restoreProgress().Skipped)
	o.checkWrites(command.Undo)
	o.noteForks(source, command)
}

// noteForks ends the tracing of the documents that a restore may have doubled, or replaced by an older file.
func (o *office) noteForks(source string, command fsop.RestoreCommand) {
	for _, top := range []string{source, "/.snapshot/" + command.Undo} {
		for p, a := range o.tree(top) {
			if a.Type == fsop.TypeRegular && wideWithin(p, command.Path) {
				o.forked[o.document(handleIn(a))] = true
			}
		}
	}
}

// checkWrites is rule 1. Later restores need to keep only what this one has left in the files.
func (o *office) checkWrites(undo string) {
	found := func(top string) map[string]bool {
		all := map[string]bool{}
		for _, a := range o.tree(top) {
			for _, word := range o.words(handleIn(a)) {
				all[word] = true
			}
		}
		return all
	}
	live, saved := found("/"), found("/.snapshot/"+undo)
	for word := range o.written {
		if !live[word] && !saved[word] {
			o.fail("the confirmed write %s is neither in the files nor in the snapshot %s", word, undo)
		}
	}
	o.written = live
}

// checkCopies is rule 2 for the files that the last step has finished. checkSnapshots vouches for their sources.
func (o *office) checkCopies(source string, checked map[string]bool) {
	if o.at(o.target) == (fsop.Handle{}) {
		return
	}
	copies := map[string]fsop.Attr{"": o.attr(o.at(o.target))}
	if copies[""].Type == fsop.TypeDirectory {
		copies = o.tree(o.target)
	}
	for p, a := range copies {
		if checked[p] || a.Type != fsop.TypeRegular || a.Mode == 0 {
			continue
		}
		checked[p] = true
		o.counts["copies checked"]++
		for _, u := range officeUsers {
			if u.UID != a.UID && o.mayRead(u, o.target+p) && !o.mayRead(u, source+p) {
				o.fail("user %d reads %s, but not %s", u.UID, o.target+p, source+p)
			}
		}
	}
}

// checkSnapshots is rule 2. It also demands that nobody has lost more than that.
func (o *office) checkSnapshots() {
	byInode, byDocument := map[fsop.Handle][]string{}, map[string][]string{}
	for p, a := range o.tree("/") {
		if a.Type == fsop.TypeRegular {
			byInode[handleIn(a)] = append(byInode[handleIn(a)], p)
			byDocument[o.document(handleIn(a))] = append(byDocument[o.document(handleIn(a))], p)
		}
	}
	for _, name := range o.snapshots {
		for p, a := range o.tree("/.snapshot/" + name) {
			if a.Type != fsop.TypeRegular {
				continue
			}
			doc, same := o.document(handleIn(a)), byInode[handleIn(o.past[name][p])]
			for _, u := range officeUsers {
				o.checkReader(u, "/.snapshot/"+name+p, a, same, byDocument[doc], doc)
			}
		}
	}
}

// checkReader judges one user of an old file. same are the live names of its inode, and today those of its document.
func (o *office) checkReader(u fsop.Cred, old string, a fsop.Attr, same, today []string, doc string) {
	readsAny := func(paths []string) bool {
		return slices.ContainsFunc(paths, func(p string) bool {
			h, ok := o.reach(u, p)
			return ok && o.do(u, &fsop.Read{Object: h}).Code() == fsop.OK
		})
	}
	h, reached := o.reach(u, old)
	if !reached {
		o.byOldLevel(func() { _, reached = o.reach(u, old) })
		if reached {
			o.fail("user %d no longer gets to %s", u.UID, old)
		}
		return
	}
	reads := o.do(u, &fsop.Read{Object: h}).Code() == fsop.OK
	var couldThen, closed bool
	o.byOldLevel(func() { couldThen = o.do(u, &fsop.Read{Object: h}).Code() == fsop.OK })
	switch {
	case same != nil:
		closed = !readsAny(same)
	case o.forked[doc]:
	case today != nil:
		closed = !readsAny(today)
	default:
		closed = slices.ContainsFunc(o.shut[doc], func(c fsop.Cred) bool { return c.UID == u.UID })
	}
	switch exempt := u.UID == a.UID; {
	case reads && !couldThen:
		o.fail("user %d reads %s, which was closed then", u.UID, old)
	case reads && closed && !exempt:
		o.fail("user %d reads %s, but not what has become of it: %s %s", u.UID, old, same, today)
	case !reads && couldThen && (exempt || (same != nil && !closed)):
		o.fail("user %d is locked out of %s, which is now %s", u.UID, old, same)
	case reads:
		o.counts["open in a snapshot"]++
	case couldThen && closed:
		o.counts["closed in a snapshot"]++
	case couldThen && !o.forked[doc] && today != nil:
		o.counts["closed, although the successor is open"]++
	}
}

// byOldLevel reads with only the permissions of the snapshots' time.
func (o *office) byOldLevel(read func()) {
	o.fs.state.FeatureLevel = fsop.LevelToday - 1
	read()
	o.fs.state.FeatureLevel = fsop.LevelNewest
}
