package fsstate

import (
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/test/tier"
)

const teamFiles = "mkdir /d; mkdir /d/e; write /d/e/f; mkdir /open; mkdir /private; chmod 700 /private"

// Each story begins after the snapshot s. bob is a stranger, and carol is in the owner's group.
func TestASnapshotNeedsTodaysPermissionToo(t *testing.T) {
	for story, readers := range map[string]string{
		"": "both",
		"save /d/e/f; raise 11; vim /d/e/f; vim /d/e/f": "both",
		"save /d/e/f; raise 11; mv /d/e/f /private/f":   "",

		"write /d/e/g; write /d/e/h; snapshot t; rm /d/e/g; rm /d/e/h; save /d/e/f; raise 11; chmod 600 /d/e/f": "",

		"chmod 600 /d/e/f":                    "",
		"chmod 640 /d/e/f":                    "carol",
		"deny 1001 /d/e/f":                    "carol",
		"chmod 600 /d/e/f; chmod 644 /d/e/f":  "both",
		"chmod 700 /d":                        "",
		"chmod 750 /d/e":                      "carol",
		"chown 0 /d; chmod 0 /d":              "", // ransomware
		"chown 7 /d/e/f; chmod 0 /d/e/f":      "",
		"mv /d/e/f /open/f":                   "both",
		"mv /d/e/f /private/f":                "",
		"mv /d/e /private/e":                  "",
		"mv /d/e/f /open/f; chmod 700 /d":     "both",
		"ln /d/e/f /private/f":                "both",
		"ln /d/e/f /private/f; rm /d/e/f":     "",
		"ln /d/e/f /private/f; chmod 700 /d":  "",
		"mv /d/e/f /private/f; write /d/e/f":  "",
		"mv /d/e/f /private/f; rm /private/f": "",

		"rm /d/e/f":                                                            "both",
		"rm /d/e/f; rmdir /d/e; rmdir /d":                                      "both",
		"rm /d/e/f; chmod 700 /d":                                              "",
		"rm /d/e/f; mv /d/e /private/e":                                        "",
		"rm /d/e/f; mkdir /d/e/f; chmod 700 /d/e/f":                            "both",
		"chmod 600 /d/e/f; rm /d/e/f":                                          "",
		"deny 1001 /d/e/f; rm /d/e/f":                                          "carol",
		"chmod 600 /d/e/f; rm /d/e/f; write /d/e/f":                            "",
		"chmod 700 /d/e; rm /d/e/f; rmdir /d/e":                                "",
		"mkdir /x; chmod 700 /x; mv /d/e/f /x/f; rm /x/f; rmdir /x":            "",
		"rm /d/e/f; rmdir /d/e; mkdir /d/e; write /d/e/f":                      "both",
		"rm /d/e/f; rmdir /d/e; mkdir /d/e; write /d/e/f; chmod 600 /d/e/f":    "",
		"rm /d/e/f; rmdir /d/e; mkdir /d/e; chmod 700 /d/e":                    "",
		"chmod 600 /d/e/f; snapshot t; rm /d/e/f; snapshot u; expire t u":      "",
		"mv /d/e/f /d/e/g; mv /d/e/g /d/e/h; rm /d/e/h":                        "both",
		"mv /d/e /d/x; mv /d/x /d/y; rm /d/y/f; rmdir /d/y":                    "both",
		"mv /d/e/f /d/e/g; snapshot t; mv /d/e/g /d/e/h; rm /d/e/h; expire t":  "both",
		"rm /d/e/f; restore /d/e /private/old; rm /private/old/f":              "both",
		"rm /d/e/f; restore /d/e /private/old; expire undo; rm /private/old/f": "both",
		"chmod 600 /d/e/f; rm /d/e/f; restore /d/e /open/old; chmod 644 /open/old/f; snapshot t; rm /open/old/f; expire undo t": "",
		"mv /d/e/f /d/e/f.locked; chmod 600 /d/e/f.locked; restore /d /d; snapshot t; save /d/e/f":                              "both",
		"chmod 600 /d/e/f; rm /d/e/f; restore /d /d; expire undo; save /d/e/f":                                                  "both",
		"rm /d/e/f; chmod 700 /d/e; rmdir /d/e; restore /d /d; save /d/e/f":                                                     "both",
		"mv /d/e/f /d/g; vim /d/g":                             "both",
		"mv /d/e/f /d/g; vim /d/g; chmod 600 /d/g":             "",
		"mv /d/e/f /d/g; vim /d/g; mv /d/g /private/g":         "",
		"mv /d/e/f /d/e/.nfs1; rm /d/e/.nfs1":                  "both",
		"mv /d/e/f /d/g; save /d/g":                            "both",
		"mv /d/e/f /d/g; save /d/g; chmod 600 /d/g":            "",
		"mv /d/e/f /d/g; save /d/g; mv /d/g /private/g":        "",
		"mv /d/e/f /d/g; snapshot t; vim /d/g; chmod 600 /d/g": "",
	} {
		t.Run(story, func(t *testing.T) { wantReaders(t, Config{}, story, readers) })
	}
}

func TestAReplacedFileIsAsOpenAsItsSuccessor(t *testing.T) {
	for story, readers := range map[string]string{
		"SAVE":                                        "both",
		"SAVES; SAVE":                                 "both",
		"SAVES; rm /d/e/f":                            "both",
		"SAVES; rm /d/e/f; rmdir /d/e":                "both",
		"SAVES; mv /d/e/f /open/f":                    "both",
		"SAVE; chmod 600 /d/e/f":                      "",
		"SAVES; chmod 640 /d/e/f; SAVE":               "carol",
		"SAVE; chmod 700 /d":                          "",
		"SAVE; chmod 600 /d/e/f; rm /d/e/f":           "",
		"SAVE; mv /d/e/f /private/f":                  "",
		"SAVE; mv /d/e/f /private/f; save /private/f": "",
		"SAVE; mv /d/e/f /d/e/g; chmod 600 /d/e/g":    "",

		"SAVE; mv /d/e/f /d/e/g; save /d/e/g; chmod 600 /d/e/g":                                               "",
		"SAVE; mv /d/e/f /d/e/g; save /d/e/g; mv /d/e/g /private/g":                                           "",
		"SAVES; snapshot t; SAVES; snapshot u; rm /d/e/f; expire t":                                           "both",
		"SAVES; snapshot t; SAVES; snapshot u; rm /d/e/f; expire t u":                                         "both",
		"SAVE; snapshot t; mv /d/e/f /d/e/g; snapshot u; vim /d/e/g; expire t u":                              "both",
		"SAVE; snapshot t; mv /d/e/f /d/e/g; snapshot u; vim /d/e/g; expire t u; chmod 600 /d/e/g":            "",
		"SAVE; snapshot t; mv /d/e/f /d/e/g; save /d/e/g; expire t; chmod 600 /d/e/g":                         "",
		"SAVE; mv /d/e/f /d/e/.nfs1; rm /d/e/.nfs1":                                                           "both",
		"SAVE; mv /d/e/f /d/e/g; chmod 600 /d/e/g; write /d/e/f; SAVE":                                        "",
		"SAVE; mv /d/e/f /d/e/g; save /d/e/g; chmod 600 /d/e/g; write /d/e/f; SAVE":                           "",
		"SAVE; snapshot t; mv /d/e/f /private/f; write /d/e/f":                                                "",
		"SAVE; snapshot t; SAVE; snapshot u; SAVE; mv /d/e/f /private/f; write /d/e/f; snapshot v; rm /d/e/f": "",
		"SAVE; snapshot t; mv /d/e/f /d/e/g; chmod 600 /d/e/g; write /d/e/f":                                  "",
		"SAVE; snapshot t; chmod 600 /d/e/f; rm /d/e/f; write /d/e/f; SAVE":                                   "",
		"SAVE; ln /d/e/f /private/f; rm /d/e/f":                                                               "",
		"SAVE; ln /d/e/f /open/f; rm /d/e/f":                                                                  "both",
		"SAVE; mv /d/e/f /private/f; write /d/e/f; rm /d/e/f":                                                 "",
		"SAVE; snapshot t; SAVE; snapshot u; rm /d/e/f; expire u t":                                           "both",
		"SAVE; snapshot t; SAVE; snapshot u; expire t u; rm /d/e/f":                                           "both",
		"SAVE; snapshot t; SAVE; snapshot u; mv /d/e/f /private/f":                                            "",
		"SAVE; snapshot t; SAVE; snapshot u; mv /d/e/f /private/f; expire t u":                                "",
		"SAVE; snapshot t; SAVE; snapshot u; mv /d/e/f /private/f; expire u; expire t":                        "",
		"SAVE; snapshot t; SAVE; chmod 600 /d/e/f; rm /d/e/f; snapshot u; expire t":                           "",
		"SAVE; snapshot t; mv /d/e/f /open/f; snapshot u; expire t u; chmod 640 /open/f":                      "carol",
	} {
		for _, editor := range []string{"save /d/e/f", "vim /d/e/f"} {
			script := strings.NewReplacer("SAVES", editor+";"+editor, "SAVE", editor).Replace(story)
			t.Run(script, func(t *testing.T) { wantReaders(t, Config{}, script, readers) })
		}
	}
}

// No version says how these files went.
func TestFilesThatWentBeforeTheUpgradeNeedTodaysPermissionToo(t *testing.T) {
	for story, readers := range map[string]string{
		"rm /d/e/f; raise 11":                               "both",
		"save /d/e/f; raise 11":                             "both",
		"save /d/e/f; raise 11; chmod 600 /d/e/f":           "",
		"chmod 600 /d/e/f; snapshot t; rm /d/e/f; raise 11": "",

		"rm /d/e/f; rmdir /d/e; mkdir /d/e; write /d/e/f; chmod 640 /d/e/f; raise 11": "carol",

		"save /d/e/f; raise 11; vim /d/e/f; vim /d/e/f": "both",
		"save /d/e/f; raise 11; mv /d/e/f /private/f":   "",

		"write /d/e/g; write /d/e/h; snapshot t; rm /d/e/g; rm /d/e/h; save /d/e/f; raise 11; chmod 600 /d/e/f": "",

		"chmod 600 /d/e/f": "both", // replicas of the last release answer, too
	} {
		t.Run(story, func(t *testing.T) { wantReaders(t, Config{FeatureLevel: fsop.LevelToday - 1}, story, readers) })
	}
}

func wantReaders(t *testing.T, cfg Config, story, readers string) {
	const old = "/.snapshot/s/d/e/f"
	w := newSnapshotWorld(t, cfg)
	w.sh(teamFiles + "; snapshot s;" + story)
	w.sound()
	for who, want := range map[*fsop.Cred]bool{&superuser: true, &alice: true, &bob: readers == "both", &carol: readers != ""} {
		if got := w.mayRead(*who, old); got != want {
			t.Errorf("user %d reads the old file: %t, want %t", who.UID, got, want)
		}
	}
}

// A version has room for the list of its own time, and for short other ones.
func TestARemovedFileWithALongListIsOpenOnlyIfThatHasNotChanged(t *testing.T) {
	for _, before := range []*fsop.ACL{longestACL(0o644), aclOf(0o644, nil)} {
		w := newSnapshotWorld(t, Config{})
		w.sh(teamFiles)
		w.setACLs(w.at("/d/e/f"), before, nil)
		w.sh("snapshot s")
		w.setACLs(w.at("/d/e/f"), longestACL(0o644), nil)
		w.sh("rm /d/e/f")
		w.sound()
		if got := w.mayRead(bob, "/.snapshot/s/d/e/f"); got != (before.Len() == fsop.ACLMax) {
			t.Errorf("with a list of %d entries in the snapshot, bob reads: %t", before.Len(), got)
		}
	}
}

func TestNoOperationReadsWhatIsClosedToday(t *testing.T) {
	w := newSnapshotWorld(t, Config{})
	w.sh(teamFiles + "; chmod 755 /d/e/f")
	must[*fsop.CreateResult](w, alice, &fsop.Symlink{Dir: w.at("/d/e"), Name: "link", Target: "secret"})
	must[fsop.Result](w, alice, &fsop.SetXattr{Object: w.at("/d/e/f"), Name: "a", Value: []byte("secret")})
	w.sh("snapshot s")
	file, mine := w.at("/.snapshot/s/d/e/f"), w.create(bob, w.root(), "mine", 0o600)
	reads := []fsop.Args{
		&fsop.Read{Object: file, Count: 9}, &fsop.Seek{Object: file}, &fsop.GetXattr{Object: file, Name: "a"}, &fsop.CopyRange{From: file, To: mine},
		&fsop.ReadLink{Object: w.at("/.snapshot/s/d/e/link")}, &fsop.ReadDir{Dir: w.at("/.snapshot/s/d/e")},
	}
	for _, a := range reads {
		must[fsop.Result](w, bob, a)
	}
	w.sh("chmod 700 /d")
	for _, a := range reads {
		w.refuses(bob, fsop.EACCES, a)
	}
	if r := must[*fsop.AccessResult](w, bob, &fsop.Access{Object: file, Mask: fsop.AccessRead | fsop.AccessExecute | fsop.AccessXattrRead}); r.Granted != 0 {
		t.Errorf("Access grants %#x", r.Granted)
	}
}

func TestAnOldFileNeedsTheExportThatItHasMovedTo(t *testing.T) {
	for _, e := range []fsop.Export{{Machines: []string{"10.0.0.0/8"}}, {Squash: fsop.SquashAll, AnonUID: 9, AnonGID: 9}} {
		w := newSnapshotWorld(t, Config{})
		w.sh(teamFiles + "; snapshot s; mv /d/e/f /open/f")
		e.Path = "/open"
		w.setExports([]fsop.Export{{Path: "/"}, e})
		if w.mayRead(bob, "/.snapshot/s/d/e/f") {
			t.Errorf("the file is in %+v, and its old version is open", e)
		}
	}
}

// Each removed file knows its name, however many have gone from its directory.
func TestTodaysPermissionNeedsNoSearchOfALargeDirectory(t *testing.T) {
	tier.Slow(t)
	w := newSnapshotWorld(t, Config{})
	all := w.makeTree("top", inodes.ListKeysMax+100, inodes.ListKeysMax+100)
	w.takeSnapshot("s")
	for _, f := range all {
		w.saveAsEditor(f)
	}
	old := w.at("/.snapshot/s/top/0")
	for _, f := range all {
		must[fsop.Result](w, bob, &fsop.Read{Object: w.walkTo(bob, old, f.name), Count: 1})
	}
}
