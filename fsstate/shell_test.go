package fsstate

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"bfsd/fsstate/fsop"
)

// carol is in alice's group.
var carol = fsop.Cred{UID: 1002, GID: alice.GID}

// at returns the handle of a path, or the zero one if root finds nothing there.
func (w *world) at(p string) fsop.Handle {
	h, _ := w.reach(superuser, p)
	return h
}

// reach walks a path as a kernel does, which asks for the right to search each directory.
func (w *world) reach(c fsop.Cred, p string) (_ fsop.Handle, ok bool) {
	h := w.root()
	for name := range strings.FieldsFuncSeq(p, func(r rune) bool { return r == '/' }) {
		r := w.do(c, &fsop.Lookup{Dir: h, Name: name}).(*fsop.LookupResult)
		if r.Status != fsop.OK || w.do(c, &fsop.Access{Object: h, Mask: fsop.AccessLookup}).(*fsop.AccessResult).Granted == 0 {
			return fsop.Handle{}, false
		}
		h = r.Object
	}
	return h, true
}

// mayRead reports whether a user can read a file or list a directory. It fails if Access disagrees.
func (w *world) mayRead(c fsop.Cred, p string) bool {
	w.Helper()
	h, ok := w.reach(c, p)
	if !ok {
		return false
	}
	var read fsop.Args = &fsop.Read{Object: h, Count: 1}
	attr := w.attr(h)
	if attr.Type == fsop.TypeDirectory {
		read = &fsop.ReadDir{Dir: h}
	}
	reads := w.do(c, read).Code() == fsop.OK
	granted := w.do(c, &fsop.Access{Object: h, Mask: fsop.AccessRead}).(*fsop.AccessResult).Granted != 0
	if reads != granted && attr.UID != c.UID {
		w.Errorf("user %d, %s: reading works: %t, but Access grants it: %t", c.UID, p, reads, granted)
	}
	return reads
}

// sh runs commands that semicolons separate, as root. New files belong to alice.
func (w *world) sh(script string) {
	w.Helper()
	for line := range strings.SplitSeq(script, ";") {
		if words := strings.Fields(line); len(words) > 0 {
			w.runWords(words[0], words[1:])
		}
	}
}

func (w *world) runWords(command string, args []string) {
	w.Helper()
	number := func(base int) *uint32 {
		n, err := strconv.ParseUint(args[0], base, 32)
		if err != nil {
			w.Fatal(err)
		}
		return new(uint32(n))
	}
	run := func(a fsop.Args) { w.Helper(); must[fsop.Result](w, superuser, a) }
	last := args[len(args)-1]
	dir, name := w.at(path.Dir(last)), path.Base(last)
	owned := func(mode uint32) fsop.SetAttrs { return fsop.SetAttrs{Mode: &mode, UID: &alice.UID, GID: &alice.GID} }
	switch command {
	case "mkdir":
		run(&fsop.Mkdir{Dir: dir, Name: name, Set: owned(0o755)})
	case "write":
		run(&fsop.Create{Dir: dir, Name: name, Set: owned(0o644)})
		run(&fsop.Write{Object: w.at(last), Data: []byte(fmt.Sprint(last, w.now))})
	case "save": // as most editors do
		w.sh(fmt.Sprintf("write %s.new; chmod %o %[1]s.new; mv %[1]s.new %[1]s", last, w.attr(w.at(last)).Mode))
	case "vim":
		w.sh(fmt.Sprintf("mv %s %[1]s~; write %[1]s; chmod %o %[1]s; rm %[1]s~", last, w.attr(w.at(last)).Mode))
	case "chmod":
		run(&fsop.SetAttr{Object: w.at(last), Set: fsop.SetAttrs{Mode: number(8)}})
	case "chown":
		run(&fsop.SetAttr{Object: w.at(last), Set: fsop.SetAttrs{UID: number(10)}})
	case "deny": // by an access list
		run(&fsop.SetAttr{Object: w.at(last), Set: fsop.SetAttrs{ACL: aclOf(0o755, macl{whoUser(*number(10)): 0, whoGroup: 5})}})
	case "mv":
		run(&fsop.Rename{FromDir: w.at(path.Dir(args[0])), FromName: path.Base(args[0]), ToDir: dir, ToName: name})
	case "ln":
		run(&fsop.Link{Object: w.at(args[0]), Dir: dir, Name: name})
	case "rm":
		run(&fsop.Remove{Dir: dir, Name: name})
	case "rmdir":
		run(&fsop.Rmdir{Dir: dir, Name: name})
	case "snapshot":
		w.takeSnapshot(last)
	case "expire":
		w.deleteSnapshots(args...)
	case "restore": // from the snapshot s
		cmd := fsop.RestoreCommand{Snapshot: "s", Path: args[0], Undo: "undo"}
		if last != cmd.Path {
			cmd.To = last
		}
		w.command(fsop.SnapshotCommand{Restore: &cmd})
		w.keepUp()
	case "raise":
		w.fs.Raise(fsop.FeatureLevel(*number(10)))
	default:
		w.Fatalf("no command %s", command)
	}
}

// tree returns the attributes of all that is below a path, by their relative paths.
func (w *world) tree(top string) map[string]fsop.Attr {
	all := map[string]fsop.Attr{}
	var visit func(at string, dir fsop.Handle)
	visit = func(at string, dir fsop.Handle) {
		for r := (&fsop.ReadDirResult{Entries: []fsop.DirEntry{{Cookie: 2}}}); !r.EOF; {
			r = w.fs.Apply(&fsop.Op{Args: &fsop.ReadDir{Dir: dir, Cookie: r.Entries[len(r.Entries)-1].Cookie, Plus: true}}, w.now).(*fsop.ReadDirResult)
			for _, e := range r.Entries {
				all[at+"/"+e.Name] = *e.Attr
				if e.Attr.Type == fsop.TypeDirectory {
					visit(at+"/"+e.Name, fsop.Handle{Ino: e.Attr.Ino, Gen: e.Attr.Gen})
				}
			}
		}
	}
	visit("", w.at(top))
	return all
}

// restoreNotes returns the notes of the last restore, which was of a snapshot, as sorted lines.
func (w *world) restoreNotes(snapshot string) (lines []string) {
	words := map[fsop.RestoreException]string{fsop.RestoreKept: "kept", fsop.RestoreMissing: "missing", fsop.RestoreClosed: "closed"}
	for _, n := range must[*fsop.ListRestoreNotesResult](w, superuser, &fsop.ListRestoreNotes{}).Notes {
		top := "/"
		if n.Why == fsop.RestoreMissing {
			top = "/.snapshot/" + snapshot
		}
		for p, a := range w.tree(top) {
			if w.fs.state.LiveNumber(a.Ino) == n.File.Ino {
				lines = append(lines, words[n.Why]+" "+p)
			}
		}
	}
	slices.Sort(lines)
	return lines
}
