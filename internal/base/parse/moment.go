package parse

import (
	"fmt"
	"strings"
	"time"
)

// Moment reads a time, such as 2h (ago), 14:30 (the last one), yesterday or 2027-01-31 14:30:05,
// in now's zone unless it has one, or the time in a snapshot's name, or as another program prints it. It returns the first and the
// last instant that the text means.
func Moment(typed string, now time.Time) (first, last time.Time, err error) {
	text := inOurForm(typed, now)
	if ago, err := Duration(strings.TrimSuffix(text, " ago")); err == nil {
		return now.Add(-ago), now.Add(-ago), nil
	}
	for inName, clock := range map[string]string{"1504": "15:04", "150405": "15:04:05"} {
		if t, err := time.Parse("2006-01-02-"+inName, text); err == nil {
			text = t.Format("2006-01-02 " + clock + " UTC")
		}
	}
	day := "today "
	if laterToday(text, now) {
		day = "yesterday "
	}
	for _, full := range []string{text, day + text} {
		if first, last, ok := dated(full, now); ok {
			return first, last, nil
		}
	}
	return first, last, fmt.Errorf("%.60q is not a time: write 2h, 14:30, yesterday, 2027-01-31 or '2027-01-31 14:30', perhaps followed by UTC, +0100 or this machine's zone", typed)
}

// Until reads the end of a span that begins with since, which may be empty. A time of day is
// today's, unless both are still to come: at noon, 22:00 to 23:00 is an hour of last night.
func Until(text, since string, now time.Time) (time.Time, error) {
	if laterToday(text, now) && !laterToday(since, now) {
		text = "today " + text
	}
	_, last, err := Moment(text, now)
	return last, err
}

func laterToday(clock string, now time.Time) bool {
	first, _, ok := dated("today "+clock, now)
	return ok && first.After(now)
}

// dated is Moment for a text that begins with a day.
func dated(text string, now time.Time) (first, last time.Time, ok bool) {
	text, zone := cutZone(text, now)
	now = now.In(zone)
	text = strings.Replace(text, "today", now.Format(time.DateOnly), 1)
	text = strings.Replace(text, "yesterday", now.AddDate(0, 0, -1).Format(time.DateOnly), 1)
	if len(text) > len(time.DateOnly) && text[len(time.DateOnly)] == 'T' {
		text = strings.Replace(text, "T", " ", 1)
	}
	for clock, length := range map[string]time.Duration{"": 0, " 15:04": time.Minute, " 15:04:05": time.Second} {
		layout := time.DateOnly + clock
		t, err := time.ParseInLocation(layout, text, now.Location())
		switch {
		case err != nil || t.Year() < 1970 || t.Year() > 2200:
			continue
		case length == 0:
			return t, t.AddDate(0, 0, 1).Add(-1), true
		case t.Nanosecond() > 0:
			length = 1
		}
		return twin(t, layout, -1), twin(t, layout, 1).Add(length - 1), true
	}
	return first, last, false
}

// cutZone takes a zone off the end of a text: UTC, an offset, or an abbreviation that now's zone has in
// either season. Other abbreviations are ambiguous. Without a zone it returns now's.
func cutZone(text string, now time.Time) (rest string, zone *time.Location) {
	space := strings.LastIndexByte(text, ' ')
	if space < 0 {
		return text, now.Location()
	}
	rest, name := text[:space], text[space+1:]
	if name == "UTC" || name == "GMT" {
		return rest, time.UTC
	}
	for _, layout := range []string{"-07", "-0700", "Z07:00"} {
		if t, err := time.Parse(layout, name); err == nil {
			_, offset := t.Zone()
			return rest, time.FixedZone(name, offset)
		}
	}
	day, err := time.Parse(time.DateOnly, rest[:min(len(rest), len(time.DateOnly))])
	if err != nil {
		day = now
	}
	for _, days := range []int{-1, 2, -182, 182} { // an abbreviation may have had other offsets in other years
		if then, offset := day.AddDate(0, 0, days).In(now.Location()).Zone(); then == name {
			return rest, time.FixedZone(name, offset)
		}
	}
	return text, now.Location()
}

// twin returns the instant that reads as t by the clocks of so many days later; t if there is none.
// The two differ in the hour that repeats when summer time ends.
func twin(t time.Time, layout string, days int) time.Time {
	_, offset := t.Zone()
	_, then := t.AddDate(0, 0, days).Zone()
	other := t.Add(time.Duration(offset-then) * time.Second)
	if other.Format(layout) != t.Format(layout) {
		return t
	}
	return other
}
