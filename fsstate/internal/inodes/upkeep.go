package inodes

import "bfsd/fsstate/fsop"

// HasChores reports whether FreeLayers or Tidy would have work at a time.
func (v View) HasChores(now fsop.Time) bool {
	s := v.State
	deleted, _ := s.Snapshots.Merging()
	_, _, sweeps := v.nextSweep()
	return deleted != nil || sweeps || s.quotas.counting() || s.exportQuotas.counting() || s.Accounts.Counting() ||
		s.tickIsDue(s.LastAt(now)) || v.expired() != nil || v.inTheWay() != nil
}

// FreeLayers takes a step to free what no snapshot needs any more.
func (t *Table) FreeLayers() {
	if deleted, _ := t.State.Snapshots.Merging(); deleted != nil {
		t.Merge(t.Step())
	} else {
		t.continueSweeps(t.Step(), Reach{})
	}
}

// Tidy takes a step to erase expired removed files, and one to count files for quotas.
func (t *Table) Tidy() {
	t.eraseRemoved(View.expired, t.Step(), Reach{})
	t.countFiles(4 * t.Step())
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
