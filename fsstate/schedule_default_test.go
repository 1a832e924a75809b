package fsstate

import (
	"fmt"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
)

var shortSchedule, longSchedule = fsop.Schedule{Every: 3600, Hourly: 6, Daily: 2}, fsop.Schedule{Every: 3600, Hourly: 96, Daily: 7}

// visitEachHour takes the scheduled snapshots until a time, and then sets the clock to that.
func (w *world) visitEachHour(end fsop.Time, before func()) {
	w.Helper()
	for due := w.fs.state.Snapshots.Due; due <= end; due = w.fs.state.Snapshots.Due {
		before()
		w.now = due
		for more := true; more; {
			more = w.fs.Apply(&fsop.Op{Args: &fsop.Upkeep{}}, w.now).(*fsop.UpkeepResult).More
		}
	}
	w.now = end
}

func TestFridaysFilesAreInASnapshotOnTuesdayMorning(t *testing.T) {
	for _, born := range []fsop.FeatureLevel{fsop.LevelLongSchedule - 1, fsop.LevelNewest} {
		w := newSnapshotWorld(t, Config{FeatureLevel: born, Schedule: born.DefaultSchedule()})
		waitUntil := func(text string) { w.visitEachHour(utc(t, text), func() {}) }
		w.now = utc(t, "2026-12-30 23:30")
		root := w.root()
		record := w.create(alice, root, "record", 0o644)
		w.write(alice, record, 0, "genuine")
		waitUntil("2027-01-08 12:00")
		w.fs.Raise(fsop.LevelNewest)
		waitUntil("2027-01-08 17:59")
		w.write(alice, w.create(alice, root, "release", 0o644), 0, "genuine")
		waitUntil("2027-01-08 18:30")
		w.write(alice, record, 0, "garbage")
		must[*fsop.RemoveResult](w, alice, &fsop.Remove{Dir: root, Name: "release"})

		expect := func(path string) {
			t.Helper()
			if got := w.read(w.walkTo(alice, root, ".snapshot/"+path), 0, 7); got != "genuine" {
				t.Errorf("made at level %d: %s has %q", born, path, got)
			}
		}
		waitUntil("2027-01-12 17:59")
		expect("2027-01-08-1800/release")
		waitUntil("2027-01-14 23:59")
		expect("2027-01-08-0000/record")
		w.sound()
	}
}

func TestOnlyTheEarlierDefaultScheduleIsUpgraded(t *testing.T) {
	const old = fsop.LevelLongSchedule - 1
	upgrades := map[string]func(*FS){
		"an upgrade": func(fs *FS) { fs.Raise(fsop.LevelNewest) },
		"a restored backup": func(fs *FS) {
			kit.Must(t, fs.Refound(Config{FeatureLevel: fsop.LevelNewest}, func(f fsop.FrontEnd) fsop.FrontEnd { return f }))
		},
	}
	for _, c := range []struct {
		level    fsop.FeatureLevel
		schedule fsop.Schedule
		upgraded bool
	}{
		{old, shortSchedule, true},
		{fsop.LevelSnapshots, shortSchedule, true},
		{fsop.LevelLongSchedule, shortSchedule, false},
		{old, fsop.Schedule{Hourly: 6, Daily: 2}, false},
		{old, fsop.Schedule{}, false},
		{old, fsop.Schedule{Every: 1800, Hourly: 6, Daily: 2}, false},
		{old, fsop.Schedule{Every: 3600, Hourly: 5, Daily: 2}, false},
		{old, fsop.Schedule{Every: 3600, Hourly: 6, Daily: 3}, false},
		{old, fsop.Schedule{Every: 3600, Hourly: 6, Daily: 2, Weekly: 1}, false},
	} {
		for how, upgrade := range upgrades {
			w := newSnapshotWorld(t, Config{FeatureLevel: c.level})
			must[*fsop.SetSnapshotsResult](w, superuser, signedSnapshotSetCommand(w.fs, fsop.SnapshotSetCommand{Schedule: &c.schedule}))
			want := *w.fs.view().GetSnapshots()
			if c.upgraded {
				want.Schedule = longSchedule
			}
			upgrade(w.fs)
			kit.Must(t, w.fs.reload(w.fs.tree)) // as after a restart
			if got := *w.fs.view().GetSnapshots(); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("after %s of level %d: %+v, want %+v", how, c.level, got, want)
			}
		}
	}
}

// A replica of an earlier release computes these states, too.
func TestEarlierLevelsKeepTheirDefaultSchedule(t *testing.T) {
	w := newSnapshotWorld(t, Config{FeatureLevel: fsop.LevelSnapshots, Schedule: shortSchedule})
	for level := fsop.LevelSnapshots; level < fsop.LevelLongSchedule; level++ {
		w.fs.Raise(level)
		if got := w.fs.state.Snapshots.Schedule; got != shortSchedule || level.DefaultSchedule() != shortSchedule {
			t.Errorf("level %d has %+v, and begins with %+v", level, got, level.DefaultSchedule())
		}
	}
	if got := (fsop.LevelSnapshots - 1).DefaultSchedule(); got != (fsop.Schedule{}) {
		t.Errorf("a level without snapshots begins with %+v", got)
	}
}

// BenchmarkAFullSchedule shows what the number of snapshots costs. Each hour, one page of a large
// file and a tenth of 200 small ones change, and all of another large one.
func BenchmarkAFullSchedule(b *testing.B) {
	for _, s := range []fsop.Schedule{shortSchedule, longSchedule} {
		w := newSnapshotWorld(b, Config{Schedule: s})
		w.now = utc(b, "2027-01-01 00:30")
		root := w.root()
		large := w.create(alice, root, "large", 0o644)
		w.fillPages(large, 256, "a")
		dump := w.create(alice, root, "dump", 0o644)
		var small []fsop.Handle
		for i := range 200 {
			small = append(small, w.create(alice, root, fmt.Sprint(i), 0o644))
		}
		hour := 0
		work := func() {
			hour++
			w.fillPages(dump, 256, fmt.Sprint(hour%7))
			w.write(alice, large, uint64(hour%256)*fsop.PageSize, fmt.Sprint(hour))
			w.create(alice, root, fmt.Sprint("log", hour), 0o644)
			w.do(alice, &fsop.Remove{Dir: root, Name: fmt.Sprint("log", hour-1)})
			for i := hour % 10; i < len(small); i += 10 {
				w.write(alice, small[i], 0, fmt.Sprint(hour))
			}
		}
		w.visitEachHour(w.now+8*fsop.Day, work)
		list, oldest := w.walkTo(alice, root, fsop.SnapshotDir), w.snapshotNames()[0]
		past := w.walkTo(alice, list, oldest)
		pastLarge := w.walkTo(alice, past, "large")
		measure := func(name string, args fsop.Args) {
			b.Run(fmt.Sprintf("%s/hourly=%d", name, s.Hourly), func(b *testing.B) {
				for b.Loop() {
					if status := w.fs.Apply(&fsop.Op{Cred: superuser, Args: args}, w.now).Code(); status != fsop.OK {
						b.Fatalf("status %d", status)
					}
				}
			})
		}
		measure("list", &fsop.ReadDir{Dir: list, Plus: true})
		measure("lookup", &fsop.Lookup{Dir: past, Name: "7"})
		measure("readdir", &fsop.ReadDir{Dir: past, Plus: true})
		measure("read-4KiB", &fsop.Read{Object: pastLarge, Count: fsop.PageSize})
		measure("read-1MiB", &fsop.Read{Object: pastLarge, Count: 256 * fsop.PageSize})
		measure("read-rewritten", &fsop.Read{Object: w.walkTo(alice, past, "dump"), Count: 256 * fsop.PageSize})
		measure("live-write", &fsop.Write{Object: large, Data: []byte("x")})
		measure("status", &fsop.GetSnapshots{})
		measure("diff", &fsop.DiffSnapshots{From: oldest})
		measure("weigh", &fsop.WeighSnapshots{})
		b.Run(fmt.Sprintf("hour/hourly=%d", s.Hourly), func(b *testing.B) {
			for b.Loop() {
				w.visitEachHour(w.now+fsop.Hour, work)
			}
		})
	}
}
