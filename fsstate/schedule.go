package fsstate

import (
	"fmt"
	"slices"
)

// Schedule says when snapshots are taken, and which of these stay: all of the last hour, at least the newest, and the first one of each of
// the last so many hours, days and weeks that have one. Days begin at midnight in UTC, and weeks on Monday.
type Schedule struct {
	Every  uint32 // seconds; 0: there is no schedule
	Hourly uint32
	Daily  uint32
	Weekly uint32
}

// ScheduleKeepsMax bounds the sum of Hourly, Daily and Weekly.
const ScheduleKeepsMax = 128

const (
	minute = 60 * second
	hour   = 60 * minute
	day    = 24 * hour
	week   = 7 * day
	monday = 4 * day // the first one after the beginning of time
)

// Check says why a schedule is invalid.
func (s Schedule) Check() error {
	if s.Every%60 != 0 || s.every() > week {
		return fmt.Errorf("snapshots every %d seconds: the interval must be whole minutes, and a week at most", s.Every)
	}
	if sum := uint64(s.Hourly) + uint64(s.Daily) + uint64(s.Weekly); sum > ScheduleKeepsMax {
		return fmt.Errorf("%d hourly, daily and weekly snapshots: a schedule keeps %d at most", sum, ScheduleKeepsMax)
	}
	return nil
}

func (s Schedule) every() Time { return Time(s.Every) * second }

// period numbers the stretches of time of one length.
func period(t, length Time) Time { return (t + week - monday) / length }

// after returns when the first snapshot after a moment is due; 0 if none is.
func (s Schedule) after(t Time) Time {
	if s.Every == 0 {
		return 0
	}
	return (period(t, s.every())+1)*s.every() - week + monday
}

// due reports whether the schedule wants a snapshot. It also does if clocks were more than an hour ahead and have been set right.
func (s *snapshots) due(now Time) bool {
	return s != nil && s.Due != 0 && (now >= s.Due || now < s.Due-s.Schedule.every()-hour)
}

// beginSchedule gives the schedule of a new file system its first due time, once the state knows the time.
func (fs *FS) beginSchedule() {
	if s := fs.super.snapshots; s != nil && s.Due == 0 && s.Schedule.Every > 0 {
		s = fs.changeSnapshots()
		s.Due = s.Schedule.after(fs.super.wallTime())
		fs.putSnapshotsHead(s)
	}
}

// followSchedule takes the snapshot that is due, and deletes those that the schedule no longer keeps. After an outage it takes only one.
func (fs *FS) followSchedule() {
	now := fs.super.wallTime()
	if !fs.super.snapshots.due(now) {
		return
	}
	full := len(fs.super.snapshots.layers) == layersMax
	if deleted, _ := fs.super.snapshots.merging(); full && (deleted != nil || fs.super.rules < rulesRestore) { // merge makes room first
		return
	}
	s, name := fs.changeSnapshots(), nameAt(now)
	for n := 2; s.called(name) != nil && fs.super.rules >= rulesRestore; n++ { // clocks were set back
		name = fmt.Sprintf("%s-%d", nameAt(now), n)
	}
	if s.called(name) == nil && !full {
		fs.takeSnapshot(s, name, true)
	}
	var scheduled []*layer // the newest first
	for i := range slices.Backward(s.layers) {
		if l := &s.layers[i]; l.Scheduled && !l.Deleted {
			scheduled = append(scheduled, l)
		}
	}
	stays := s.Schedule.keeps(scheduled)
	if fs.super.rules >= rulesRestore {
		stays = s.Schedule.retains(scheduled, now)
	}
	restore, restoring := fs.view().restore()
	for i, l := range scheduled {
		if !stays[i] && (!restoring || restore.Layer != l.ID) {
			fs.deleteSnapshot(s, l)
		}
	}
	s.Due = s.Schedule.after(now)
	fs.putSnapshotsHead(s)
}

// nameAt returns the name of a scheduled snapshot: date and time in UTC, such as 2026-12-21-1300. Package time is not for deterministic code.
func nameAt(t Time) string {
	days, year, month := t/day, 1970, 1
	leap := func() Time {
		if year%4 == 0 && (year%100 != 0 || year%400 == 0) {
			return 1
		}
		return 0
	}
	for ; days >= 365+leap(); year++ {
		days -= 365 + leap()
	}
	for _, length := range [...]Time{31, 28 + leap(), 31, 30, 31, 30, 31, 31, 30, 31, 30} {
		if days < length {
			break
		}
		days, month = days-length, month+1
	}
	return fmt.Sprintf("%04d-%02d-%02d-%02d%02d", year, month, days+1, t%day/hour, t%hour/minute)
}
