package inodes

import "bfsd/internal/fsop"

// OrderSnapshots executes an operator's command, whose signature has been verified.
func (t *Table) OrderSnapshots(o *fsop.SnapshotOrder) fsop.Status {
	if s := t.State.Snapshots.mayOrder(o, t.State.SnapshotsVersion()); s != fsop.OK {
		return s
	}
	s := t.ChangeSnapshots()
	for _, name := range o.Delete {
		if l := s.Called(name); l != nil { // a name may be there twice
			t.deleteSnapshot(s, l)
		}
	}
	if o.Create != "" {
		t.takeSnapshot(s, o.Create, false)
	}
	if o.Schedule != nil {
		s.Schedule, s.Due = *o.Schedule, fsop.NextDue(*o.Schedule, t.State.WallTime())
	}
	s.Version++
	t.PutSnapshotsHead(s)
	return fsop.OK
}

func (s *snapshots) mayOrder(o *fsop.SnapshotOrder, version uint64) fsop.Status {
	if o.Replaces != version {
		return fsop.ENOTSYNC
	}
	if o.Create != "" && fsop.CheckSnapshotName(o.Create) != nil || o.Schedule != nil && o.Schedule.Check() != nil {
		return fsop.EINVAL
	}
	for _, name := range o.Delete {
		if s.Called(name) == nil {
			return fsop.ENOENT
		}
	}
	if o.Create == "" || s == nil {
		return fsop.OK
	}
	switch {
	case s.Called(o.Create) != nil:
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
			r.Snapshots = append(r.Snapshots, fsop.SnapshotInfo{Name: l.Name, Taken: l.Taken, Scheduled: l.Scheduled, Bytes: v.heldBy(l.ID)})
		}
	}
	if _, _, sweeps := v.nextSweep(); sweeps {
		r.Freeing = max(r.Freeing, 1)
	}
	return r
}

// CommandSnapshots executes an operator's command, whose signature has been verified.
func (t *Table) CommandSnapshots(c *fsop.SnapshotCommand) *fsop.CommandSnapshotsResult {
	r := new(fsop.CommandSnapshotsResult)
	switch {
	case c.Replaces != t.State.SnapshotsVersion():
		r.Status = fsop.ENOTSYNC
	case c.Keep != "":
		r.Status = t.keepSnapshot(c.Keep)
	case c.Directory != "":
		r.Status = t.nameSnapshotDir(c.Directory)
	case c.Cancel:
		if job, running := t.View().restore(); running {
			t.endRestore(&job, fsop.RestoreCancelled)
		}
	case c.Restore != nil:
		t.beginRestore(c.Restore, r)
	default:
		r.Status = fsop.EINVAL
	}
	if r.Status == fsop.OK {
		s := t.ChangeSnapshots()
		s.Version++
		t.PutSnapshotsHead(s)
	}
	return r
}

func (t *Table) keepSnapshot(name string) fsop.Status {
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

func (t *Table) nameSnapshotDir(name string) fsop.Status {
	if fsop.CheckSnapshotDir(name) != nil {
		return fsop.EINVAL
	}
	t.ChangeSnapshots().Directory = name
	t.tree.Put(DirectoryKey, []byte(name))
	t.effects.Invalidate() // copies must learn which lookups they cannot answer
	return fsop.OK
}

// DescribeSnapshots answers fsop.DescribeSnapshots.
func (v View) DescribeSnapshots(*fsop.DescribeSnapshots) *fsop.DescribeSnapshotsResult {
	job, running := v.restore()
	return &fsop.DescribeSnapshotsResult{
		Directory: v.State.Snapshots.dirName(), Order: v.restoreOrder(&job), Progress: job.Progress,
		Waiting: running && !v.State.roomToRestore(job.Wants), Free: v.State.Available(),
		TooLarge: running && !v.State.roomToRestore(need{Live: job.Wants.Live, Inodes: job.Wants.Inodes}),
	}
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
