package fsstate

import (
	"testing"

	"bfsd/fsstate/fsop"
)

func TestAMarkedAddressCountsAsTheOwnHostFromItsLevelOn(t *testing.T) {
	const own, other = "10.0.0.1", "10.0.0.2"
	for _, tc := range []struct {
		level   fsop.FeatureLevel
		machine string
		want    fsop.Status
	}{
		{fsop.LevelClosed, "127.0.0.1", fsop.OK},
		{fsop.LevelClosed, fsop.MarkOwnHost(own), fsop.OK},
		{fsop.LevelClosed, own, fsop.EACCES},
		{fsop.LevelClosed, other, fsop.EACCES},
		{fsop.LevelClosed - 1, fsop.MarkOwnHost(own), fsop.EACCES}, // as release 0.11 answers
	} {
		w := newWorld(t, Config{FeatureLevel: tc.level, Exports: []fsop.Export{{Path: "/", Machines: fsop.OwnHost()}}})
		if got := w.as(fsop.FirstGateway, tc.machine, superuser, &fsop.Resolve{Path: "/"}).Code(); got != tc.want {
			t.Errorf("level %d, from %s: status %d, want %d", tc.level, tc.machine, got, tc.want)
		}
	}
}

// A lock from before an upgrade belongs to the address without the mark.
func TestTheMarkIsNoPartOfAHostsName(t *testing.T) {
	w := newSnapshotWorld(t, Config{})
	f := w.create(superuser, w.root(), "f", 0o666)
	lock := &fsop.Lock{Object: f, Owner: fsop.LockOwner{Client: fsop.LockClient{Name: "desk"}, SVID: 1}, Range: fsop.LockRange{Length: 1}, Exclusive: true}
	for _, machine := range []string{"10.0.0.1", fsop.MarkOwnHost("10.0.0.1")} {
		if r := w.as(fsop.FirstGateway, machine, superuser, lock).(*fsop.LockResult); r.Status != fsop.OK {
			t.Errorf("from %s, the holder is refused its own lock: %+v", machine, r)
		}
	}
	if r := w.as(fsop.FirstGateway, "10.0.0.2", superuser, lock); r.Code() == fsop.OK {
		t.Error("another host gets the lock, too")
	}
}

// Such a command comes from the program of an earlier release.
func TestACommandWithoutMachinesOpensNothing(t *testing.T) {
	for level, want := range map[fsop.FeatureLevel]fsop.Status{fsop.LevelClosed - 1: fsop.OK, fsop.LevelClosed: fsop.EACCES} {
		w := newSnapshotWorld(t, Config{FeatureLevel: level})
		w.setExports([]fsop.Export{{Path: "/"}})
		if got := w.as(fsop.FirstGateway, "10.0.0.2", superuser, &fsop.Resolve{Path: "/"}).Code(); got != want {
			t.Errorf("level %d: another host gets status %d, want %d", level, got, want)
		}
	}
}
