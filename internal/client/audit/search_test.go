package audit

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/tier"
)

func TestAPathFindsItsFileAfterItsDirectoryHasGone(t *testing.T) {
	s := newSite(t, true)
	s.do("mkdir /home; mkdir /home/ann; make /home/ann/budget; make /home/ann/other; make /home/budget; write /home/ann/budget")
	s.via, s.uid = laptop, 1002
	s.do("mv /home/ann /home/old; rm /home/old/budget; rm /home/old/other; rmdir /home/old; mkdir /home/ann")
	s.shows("/home/ann/budget", "desk 0 made /home/ann/budget", "desk 0 wrote /home/ann/budget",
		"laptop 1002 renamed /home/ann /home/old", "laptop 1002 removed /home/old/budget")
}

func TestATreeShowsWhatEntersAndLeavesIt(t *testing.T) {
	s := newSite(t, false)
	s.do("mkdir /a; mkdir /a/sub; mkdir /ab; make /a/sub/f; make /ab/g; make /a/h; ln /a/h /a/sub/h")
	s.must(s.setting(true, 0, 30))
	s.do("write /a/sub/f; write /ab/g; write /a/h; mv /ab/g /a/g; mv /a/sub /ab/sub; chgrp /ab/sub/f")
	s.shows("/a", "desk 0 wrote /a/sub/f", "desk 0 wrote /a/h", "desk 0 renamed /ab/g /a/g", "desk 0 renamed /a/sub /ab/sub")
}

func TestNamesAreFoundInLargeDirectories(t *testing.T) {
	tier.Slow(t)
	const files = 5000
	s := newSite(t, false)
	var handles []fsop.Handle
	for i := range files {
		handles = append(handles, s.must(&fsop.Create{Dir: s.at("/"), Name: fmt.Sprint(i)}).(*fsop.CreateResult).Object)
	}
	s.must(s.setting(true, 0, 30))
	var want []string
	for i, h := range handles {
		s.must(&fsop.Write{Object: h, Data: []byte{1}})
		want = append(want, fmt.Sprint("desk 0 wrote /", i))
	}
	s.shows("/", want...)
}

func TestARestoreIsRecordedAndTakesNothingBack(t *testing.T) {
	s := newSite(t, true)
	s.do("mkdir /a; make /a/f")
	s.must(s.snapshot("good"))
	s.do("mv /a /b; write /b/f; chgrp /")
	s.must(s.restore("good"))
	s.upkeep()
	s.shows("", "desk 0 made /a", "desk 0 made /a/f", "boss: snapshot create good", "desk 0 renamed /a /b", "desk 0 wrote /b/f", "desk 0 permissions /",
		"boss: snapshot restore good /", "0 removed /b/f", "0 removed /b", "0 permissions /", "0 made /a", "0 made /a/f")
}

func TestEveryKindIsRecordedOrExempt(t *testing.T) {
	s := newSite(t, true)
	s.do("make /f")
	dir, f, secret := s.at("/"), s.at("/f"), []byte("secret")
	cmd := func(o any) []byte { return fsop.AppendValue(nil, o) }
	members := s.fs.Settings().Members
	covered := []fsop.Kind{
		fsop.KindLock, fsop.KindLockCancel, fsop.KindUnlock, fsop.KindShare, fsop.KindUnshare, fsop.KindLockRelease, fsop.KindLockAnswer,
		fsop.KindLockRenew, fsop.KindLockForget, fsop.KindKeepRemoved, fsop.KindVoteRoom, fsop.KindUpkeep,
		fsop.KindUncover, fsop.KindPauseCovers,
		fsop.KindRequire, fsop.KindSubmitProposal, // recorded: see approvals_test.go in package fsstate
		fsop.KindChangeLedger, // recorded: see TestTheBadNight in package e2e
	}
	s.via = 0 // commands count for their signer, whoever passes them on
	for _, c := range []struct {
		args fsop.Args
		want string
	}{
		{s.args("write /f"), "wrote /f"},
		{s.args("touch /f"), "attributes /f"},
		{s.args("chgrp /"), "permissions /"},
		{&fsop.SetAttr{Object: f, Set: fsop.SetAttrs{Size: new(uint64(3))}}, "wrote /f"},
		{&fsop.Create{Dir: dir, Name: "f", Set: fsop.SetAttrs{Size: new(uint64(2))}}, "wrote /f"},
		{&fsop.Create{Dir: dir, Name: "f"}, ""},
		{&fsop.SetXattr{Object: f, Name: "tag", Value: secret}, "attributes /f"},
		{&fsop.RemoveXattr{Object: f, Name: "tag"}, "attributes /f"},
		{&fsop.Allocate{Object: f, Length: 9}, "wrote /f"},
		{&fsop.Deallocate{Object: f, Length: 1}, "wrote /f"},
		{&fsop.CopyRange{From: f, To: f, ToOffset: 99}, "wrote /f"},
		{&fsop.Lock{Object: f}, ""},
		{&fsop.Symlink{Dir: dir, Name: "s", Target: "secret"}, "made /s"},
		{&fsop.Mknod{Dir: dir, Name: "p", Type: fsop.TypeFIFO}, "made /p"},
		{s.args("mkdir /d"), "made /d"},
		{s.args("rmdir /d"), "removed /d"},
		{s.args("ln /f /g"), "linked /g"},
		{s.args("mv /g /h"), "renamed /g"},
		{s.args("rm /h"), "removed /h"},
		{s.snapshot("s"), "boss snapshot create s"},
		{s.setting(true, 1<<20, 7), "boss log-policy --on --size 1048576 --days 7"},
		{&fsop.CommandSnapshots{Command: cmd(&fsop.SnapshotCommand{Replaces: 1, Keep: "s"}), Signature: signature}, "boss snapshot keep s"},
		{&fsop.SetQuota{Command: cmd(&fsop.QuotaCommand{Users: []fsop.UserQuota{{UID: 5, MaxFiles: 1}}}), Signature: signature}, "boss quota set --user 5 --max-bytes default --max-files 1"},
		{&fsop.SetDirQuota{Command: cmd(&fsop.DirQuotaCommand{Replaces: 1, Dirs: []fsop.DirQuota{{Path: "/", MaxFiles: 9}}}), Signature: signature}, "boss quota set --dir / --max-bytes default --max-files 9"},
		{&fsop.SetDirQuota{Command: cmd(&fsop.DirQuotaCommand{Replaces: 2, Dirs: []fsop.DirQuota{{Path: "/", MaxFiles: 9, EachFiles: 7}}}), Signature: signature}, "boss quota set --each / --max-bytes none --max-files 7"},
		{&fsop.SetDirQuota{Command: cmd(&fsop.DirQuotaCommand{Replaces: 3, Dirs: []fsop.DirQuota{{Path: "/", MaxFiles: 9}}}), Signature: signature}, "boss quota set --each / --max-bytes none --max-files none"},
		{&fsop.SetHeld{Command: cmd(&fsop.HeldCommand{Replaces: 4}), Signature: signature}, "boss quota snapshots --off"},
		{&fsop.RenewHandles{Command: cmd(&fsop.RenewalCommand{Key: make([]byte, len(fsop.Seed{}))}), Signature: signature}, "boss handles renew"},
		{&fsop.SetKey{Command: cmd(&fsop.KeyCommand{Member: desk, Number: 1, Key: secret}), Signature: signature}, "boss key replace desk"},
		{&fsop.SetSettings{Command: cmd(&fsop.SettingsCommand{Replaces: 1, Remove: []fsop.FrontEnd{desk}}), Signature: signature}, "boss gateway remove desk"},
		{&fsop.VoteSettings{Configuration: fsop.Configuration{MaxInodes: 1 << 40, Members: members[2:]}}, " the replicas have taken over an edited cluster.toml"},
		{&fsop.SetPolicy{Command: cmd(&fsop.PolicyCommand{Exports: []fsop.Export{{Path: "/"}}}), Signature: signature}, "boss export-policy set: version 1"},
	} {
		s.now += fsop.Hour
		s.must(c.args)
		got := ""
		for _, e := range s.search(s.ask, Query{Since: s.now}) {
			if e.Change == fsop.Commanded {
				got += e.Name + " " + e.ToName
			} else {
				got += fmt.Sprint(e.Change, " ", e.Path)
			}
			if strings.Contains(fmt.Sprint(e), "secret") {
				t.Errorf("%+v has contents", e)
			}
		}
		if got != c.want {
			t.Errorf("%v is recorded as %q, want %q", c.args.Kind(), got, c.want)
		}
		covered = append(covered, c.args.Kind())
	}
	for k := fsop.KindNone + 1; k < fsop.KindEnd; k++ {
		if !k.ReadOnly() && !slices.Contains(covered, k) {
			t.Errorf("%v is neither recorded nor exempt", k)
		}
	}
	if first := s.search(s.ask, Query{})[0].Source; first.Name != "desk" || !first.Removed {
		t.Errorf("the removed gateway is %+v", first)
	}
}

func TestTheUserIsTheOneBeforeSquashing(t *testing.T) {
	s := newSite(t, true)
	command := fsop.PolicyCommand{Exports: []fsop.Export{{Path: "/", Squash: fsop.SquashAll, AnonUID: 65534, Machines: fsop.Everybody()}}}
	s.must(&fsop.SetPolicy{Command: fsop.AppendValue(nil, &command), Signature: signature})
	s.uid = 1001
	s.do("make /f")
	s.shows("/", "desk 1001 made /f")
}

func TestAGatewayCannotReadTheAuditLog(t *testing.T) {
	s := newSite(t, true)
	early := &site{T: t, fs: newFS(true)} // nobody knows the operators yet
	for _, a := range []fsop.Args{&fsop.GetAuditLog{}, &fsop.ReadAuditLog{}, &fsop.ListMany{}, &fsop.ListLocks{}} {
		for via, want := range map[fsop.FrontEnd]fsop.Status{desk: fsop.EPERM, 999: fsop.EACCES, backup: fsop.OK, operator: fsop.OK} {
			if got := s.send(via, 0, a).Code(); got != want || early.send(via, 0, a).Code() != fsop.EAGAIN {
				t.Errorf("%v of client %d: status %d, want %d, and none before the settings", a.Kind(), via, got, want)
			}
		}
	}
}

func TestABackupKeyComparesSnapshotsButAGatewayDoesNot(t *testing.T) {
	for level, ofBackup := range map[fsop.FeatureLevel]fsop.Status{fsop.LevelEvidence - 1: fsop.EPERM, fsop.LevelEvidence: fsop.OK} {
		s := newSiteOf(t, fsstate.New(fsstate.Config{FeatureLevel: level, Replicas: 1, Keys: judge{}}))
		s.must(s.snapshot("s"))
		for _, a := range []fsop.Args{&fsop.DiffSnapshots{From: "s"}, &fsop.ListNames{Ino: root}, &fsop.DiffPath{From: "s"}} {
			for via, want := range map[fsop.FrontEnd]fsop.Status{desk: fsop.EPERM, backup: ofBackup, operator: fsop.OK} {
				if got := s.send(via, 0, a).Code(); got != want && fsop.InForce(level, &fsop.Op{Args: a}) {
					t.Errorf("level %d: %v of client %d: status %d, want %d", level, a.Kind(), via, got, want)
				}
			}
		}
	}
}

func TestAHardLinkHidesNoWriteAndNoLock(t *testing.T) {
	s := newSite(t, false)
	s.do("mkdir /copy; mkdir /home; make /home/f; ln /home/f /copy/f")
	s.must(s.setting(true, 0, 30))
	s.do("write /home/f")
	s.must(s.lock("/home/f", "nfs4/a", 0))
	for _, path := range []string{"/home", "/home/f"} {
		s.shows(path, "desk 0 wrote /home/f")
		if got := s.locks(path); !slices.Equal(got, []string{"/home/f 0 0 100 false"}) {
			t.Errorf("%s has the locks %q", path, got)
		}
	}
}

func TestSinceFollowsEarlierRenames(t *testing.T) {
	s := newSite(t, true)
	s.do("mkdir /ann; make /ann/budget; mv /ann /old")
	s.now += fsop.Day
	s.do("rm /old/budget")
	if got := s.search(s.ask, Query{Path: "/ann/budget", Since: s.now}); len(got) != 1 || got[0].Change != fsop.Removed {
		t.Errorf("the log is %+v", got)
	}
}

func TestADeepTreeHasShortPathsAndStaysOutOfOtherLogs(t *testing.T) {
	tier.Slow(t)
	s := newSite(t, true)
	s.do("mkdir /home")
	dir := s.at("/")
	for range 2 * depthMax {
		dir = s.must(&fsop.Mkdir{Dir: dir, Name: "deeper"}).(*fsop.CreateResult).Object
	}
	s.shows("/home", "desk 0 made /home")
	all := s.search(s.ask, Query{Path: "/deeper"})
	if last := all[len(all)-1].Path; len(all) != 2*depthMax || len(last) > 2*fsop.PathMax {
		t.Errorf("the last of %d paths has %d bytes", len(all), len(last))
	}
}
