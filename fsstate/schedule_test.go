package fsstate

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestNamesOfScheduledSnapshotsAreTimesInUTC(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		at := time.Unix(60*rapid.Int64Range(0, int64(agreedMax/minute)).Draw(t, "minute"), 0).UTC()
		if got, want := nameAt(Time(at.UnixNano())), at.Format("2006-01-02-1504"); got != want {
			t.Fatalf("%s, want %s", got, want)
		}
	})
}

func TestTheScheduleKeepsHoursDaysAndWeeks(t *testing.T) {
	w := newSnapshotWorld(t, Config{Schedule: Schedule{Every: 1800, Hourly: 3, Daily: 2, Weekly: 2}})
	at := func(text string) Time {
		when, err := time.Parse("2006-01-02 15:04", text)
		if err != nil {
			t.Fatal(err)
		}
		return Time(when.UnixNano())
	}
	expect := func(want string) {
		t.Helper()
		if got := fmt.Sprint(w.names(alice, w.walkTo(alice, w.root(), SnapshotDir))); got != want {
			t.Errorf("the snapshots are\n%s, want\n%s", got, want)
		}
	}
	w.now = at("2026-12-01 09:10")
	w.keepUp()
	expect("[]")
	for w.now = at("2026-12-01 09:20"); w.now < at("2026-12-24 13:45"); w.now += 10 * minute {
		if w.fs.Snapshot().NeedsUpkeep(w.now) {
			w.keepUp()
		}
	}
	expect("[2026-12-14-0000 2026-12-21-0000 2026-12-23-0000 2026-12-24-0000 2026-12-24-1100 2026-12-24-1200 2026-12-24-1300 2026-12-24-1330]")

	w.now = at("2031-01-01 08:17") // a long outage, or wrong clocks
	w.keepUp()
	expect("[2026-12-21-0000 2026-12-24-0000 2026-12-24-1200 2026-12-24-1300 2026-12-24-1330 2031-01-01-0817]")
	w.now = at("2026-12-24 14:05") // they are set right
	w.keepUp()
	if s := w.fs.super.snapshots; s.newest().Name != "2026-12-24-1405" || s.Due != at("2026-12-24 14:30") {
		t.Errorf("the newest snapshot is %s, and the next is due at %s", s.newest().Name, nameAt(s.Due))
	}
}

func TestTheScheduleKeepsTheLastHour(t *testing.T) {
	s := Schedule{Every: 40 * 60}
	if stays := s.keeps([]*layer{{Taken: 80 * minute}, {Taken: 40 * minute}}); !stays[1] {
		t.Error("a snapshot of 40 minutes ago goes")
	}
}
