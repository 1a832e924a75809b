package inodes

import (
	"fmt"
	"slices"

	"bfsd/internal/fsop"
)

// due reports whether the schedule wants a snapshot. It also does if clocks were more than an hour
// ahead and have been set right.
func (s *snapshots) due(now fsop.Time) bool {
	return s != nil && s.Due != 0 && (now >= s.Due || now < s.Due-fsop.Interval(s.Schedule)-fsop.Hour)
}

// beginSchedule gives the schedule of a new file system its first due time, once the state knows
// the time.
func (t *Table) beginSchedule() {
	if s := t.State.Snapshots; s != nil && s.Due == 0 && s.Schedule.Every > 0 {
		s = t.ChangeSnapshots()
		s.Due = fsop.NextDue(s.Schedule, t.State.WallTime())
		t.PutSnapshotsHead(s)
	}
}

// followSchedule takes the snapshot that is due, and deletes those that the schedule no longer
// keeps. After an outage it takes only one.
func (t *Table) followSchedule() {
	now := t.State.WallTime()
	if !t.State.Snapshots.due(now) {
		return
	}
	full := len(t.State.Snapshots.Layers) == fsop.LayersMax
	if deleted, _ := t.State.Snapshots.merging(); full && (deleted != nil || t.State.Rules < fsop.RulesRestore) { // merge makes room first
		return
	}
	s, name := t.ChangeSnapshots(), NameAt(now)
	for n := 2; s.Called(name) != nil && t.State.Rules >= fsop.RulesRestore; n++ { // clocks were set back
		name = fmt.Sprintf("%s-%d", NameAt(now), n)
	}
	if s.Called(name) == nil && !full {
		t.takeSnapshot(s, name, true)
	}
	var scheduled []*Layer // the newest first
	var times []fsop.Time
	for i := range slices.Backward(s.Layers) {
		if l := &s.Layers[i]; l.Scheduled && !l.Deleted {
			scheduled, times = append(scheduled, l), append(times, l.Taken)
		}
	}
	stays := fsop.Keeps(s.Schedule, times)
	if t.State.Rules >= fsop.RulesRestore {
		stays = fsop.Retains(s.Schedule, times, now)
	}
	restore, restoring := t.View().restore()
	for i, l := range scheduled {
		if !stays[i] && (!restoring || restore.Layer != l.ID) {
			t.deleteSnapshot(s, l)
		}
	}
	s.Due = fsop.NextDue(s.Schedule, now)
	t.PutSnapshotsHead(s)
}

// NameAt returns the name of a scheduled snapshot: date and time in UTC, such as 2026-12-21-1300.
// Package time is not for deterministic code.
func NameAt(t fsop.Time) string {
	days, year, month := t/fsop.Day, 1970, 1
	leap := func() fsop.Time {
		if year%4 == 0 && (year%100 != 0 || year%400 == 0) {
			return 1
		}
		return 0
	}
	for ; days >= 365+leap(); year++ {
		days -= 365 + leap()
	}
	for _, length := range [...]fsop.Time{31, 28 + leap(), 31, 30, 31, 30, 31, 31, 30, 31, 30} {
		if days < length {
			break
		}
		days, month = days-length, month+1
	}
	return fmt.Sprintf("%04d-%02d-%02d-%02d%02d", year, month, days+1, t%fsop.Day/fsop.Hour, t%fsop.Hour/fsop.Minute)
}
