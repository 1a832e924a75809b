package observe

import (
	"slices"
	"testing"
)

func TestNoSingleReplicaDecidesWhenTheFileSystemWillBeFull(t *testing.T) {
	for said, want := range map[[4]uint64]uint64{{0, 0, 1, 0}: 0, {50, 50, 0, 50}: 50, {50, 50, 1, 50}: 50, {50, 60, 999, 0}: 60} {
		var reports []*FileUse
		for i, seconds := range said {
			reports = append(reports, &FileUse{Bytes: uint64(i), FullInSeconds: seconds})
		}
		if got := MedianUse(reports, 1).FullInSeconds; got != want {
			t.Errorf("reports of %v make %d, want %d", said, got, want)
		}
	}
}

// The liar's report is the median, and would have an operator delete all snapshots.
func TestALiarDoesNotSayWhichSnapshotsToDelete(t *testing.T) {
	honest := []Snapshot{{Name: "old", Bytes: 20}, {Name: "new", Bytes: 1}}
	for _, lie := range [][]Snapshot{{{Name: "new", Bytes: 20}}, {{Name: "old"}, {Name: "new", Bytes: 21}}} {
		said := []*FileUse{{Bytes: 96, Snapshots: lie}, {Bytes: 95, Snapshots: honest}, {Bytes: 95, Snapshots: honest}, {Bytes: 97, Snapshots: honest}}
		if got := MedianUse(said, 1).Snapshots; !slices.Equal(got, honest) {
			t.Errorf("beside the lie %v the snapshots are %v", lie, got)
		}
	}
}

func TestALiarDoesNotNameTheSurplus(t *testing.T) {
	honest, lie := &Surplus{[]string{"new"}, 20}, &Surplus{[]string{"old", "new"}, 90}
	said := []*FileUse{{Bytes: 95}, {Bytes: 95, Surplus: honest}, {Bytes: 96, Surplus: lie}, {Bytes: 97}}
	if got := MedianUse(said, 1).Surplus; got != nil {
		t.Errorf("one replica's word counts: %+v", got)
	}
	if said[3].Surplus = honest; MedianUse(said, 1).Surplus != honest {
		t.Errorf("the surplus is %+v", MedianUse(said, 1).Surplus)
	}
}

func TestNoSingleReplicaDecidesHowManyDirectoriesAreNearlyFull(t *testing.T) {
	for _, c := range []struct {
		said []uint64 // by rising bytes
		want uint64
	}{{[]uint64{0, 0, 999, 0}, 0}, {[]uint64{3, 3, 0, 3}, 3}, {[]uint64{3, 999, 3}, 3}, {[]uint64{999}, 0}} {
		var said []*FileUse
		for i, n := range c.said {
			said = append(said, &FileUse{Bytes: uint64(i), NearlyFullDirs: n})
		}
		if got := MedianUse(said, 1).NearlyFullDirs; got != c.want {
			t.Errorf("reports of %v make %d, want %d", c.said, got, c.want)
		}
	}
}

func TestUseIsShownAgainstWhatFilesCanTake(t *testing.T) {
	const size, usable = 32 << 20, 32<<20 - 512<<10
	for want, u := range map[string]FileUse{
		"0 bytes of 31.5 MiB used (0 %)":    {BytesMax: size, BytesUsable: usable},
		"31.5 MiB of 31.5 MiB used (100 %)": {Bytes: usable - 3<<10, BytesMax: size, BytesUsable: usable},
		"32.4 MiB used, no space left":      {Bytes: size + 400<<10, BytesMax: size, BytesUsable: usable},
		"16.0 MiB used, no space left":      {Bytes: size / 2, BytesMax: size, DiskRoom: size / 4},
		"16.0 MiB of 32.0 MiB used (50 %)":  {Bytes: size / 2, BytesMax: size}, // an earlier release
	} {
		u.Files, u.FilesMax = 1, 100
		if got := u.String(); got != want+", 1 of 100 files and directories" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
