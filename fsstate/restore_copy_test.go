package fsstate

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
)

// The snapshot comes between a story's two parts. The copy of /d/e is /open/old, unless the story names another.
func TestACopyIsNoMoreOpenThanItsSource(t *testing.T) {
	for _, c := range []struct{ before, after, to, closed string }{
		{},
		{before: "chmod 700 /d", closed: "/open/old"},
		{before: "chmod 700 /d", after: "chmod 755 /d", closed: "/open/old"},
		{before: "chmod 750 /d", closed: "/open/old"},
		{before: "deny 1001 /d", closed: "/open/old"},
		{before: "chmod 700 /d", to: "/d/old"},
		{before: "chmod 750 /d", to: "/d/old"},
		{before: "chmod 700 /d", to: "/private/old"},
		{before: "chmod 750 /d/e; chmod 640 /d/e/f"},
		{before: "chmod 750 /d; chown 0 /d; chown 1002 /d/e/f", closed: "/open/old /open/old/f"},
		{before: "chmod 700 /d; chown 1002 /d/e/f", closed: "/open/old"},
		{after: "chmod 700 /d", closed: "/open/old"},
		{after: "chmod 700 /d/e", closed: "/open/old"},
		{after: "chmod 640 /d/e/f", closed: "/open/old/f"},
		{after: "chmod 755 /d/e/f"},
		{before: "chmod 750 /d", after: "chmod 600 /d/e/f", closed: "/open/old /open/old/f"},
		{before: "chmod 750 /d", after: "mv /d/e/f /private/f", closed: "/open/old /open/old/f"},
		{after: "deny 1001 /d/e/f", closed: "/open/old/f"},
		{after: "mv /d/e/f /private/f", closed: "/open/old/f"},
		{after: "save /d/e/f"},
		{after: "save /d/e/f; chmod 600 /d/e/f", closed: "/open/old/f"},
		{after: "rm /d/e/f; rmdir /d/e"},
		{after: "chmod 600 /d/e/f; rm /d/e/f; rmdir /d/e", closed: "/open/old/f"},
		{after: "rm /d/e/f; rmdir /d/e; mkdir /d/e; write /d/e/f; chmod 600 /d/e/f", closed: "/open/old/f"},
		{before: "chmod 711 /d/e/f", after: "chmod 700 /d/e/f", closed: "/open/old/f"},
		{before: "mkdir /d/e/a; chmod 700 /d/e/a; ln /d/e/f /d/e/a/f", after: "rm /d/e/f", closed: "/open/old/a/f /open/old/f"},
	} {
		t.Run(c.before+"|"+c.after+"|"+c.to, func(t *testing.T) {
			w := newSnapshotWorld(t, Config{})
			w.sh(teamFiles + ";" + c.before + "; snapshot s;" + c.after)
			to := cmp.Or(c.to, "/open/old")
			w.command(fsop.SnapshotCommand{Restore: &fsop.RestoreCommand{Snapshot: "s", Path: "/d/e", To: to, Undo: "undo"}})
			w.keepUp()
			if got := strings.ReplaceAll(strings.Join(w.restoreNotes("s"), " "), "closed ", ""); got != c.closed || w.restoreProgress().Skipped > 0 {
				t.Errorf("the restore has closed %q, want %q: %+v", got, c.closed, w.restoreProgress())
			}
			for _, below := range []string{"", "/f"} {
				old, copied := w.attr(w.at("/.snapshot/s/d/e"+below)), w.attr(w.at(to+below))
				if slices.Contains(strings.Fields(c.closed), to+below) {
					old.Mode &^= 0o077
				}
				if copied.Mode != old.Mode || copied.UID != old.UID || copied.Mtime != old.Mtime {
					t.Errorf("%s has %+v, want %+v", to+below, copied, old)
				}
				for _, u := range []fsop.Cred{alice, bob, carol} {
					if u.UID != old.UID && w.mayRead(u, to+below) && !w.mayRead(u, "/.snapshot/s/d/e"+below) {
						t.Errorf("user %d reads %s, but not its source", u.UID, to+below)
					}
				}
			}
		})
	}
}

func TestACopyOfOneFileIsNoMoreOpenThanItsSource(t *testing.T) {
	w := newSnapshotWorld(t, Config{})
	w.sh(teamFiles + "; ln /d/e/f /private/f; chmod 700 /d; snapshot s; chmod 755 /d")
	w.command(fsop.SnapshotCommand{Restore: &fsop.RestoreCommand{Snapshot: "s", Path: "/d/e/f", To: "/open/f", Undo: "undo"}})
	w.keepUp()
	if w.mayRead(bob, "/open/f") || !w.mayRead(alice, "/open/f") {
		t.Errorf("the copy has %+v", w.attr(w.at("/open/f")))
	}
}

// The walk meets the names in the order of their hashes, so some of these have the private name first.
func TestACopyOfAHardLinkedFileIsClosedByEachName(t *testing.T) {
	for _, name := range []string{"a", "b", "c", "g", "h", "i"} {
		w := newSnapshotWorld(t, Config{})
		w.sh(teamFiles + strings.ReplaceAll("; mkdir /d/X; chmod 700 /d/X; ln /d/e/f /d/X/f; snapshot s; rm /d/e/f; restore /d /open/old", "X", name))
		if w.mayRead(bob, "/open/old/e/f") {
			t.Errorf("the file's only name is in the private directory %s, and its copy is open", name)
		}
	}
}
