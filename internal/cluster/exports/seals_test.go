package exports

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/fsstate/fsop"
	"bfsd/replica/config"
)

func TestSealsOfAFile(t *testing.T) {
	once := func(path string) config.Export { return config.Export{Path: path, SealAfter: "1h", Keep: "2557d"} }
	seal := func(path string) fsop.Seal { return fsop.Seal{Path: path, After: fsop.Hour, Keep: 2557 * fsop.Day} }
	type seals = []fsop.Seal
	for name, c := range map[string]struct {
		file         []config.Export
		before, want seals
		exported     string
		unsealed     string
	}{
		"none":             {file: []config.Export{{Path: "/"}}, want: seals{}},
		"two entries":      {file: []config.Export{{Path: "/"}, once("/a"), once("/a")}, want: seals{seal("/a")}},
		"nested, the same": {file: []config.Export{once("/a/b"), once("/a"), {Path: "/a-b"}}, want: seals{seal("/a")}},
		"a first exception": {
			file: []config.Export{{Path: "/a/b"}, once("/a")}, want: seals{seal("/a"), {Path: "/a/b"}},
		},
		"a later exception": {
			file: []config.Export{{Path: "/a/b"}, once("/a")}, before: seals{seal("/a")}, exported: "/a",
			want: seals{seal("/a"), {Path: "/a/b"}}, unsealed: "/a/b",
		},
		"the end of an exception": {
			file: []config.Export{once("/a")}, before: seals{seal("/a"), {Path: "/a/b"}}, exported: "/a/b", want: seals{seal("/a")},
		},
		"fields left out": {
			file: []config.Export{{Path: "/a"}}, before: seals{seal("/a")}, exported: "/a", want: seals{{Path: "/a"}}, unsealed: "/a",
		},
		"an entry left out": {
			file: []config.Export{{Path: "/"}}, before: seals{seal("/a")}, exported: "/a", want: seals{}, unsealed: "/a",
		},
		"a seal without an entry": {
			file: []config.Export{{Path: "/"}}, before: seals{seal("/a")}, exported: "/", want: seals{seal("/a")},
		},
	} {
		got := Seals(c.file, c.before, []fsop.Export{{Path: c.exported}})
		if d := cmp.Diff(c.want, got); d != "" {
			t.Errorf("%s (-want +got):\n%s", name, d)
		}
		if dir := Unsealed(c.before, got); dir != c.unsealed {
			t.Errorf("%s: %q is unsealed, want %q", name, dir, c.unsealed)
		}

		var shown []config.Export
		var exported []fsop.Export
		for _, e := range c.file {
			shown, exported = append(shown, config.Export{Path: e.Path}), append(exported, fsop.Export{Path: e.Path})
		}
		ShowSeals(shown, got)
		if again := Seals(shown, got, exported); !SameSeals(again, got) {
			t.Errorf("%s: setting what is shown gives %v, not %v", name, again, got)
		}
	}
}

func TestPeriodsCanBeReadBack(t *testing.T) {
	for period, want := range map[fsop.Time]string{
		fsop.SealAfterMin: "1s", 10 * fsop.Second: "10s", 10 * fsop.Minute: "10m", 90 * fsop.Minute: "1h30m", 36 * fsop.Hour: "36h",
		fsop.Hour + fsop.Second*3/2: "1h0m1.5s", fsop.KeepMax - fsop.Day: "36524d",
	} {
		e := config.Export{SealAfter: Period(period), Keep: Period(fsop.KeepMax)}
		after, keep, err := e.Times()
		if e.SealAfter != want || fsop.Time(after) != period || fsop.Time(keep) != fsop.KeepMax || err != nil {
			t.Errorf("%+v, want %s, is read as %v and %v: %v", e, want, after, keep, err)
		}
	}
}
