package inodes

import "bfsd/fsstate/fsop"

// MayTake checks whether an operator may take a snapshot with a valid name.
func (s *snapshots) MayTake(name string) fsop.Status {
	switch {
	case s == nil:
	case s.Called(name) != nil:
		return fsop.EEXIST
	case s.byHand() >= fsop.SnapshotsByHandMax:
		return fsop.EFBIG
	case len(s.Layers) == fsop.LayersMax:
		return fsop.EAGAIN
	}
	return fsop.OK
}

// GetSnapshots answers fsop.GetSnapshots.
func (v View) GetSnapshots() *fsop.GetSnapshotsResult {
	s := v.State.Snapshots
	if s == nil {
		return new(fsop.GetSnapshotsResult)
	}
	r := &fsop.GetSnapshotsResult{Version: s.Version, Schedule: s.Schedule, Due: s.Due, Bytes: v.State.Held}
	for i := range s.Layers {
		if l := &s.Layers[i]; l.Deleted {
			r.Freeing++
		} else {
			r.Snapshots = append(r.Snapshots, fsop.SnapshotInfo{Name: l.Name, Taken: l.Taken, Scheduled: l.Scheduled, Bytes: v.HeldBy(l.ID)})
		}
	}
	if _, _, sweeps := v.nextSweep(); sweeps {
		r.Freeing = max(r.Freeing, 1)
	}
	return r
}

// KeepSnapshot exempts a snapshot from the schedule. The caller stores the head.
func (t *Table) KeepSnapshot(name string) fsop.Status {
	switch l := t.State.Snapshots.Called(name); {
	case l == nil:
		return fsop.ENOENT
	case l.Scheduled && t.State.Snapshots.byHand() >= fsop.SnapshotsByHandMax:
		return fsop.EFBIG
	}
	l := t.ChangeSnapshots().Called(name)
	l.Scheduled = false
	t.tree.Put(layerKey(l.ID), fsop.AppendValue(nil, l))
	return fsop.OK
}

// NameSnapshotDir renames the hidden directory. The caller stores the head.
func (t *Table) NameSnapshotDir(name string) fsop.Status {
	if fsop.CheckSnapshotDir(name) != nil {
		return fsop.EINVAL
	}
	t.ChangeSnapshots().Directory = name
	t.tree.Put(DirectoryKey, []byte(name))
	t.effects.Invalidate() // copies must learn which lookups they cannot answer
	return fsop.OK
}

// SnapshotsVersion returns the number of commands about snapshots so far.
func (s *State) SnapshotsVersion() uint64 {
	if s.Snapshots == nil {
		return 0
	}
	return s.Snapshots.Version
}

// InitSnapshots gives a new file system its schedule, and the name of its hidden directory unless
// that is "". Both must be valid.
func (t *Table) InitSnapshots(schedule fsop.Schedule, directory string) {
	s := t.ChangeSnapshots()
	s.Schedule, s.Directory = schedule, directory
	t.PutSnapshotsHead(s)
	if directory != "" {
		t.tree.Put(DirectoryKey, []byte(directory))
	}
}

// UpgradeSchedule replaces the default schedule of earlier levels by that of the level in force.
// Any other schedule is an operator's choice, and stays.
func (t *Table) UpgradeSchedule(before fsop.FeatureLevel) {
	old, next := before.DefaultSchedule(), t.State.FeatureLevel.DefaultSchedule()
	isDefault := before.KnowSnapshots() && t.State.Snapshots != nil && t.State.Snapshots.Schedule == old
	if !isDefault || next == old {
		return
	}
	s := t.ChangeSnapshots()
	s.Schedule = next // with the same interval, so Due stays right
	t.PutSnapshotsHead(s)
}
