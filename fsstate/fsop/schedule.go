package fsop

import "fmt"

// Schedule says when snapshots are taken, and which of these stay: all of the last hour, at least
// the newest, and the first one of each of the last so many hours, days and weeks that have one.
// Days begin at midnight in UTC, and weeks on Monday.
type Schedule struct {
	Every  uint32 // seconds; 0: there is no schedule
	Hourly uint32
	Daily  uint32
	Weekly uint32
}

// ScheduleKeepsMax bounds the sum of Hourly, Daily and Weekly.
const ScheduleKeepsMax = 128

// LevelLongSchedule is the level from which the default schedule outlasts a long weekend. A state
// that reaches it with exactly the earlier default gets the new one. Caches are not concerned.
const LevelLongSchedule FeatureLevel = 11

// DefaultSchedule returns the schedule of a new cluster. Replicas make their first state with it, so
// it must never change for released levels.
func (r FeatureLevel) DefaultSchedule() Schedule {
	switch {
	case r >= LevelLongSchedule:
		return Schedule{Every: 3600, Hourly: 96, Daily: 7}
	case r.KnowSnapshots():
		return Schedule{Every: 3600, Hourly: 6, Daily: 2}
	}
	return Schedule{}
}

// Lengths of time.
const (
	Minute = 60 * Second
	Hour   = 60 * Minute
	Day    = 24 * Hour
	week   = 7 * Day
	monday = 4 * Day // the first one after the beginning of time
)

// Check says why a schedule is invalid.
func (s Schedule) Check() error {
	if s.Every%60 != 0 || Interval(s) > week {
		return fmt.Errorf("snapshots every %d seconds: the interval must be whole minutes, and a week at most", s.Every)
	}
	if sum := uint64(s.Hourly) + uint64(s.Daily) + uint64(s.Weekly); sum > ScheduleKeepsMax {
		return fmt.Errorf("%d hourly, daily and weekly snapshots: a schedule keeps %d at most", sum, ScheduleKeepsMax)
	}
	return nil
}

// Interval returns the time between two snapshots of a schedule.
func Interval(s Schedule) Time { return Time(s.Every) * Second }

// period numbers the stretches of time of one length.
func period(t, length Time) Time { return (t + week - monday) / length }

// NextDue returns when the first snapshot after a moment is due; 0 if none is.
func NextDue(s Schedule, t Time) Time {
	if s.Every == 0 {
		return 0
	}
	return (period(t, Interval(s))+1)*Interval(s) - week + monday
}
