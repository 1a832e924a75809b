package fsop

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// expiries follows a schedule by Retains, from the snapshot after a time. It returns for each of so
// many snapshots how many were taken before it was deleted.
func expiries(s Schedule, now Time, snapshots int) []int {
	gone, first := slices.Repeat([]int{snapshots}, snapshots), NextDue(s, now)
	var list []Time
	for i := range snapshots {
		now = NextDue(s, now)
		list = slices.Insert(list, 0, now)
		var left []Time
		for k, stays := range Retains(s, list, now) {
			if stays {
				left = append(left, list[k])
			} else {
				gone[(list[k]-first)/Interval(s)] = i
			}
		}
		list = left
	}
	return gone
}

// shortestSurvival damages a version of an age just before each snapshot of a stretch of time. It
// returns the shortest time for which a snapshot has kept it, or limit if that is less.
func shortestSurvival(s Schedule, begin, stretch, age, limit Time) Time {
	every := Interval(s)
	holders, tries := int(age/every), int(stretch/every)+1
	gone := expiries(s, begin, holders+tries+int(limit/every)+1)
	for next := holders; next < holders+tries; next++ {
		last := max(next, slices.Max(gone[next-holders:next]))
		limit = min(limit, Time(last-next)*every)
	}
	return limit
}

func TestTheWorstCaseIsThatOfTheRetention(t *testing.T) {
	const begin = 20000 * Day
	for _, s := range []Schedule{
		LevelNewest.DefaultSchedule(),
		LevelSnapshots.DefaultSchedule(),
		{Every: 900, Hourly: 3, Daily: 2},
		{Every: 5 * 3600, Hourly: 2, Daily: 3, Weekly: 2},
		{Every: 86400, Hourly: 2, Daily: 4, Weekly: 3},
		{Every: 7 * 86400, Daily: 3},
	} {
		if len(s.Guarantees()) == 0 {
			t.Errorf("%+v guarantees nothing", s)
		}
		for _, g := range s.Guarantees() {
			if got := shortestSurvival(s, begin, 6*g.Age, g.Age, g.Survives+Interval(s)); got != g.Survives {
				t.Errorf("%+v: a version of %d minutes survives for %d, but %d are stated", s, g.Age/Minute, got/Minute, g.Survives/Minute)
			}
		}
	}
}

func TestNoScheduleKeepsLessThanItGuarantees(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		minutes := rapid.OneOf(rapid.Uint32Range(1, 150), rapid.Uint32Range(1, 7*24*60)).Draw(t, "minutes")
		count := rapid.Uint32Range(0, 5)
		s := Schedule{Every: 60 * minutes, Hourly: count.Draw(t, "hourly"), Daily: count.Draw(t, "daily"), Weekly: count.Draw(t, "weekly")}
		begin := 20000*Day + Time(rapid.IntRange(0, 1e6).Draw(t, "begin"))*Minute
		for _, g := range s.Guarantees() {
			const snapshotsMax = 300 // bounds the test's time
			if g.Age+g.Survives > snapshotsMax*Interval(s) {
				continue
			}
			if got := shortestSurvival(s, begin, 2*g.Age, g.Age, g.Survives); got < g.Survives {
				t.Fatalf("%+v: a version of %d minutes survives for %d, but %d are stated", s, g.Age/Minute, got/Minute, g.Survives/Minute)
			}
		}
	})
}
