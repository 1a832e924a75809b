package snapshots

import (
	"bytes"
	"fmt"
	"testing"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
)

// Each workload runs for ten days in a file system of about 1,000 pages. The forecast is asked after
// the changes of each hour.
func TestTheForecastWarnsInTimeAndOnlyThen(t *testing.T) {
	const never = 0
	between := func(from, to, pages int) func(int) int {
		return func(hour int) int { return pages * int(fsop.Flag(from <= hour && hour < to)) }
	}
	daily := func(from, to, pages int) func(int) int {
		return func(hour int) int { return between(from, to, pages)(hour % 24) }
	}
	always := func(pages int) func(int) int { return daily(0, 24, pages) }
	standard := fsop.LevelNewest.DefaultSchedule()
	for _, c := range []struct {
		name     string
		schedule fsop.Schedule
		rewrites func(hour int) (pages int)
		notice   int // hours between the first warning and the first failed write, at least
	}{
		{"1.2 % an hour", standard, always(12), 60},
		{"3 % an hour", standard, always(30), 11},
		{"15 % an hour", standard, always(150), 2},
		{"2 % an hour, after an idle week", standard, between(168, 240, 20), 24},
		{"4 % in each office hour", standard, daily(9, 17, 40), 20},
		{"28 % an hour", standard, always(280), 1},
		{"a nightly dump of 28 %", standard, daily(2, 3, 280), 24},
		{"a nightly dump of 20 %", standard, daily(2, 3, 200), 24},
		{"a nightly dump of 15 %", standard, daily(2, 3, 150), 24},
		{"daily snapshots", fsop.Schedule{Every: 86400, Daily: 14}, always(120), 48},
		{"four snapshots an hour", fsop.Schedule{Every: 900, Hourly: 96}, always(12), 60},

		{"idle", standard, always(0), never},
		{"0.8 % an hour", standard, always(8), never},
		{"1.5 % in each office hour", standard, daily(9, 17, 15), never},
		{"a nightly dump of 9 %", standard, daily(2, 3, 90), never},
		{"one rewrite of 40 %", standard, between(30, 31, 400), never},
		{"two rewrites of 20 %", standard, between(30, 32, 200), never},
		{"a busy afternoon", standard, between(30, 36, 40), never},
		{"8 % an hour with few snapshots", fsop.Schedule{Every: 3600, Hourly: 6, Daily: 2}, always(80), never},
	} {
		t.Run(c.name, func(t *testing.T) {
			warned, in, full := followForecast(t, c.schedule, c.rewrites)
			t.Logf("warned at hour %d of %d more; full at hour %d", warned, in, full)
			if c.notice == never && (warned != never || full != never) {
				t.Error("want neither")
			}
			if c.notice != never && (warned == never || full-warned < c.notice) {
				t.Errorf("want a notice of %d hours", c.notice)
			}
			if in > full-warned+max(1, int(c.schedule.Every/3600)) {
				t.Error("the warning promises too much time")
			}
		})
	}
}

// followForecast returns the hour of the first warning, the hours that this gave, and the hour of
// the first write that failed. Each is 0 if there was none.
func followForecast(t *testing.T, s fsop.Schedule, rewrites func(hour int) int) (warned, in, full int) {
	f := newFiles(t, fsstate.Config{FeatureLevel: fsop.LevelNewest, MaxBytes: 4 << 20, Schedule: s})
	f.now = 20000*fsop.Day + 10*fsop.Minute
	file := must[*fsop.CreateResult](f, &fsop.Create{Dir: f.lookup("/"), Name: "file"}).Object
	rewrite := func(pages, hour int) (ok bool) {
		data := bytes.Repeat(fmt.Appendf(nil, "%8d", hour), fsop.PageSize/8)
		for page := range uint64(pages) {
			if f.do(&fsop.Write{Object: file, Offset: page * fsop.PageSize, Data: data}).Code() != fsop.OK {
				return false
			}
		}
		return true
	}
	for hour := 1; hour < 240; hour++ {
		for range 4 {
			f.now += 15 * fsop.Minute
			f.settle()
		}
		if !rewrite(rewrites(hour), hour) {
			return warned, in, hour
		}
		state := f.fs.Snapshot()
		used, _ := state.Usage()
		if left := FullIn(state.Snapshots(), state.Usable()-used); left > 0 && warned == 0 {
			warned, in = hour, int(left/fsop.Hour)
		}
		state.Release()
	}
	return warned, in, 0
}
