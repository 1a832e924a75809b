package fsstate

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/test/tier"
)

func TestARestoreKeepsAndNamesWhatUsersChangeMeanwhile(t *testing.T) {
	for _, c := range []struct{ damage, meanwhile, notes string }{
		{"write /d/e/f", "write /d/e/f", "kept /d/e/f"},
		{"write /d/e/f", "save /d/e/f", "kept /d/e/f"},
		{"write /d/e/f", "chmod 600 /d/e/f", "kept /d/e/f"},
		{"save /d/e/f", "write /d/e/f", "kept /d/e/f"},
		{"write /d/new", "write /d/new", "kept /d/new"},
		{"mv /d/e/f /d/e/f.locked", "write /d/e/f.locked", "kept /d/e/f.locked"},
		{"mkdir /d/x; write /d/x/new", "write /d/x/new", "kept /d/x/new"},
		{"write /open/mine", "mv /open/mine /d/mine", "kept /d/mine"},
		{"write /open/mine", "ln /open/mine /d/mine", "kept /d/mine, kept /open/mine"},
		{"write /open/mine", "mv /open /d/open", "kept /d/open"},
		{"write /d/e/f", "mv /d/e/f /open/f", "kept /open/f"},
		{"rm /d/e/f; rmdir /d/e", "mkdir /d/e; chmod 700 /d/e; write /d/e/secret", "kept /d/e"},
		{"write /d/e/x; rm /d/e/x", "chmod 700 /d/e", "kept /d/e"},
		{"write /d/e/x; rm /d/e/x", "write /d/e/new; write /open/new", ""},
	} {
		for _, level := range []fsop.FeatureLevel{fsop.LevelToday - 1, fsop.LevelNewest} { // the first rises after the restore has begun
			t.Run(fmt.Sprint(c.damage, "|", c.meanwhile, "|", level), func(t *testing.T) {
				w := newSnapshotWorld(t, Config{FeatureLevel: level})
				w.sh(teamFiles + "; snapshot s;" + c.damage)
				w.command(fsop.SnapshotCommand{Restore: &fsop.RestoreCommand{Snapshot: "s", Path: "/d", Undo: "undo"}})
				w.fs.Raise(fsop.LevelNewest)
				w.sh(c.meanwhile)
				before := w.tree("/")
				w.keepUp()
				after := w.tree("/")
				for p, a := range before {
					a.Mtime, a.Ctime, a.Size, a.Used, a.Nlink = after[p].Mtime, after[p].Ctime, after[p].Size, after[p].Used, after[p].Nlink
					if a != after[p] || (a.Type == fsop.TypeRegular && before[p] != after[p]) {
						t.Errorf("%s was %+v, and is %+v", p, before[p], after[p])
					}
				}
				if got := strings.Join(w.restoreNotes("s"), ", "); got != c.notes || (w.restoreProgress().Skipped == 1) != (got != "") {
					t.Errorf("the notes are %q, want %q; %+v", got, c.notes, w.restoreProgress())
				}
				if again := w.restore("s", "/d", "again").Progress; again.Skipped > 0 || w.restoreNotes("s") != nil || len(w.tree("/d")) != 2 {
					t.Errorf("a second restore ends with %+v, and leaves %v", again, w.tree("/d"))
				}
			})
		}
	}
}

func TestAFileThatIsChangedAndRemovedDuringARestoreReturnsWhole(t *testing.T) {
	w := newSnapshotWorld(t, Config{})
	w.sh(teamFiles + "; snapshot s")
	w.command(fsop.SnapshotCommand{Restore: &fsop.RestoreCommand{Snapshot: "s", Path: "/d", Undo: "undo"}})
	w.sh("write /d/e/f; rm /d/e/f")
	w.keepUp()
	if got, want := w.read(w.at("/d/e/f"), 0, 99), w.read(w.at("/.snapshot/s/d/e/f"), 0, 99); got != want {
		t.Errorf("the file has %q, want %q", got, want)
	}
}

func TestARestoreNamesACopyWhoseDirectoryHasGone(t *testing.T) {
	w := newSnapshotWorld(t, Config{})
	w.sh(teamFiles + "; snapshot s")
	w.command(fsop.SnapshotCommand{Restore: &fsop.RestoreCommand{Snapshot: "s", Path: "/d", To: "/open/copy", Undo: "undo"}})
	w.sh("rmdir /open")
	w.keepUp()
	if got := w.restoreNotes("s"); !slices.Equal(got, []string{"missing /d"}) {
		t.Errorf("the notes are %q", got)
	}
}

// Neither write could be kept, so neither may be confirmed.
func TestARestoreRefusesTheWritesThatItWouldLose(t *testing.T) {
	w := newSnapshotWorld(t, Config{})
	large := w.create(alice, w.root(), "large", 0o644)
	w.fillPages(large, 3*inodes.StepLong, "a")
	w.takeSnapshot("s")
	w.fillPages(large, 3*inodes.StepLong, "x")
	log := w.create(alice, w.root(), "log", 0o644)
	w.write(alice, log, 0, "line")
	refused := 0
	w.restoreInSteps("/", func(int) {
		if w.attr(large).Mode == 0 {
			w.refuses(superuser, fsop.EACCES, &fsop.Write{Object: large, Data: []byte("root")})
			w.sh(fmt.Sprintf("ln /large /link%d", refused)) // it must not stop the restore half way
			refused++
		}
	})
	if refused == 0 || w.attr(large).Mode != 0o644 || w.read(large, 3*fsop.IOMax-1, 1) != "a" {
		t.Errorf("after %d refusals the file has %+v", refused, w.attr(large))
	}
	w.refuses(superuser, fsop.EACCES, &fsop.Write{Object: log.Removed(), Offset: 4, Data: []byte("more")})
	if got := w.read(log.Removed(), 0, 9); got != "line" {
		t.Errorf("a program that has the removed file open reads %q", got)
	}
}

// Ransomware has renamed all files. While the operator restores them, a user moves or removes one of
// the folders. Whenever that happens, its files return, or the restore names the folder.
func TestAFolderThatMovesDuringARestoreGetsItsFilesBack(t *testing.T) {
	tier.Slow(t)
	const folders, inFolder = 8, 30
	w := newSnapshotWorld(t, Config{})
	all := w.makeTree("top", folders*inFolder, inFolder)
	top, archive := w.at("/top"), w.mkdir(alice, w.root(), "archive", 0o755)
	w.takeSnapshot("s")
	for _, f := range all {
		w.move(f.dir, f.name, f.dir, f.name+".locked")
	}
	attacked := w.fs.Snapshot()
	steps := w.restoreInSteps("/top", func(int) {})
	for folder := range folders {
		name := fmt.Sprint(folder)
		for _, change := range []fsop.Args{&fsop.Rename{FromDir: top, FromName: name, ToDir: archive, ToName: name}, &fsop.Rmdir{Dir: top, Name: name}} {
			for moment := range steps {
				w.fs.Rollback(attacked)
				w.restoreInSteps("/top", func(step int) {
					if step == moment {
						w.do(alice, change)
					}
				})
				isWhole := func(at string) bool {
					return w.at(at) != fsop.Handle{} && len(slices.DeleteFunc(w.names(alice, w.at(at)), func(n string) bool { return strings.Contains(n, ".") })) == inFolder
				}
				if !isWhole("/top/"+name) && !isWhole("/archive/"+name) && !slices.Contains(w.restoreNotes("s"), "missing /top/"+name) {
					t.Fatalf("%T of folder %d before step %d of %d: files are missing after %+v", change, folder, moment, steps, w.restoreProgress())
				}
			}
		}
	}
}
