package auditlog

import (
	"cmp"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// notice lets the records up to a day expire from a time on. Nobody can tell a wrong clock from an
// outage, so each day gets an hour's notice, one after the other. Then a clock that is far ahead
// costs nothing in its first hour, and one day's records in each further one.
type notice struct{ day, due fsop.Time }

func (v View) notice() notice {
	var day, due uint64
	layout.GetNumbers(v.Reader, noticeKey, &day, &due)
	return notice{fsop.Time(day), fsop.Time(due)}
}

func (t *Table) putNotice(n notice) {
	if t.State.FeatureLevel >= fsop.LevelLastingAuditLog && n != t.View().notice() {
		t.Keys.Put(noticeKey, layout.AppendNumbers(nil, new(uint64(n.day)), new(uint64(n.due))))
	}
}

// nextNotice returns the notice that should be in force at a time.
func (v View) nextNotice(now fsop.Time) notice {
	n := v.notice()
	if v.State.FeatureLevel < fsop.LevelLastingAuditLog || now < n.due-fsop.Day { // a wrong clock gave it
		return notice{}
	}
	oldest := now / fsop.Day
	for s := range v.sources {
		oldest = min(oldest, v.oldestDay(s, now))
	}
	if n.day < oldest && oldest <= v.lastOldDay(now) {
		return notice{oldest, now + fsop.Hour}
	}
	return n
}

// lastOldDay returns the last day whose records are too old.
func (v View) lastOldDay(now fsop.Time) fsop.Time {
	return now/fsop.Day - fsop.Time(v.Head.Settings.Days) - 1
}

// oldestDay returns the day of a source's oldest chunk, or else of the note of its losses.
func (v View) oldestDay(s source, now fsop.Time) fsop.Time {
	_, newest := v.chunk(s.id, s.first)
	if newest.Time > now+fsop.Day { // clocks were set back since
		newest.Time = v.State.TimeOfDay(fsop.Time(newest.Number))
	}
	return cmp.Or(newest.Time, fsop.Time(s.until)) / fsop.Day
}

// expired reports whether a source's oldest day must go.
func (v View) expired(s source, now fsop.Time) bool {
	day, n := v.oldestDay(s, now), v.notice()
	noticed := v.State.FeatureLevel < fsop.LevelLastingAuditLog || (day <= n.day && now >= n.due)
	return noticed && day <= v.lastOldDay(now)
}
