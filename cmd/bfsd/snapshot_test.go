package main

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"bfsd/fsstate"
)

func TestANewScheduleSaysWhatItWouldDelete(t *testing.T) {
	now := time.Date(2026, 12, 21, 13, 20, 0, 0, time.UTC)
	list := &fsstate.GetSnapshotsResult{Snapshots: []fsstate.SnapshotInfo{{Name: "by-hand"}}}
	for hour := 5; hour <= 13; hour++ {
		taken := fsstate.Time(now.Truncate(24 * time.Hour).Add(time.Duration(hour) * time.Hour).UnixNano())
		list.Snapshots = append(list.Snapshots, fsstate.SnapshotInfo{Name: fmt.Sprint(hour), Taken: taken, Scheduled: true})
	}
	for _, c := range []struct {
		before fsstate.Schedule
		flags  snapshotScheduleCmd
		want   string
	}{
		{fsstate.Schedule{Hourly: 9}, snapshotScheduleCmd{Every: new(interval(time.Hour))}, "[]"},
		{fsstate.Schedule{Every: 3600, Hourly: 9}, snapshotScheduleCmd{Hourly: new(uint32(7))}, "[6 7]"},
		{fsstate.Schedule{Every: 3600, Hourly: 9}, snapshotScheduleCmd{Off: true}, "[]"},
		{fsstate.Schedule{}, snapshotScheduleCmd{Every: new(interval(time.Hour))}, "[6 7 8]"}, // release 0.3 has turned it off
	} {
		list.Schedule = c.before
		next, err := c.flags.change(c.before)
		if got := fmt.Sprint(newlyDropped(list, next, now)); got != c.want || err != nil {
			t.Errorf("from %+v to %+v: %s go, want %s; %v", c.before, next, got, c.want, err)
		}
	}
}

func TestIntervalsHaveDaysAndWeeks(t *testing.T) {
	for text, want := range map[string]time.Duration{"90m": 90 * time.Minute, "1d": 24 * time.Hour, "1d12h": 36 * time.Hour, "1w": 168 * time.Hour, "d": 0, "1d-2h": 0} {
		var got interval
		if err := got.UnmarshalText([]byte(text)); time.Duration(got) != want || (err != nil) != (want == 0) {
			t.Errorf("%s is %v, %v", text, time.Duration(got), err)
		}
	}
}

func TestAShellReadsShownPathsBack(t *testing.T) {
	for _, path := range []string{"/plain", "/two words", "/it's $(ä)", "/a\nb'\\", "/\x1b[2J", "/\xff1", "/\u202etxt"} {
		out, err := exec.Command("bash", "-c", "printf %s "+shownPath(path)).Output()
		if string(out) != path || err != nil || strings.ContainsAny(shownPath(path), "\n\x1b\u202e") {
			t.Errorf("%q is shown as %q, which is %q: %v", path, shownPath(path), out, err)
		}
	}
}
