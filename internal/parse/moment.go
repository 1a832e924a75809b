package parse

import (
	"fmt"
	"strings"
	"time"
)

// Moment reads a time, such as 2h (ago), 14:30 (the last one), 2027-01-31 or 2027-01-31 14:30:05,
// in now's zone unless it has one. It returns the first and the last instant that the text means.
func Moment(text string, now time.Time) (first, last time.Time, err error) {
	if ago, err := Duration(strings.TrimSuffix(text, " ago")); err == nil {
		return now.Add(-ago), now.Add(-ago), nil
	}
	full := strings.TrimSuffix(text, now.Format(" MST"))
	if len(full) > len(time.DateOnly) && full[len(time.DateOnly)] == 'T' {
		full = strings.Replace(full, "T", " ", 1)
	}
	undated := !strings.Contains(full, "-")
	if undated {
		full = now.Format("2006-01-02 ") + full
	}
	for clock, length := range map[string]time.Duration{"": 0, " 15:04": time.Minute, " 15:04:05": time.Second, " 15:04:05Z07:00": time.Second} {
		first, err = time.ParseInLocation(time.DateOnly+clock, full, now.Location())
		if undated && first.After(now) {
			first = first.AddDate(0, 0, -1)
		}
		switch {
		case err != nil || first.Year() < 1970 || first.Year() > 2200:
		case length == 0:
			return first, first.AddDate(0, 0, 1).Add(-1), nil
		case first.Nanosecond() > 0:
			return first, first, nil
		default:
			return first, first.Add(length - 1), nil
		}
	}
	return first, last, fmt.Errorf("%.60q is not a time: write 2h, 14:30, 2027-01-31 or '2027-01-31 14:30'", text)
}
