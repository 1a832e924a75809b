package main

import (
	"fmt"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
)

func scheduleAsJSON(s fsop.Schedule) map[string]uint32 {
	return map[string]uint32{"every_seconds": s.Every, "hourly": s.Hourly, "daily": s.Daily, "weekly": s.Weekly}
}

func worstCaseAsJSON(s fsop.Schedule) []map[string]fsop.Time {
	list := []map[string]fsop.Time{}
	for _, g := range s.Guarantees() {
		list = append(list, map[string]fsop.Time{"age_seconds": g.Age / fsop.Second, "survives_seconds": g.Survives / fsop.Second})
	}
	return list
}

// scheduleText describes the schedule in force, and its worst case.
func scheduleText(now *fsop.GetSnapshotsResult) string {
	if now.Schedule.Every == 0 {
		return "no snapshots are taken by themselves; bfsd snapshot schedule --every 1h begins that"
	}
	text := scheduleWords(now.Schedule)
	if now.Due != 0 {
		text += "; the next at " + localTime(now.Due)
	}
	return text + "\n" + worstCaseText(now.Schedule)
}

func scheduleWords(s fsop.Schedule) string {
	every := strings.TrimPrefix(spanWords(fsop.Interval(s)), "1 ")
	return fmt.Sprintf("a snapshot is taken every %s, and %d hourly, %d daily and %d weekly ones stay", every, s.Hourly, s.Daily, s.Weekly)
}

func worstCaseText(s fsop.Schedule) string {
	const inNone = "a file that came and went between two snapshots is in none"
	guarantees := s.Guarantees()
	if len(guarantees) == 0 {
		return "in the worst case, the last good version of a damaged file expires at once; " + inNone
	}
	lines := []string{"in the worst case, the last good version of a damaged file survives"}
	for _, g := range guarantees {
		lines = append(lines, fmt.Sprintf("  %s after the damage, if that version was at least %s old", spanWords(g.Survives), spanWords(g.Age)))
	}
	return strings.Join(append(lines, "a younger version may be lost at once: "+inNone), "\n")
}

// spanWords writes whole minutes in the largest unit that needs no rounding.
func spanWords(span fsop.Time) string {
	switch {
	case span%fsop.Day == 0:
		return terminal.Count(int(span/fsop.Day), "day")
	case span%fsop.Hour == 0:
		return terminal.Count(int(span/fsop.Hour), "hour")
	case span > 2*fsop.Hour:
		return spanWords(span-span%fsop.Hour) + " and " + spanWords(span%fsop.Hour)
	}
	return terminal.Count(int(span/fsop.Minute), "minute")
}
