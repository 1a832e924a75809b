package admin

import (
	"fmt"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/auditlog"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/restore"
)

// NeedsUpkeep reports whether Upkeep would have work at a time.
func NeedsUpkeep(v auditlog.View, now fsop.Time) bool {
	_, restoring := restore.Running(v.View)
	return restoring || due(v.View, now) || v.HasChores(now) || v.NeedsUpkeep(now)
}

// Upkeep executes fsop.Upkeep.
func (t *Tables) Upkeep() *fsop.UpkeepResult {
	t.followSchedule()
	t.Files.FreeLayers()
	t.Restores.Continue()
	t.Files.Tidy()
	t.AuditLog.Upkeep()
	return &fsop.UpkeepResult{More: NeedsUpkeep(t.AuditLog.View(), t.Files.State.WallTime())}
}

// due reports whether the schedule wants a snapshot. It also does if clocks were more than an hour
// ahead and have been set right.
func due(v inodes.View, now fsop.Time) bool {
	s := v.State.Snapshots
	return s != nil && s.Due != 0 && (now >= s.Due || now < s.Due-fsop.Interval(s.Schedule)-fsop.Hour)
}

// followSchedule takes the snapshot that is due, and deletes those that the schedule no longer
// keeps. After an outage it takes only one.
func (t *Tables) followSchedule() {
	now := t.Files.State.WallTime()
	if !due(t.Files.View(), now) {
		return
	}
	full := len(t.Files.State.Snapshots.Layers) == fsop.LayersMax
	if deleted, _ := t.Files.State.Snapshots.Merging(); full && (deleted != nil || t.Files.State.FeatureLevel < fsop.LevelRestore) { // merge makes room first
		return
	}
	s, name := t.Files.ChangeSnapshots(), NameAt(now)
	for n := 2; s.Called(name) != nil && t.Files.State.FeatureLevel >= fsop.LevelRestore; n++ { // clocks were set back
		name = fmt.Sprintf("%s-%d", NameAt(now), n)
	}
	if s.Called(name) == nil && !full {
		t.Files.TakeSnapshot(s, name, true)
	}
	var scheduled []*inodes.Layer // the newest first
	var times []fsop.Time
	for i := range slices.Backward(s.Layers) {
		if l := &s.Layers[i]; l.Scheduled && !l.Deleted {
			scheduled, times = append(scheduled, l), append(times, l.Taken)
		}
	}
	stays := fsop.Keeps(s.Schedule, times)
	if t.Files.State.FeatureLevel >= fsop.LevelRestore {
		stays = fsop.Retains(s.Schedule, times, now)
	}
	restoring, _ := restore.Running(t.Files.View())
	for i, l := range scheduled {
		if !stays[i] && l.ID != restoring {
			t.Files.DeleteSnapshot(s, l)
		}
	}
	s.Due = fsop.NextDue(s.Schedule, now)
	t.Files.PutSnapshotsHead(s)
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
