package inodes

import "bfsd/internal/fsop"

// NeedsUpkeep reports whether Upkeep would have work at a time.
func (v View) NeedsUpkeep(now fsop.Time) bool {
	s := v.State
	deleted, _ := s.Snapshots.merging()
	_, _, sweeps := v.nextSweep()
	r, restoring := v.restore()
	return deleted != nil || sweeps || restoring && s.roomToRestore(r.Wants) || s.Snapshots.due(now) || s.quotas.counting() || s.exportQuotas.counting() ||
		s.removed.tickIsDue(s.LastAt(now)) || v.expired() != nil || v.inTheWay() != nil
}

// Upkeep executes fsop.Upkeep.
func (t *Table) Upkeep() *fsop.UpkeepResult {
	t.followSchedule()
	if deleted, _ := t.State.Snapshots.merging(); deleted != nil {
		t.Merge(t.Step())
	} else {
		t.continueSweeps(t.Step(), reach{})
	}
	t.continueRestore()
	t.eraseRemoved(View.expired, t.Step(), reach{})
	t.countFiles(4 * t.Step())
	return &fsop.UpkeepResult{More: t.View().NeedsUpkeep(t.State.WallTime())}
}
