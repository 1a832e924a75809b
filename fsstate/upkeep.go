package fsstate

// Upkeep does a bounded part of the work that no user asks for: it takes the snapshot that is due, frees the room of deleted ones, goes on
// with a restore, and counts files for quotas. The state has no timers, so each replica's own front end sends it while Snapshot.NeedsUpkeep says so. It does nothing
// before its time, so anybody may send it, and faulty replicas cannot hold it up.
type Upkeep struct{}

// UpkeepResult answers Upkeep.
type UpkeepResult struct {
	Head
	More bool // work is left
}

// Kind implements Args.
func (*Upkeep) Kind() Kind { return KindUpkeep }

// NeedsUpkeep reports whether an Upkeep at a time would have work.
func (s *Snapshot) NeedsUpkeep(now Time) bool { return s.view().needsUpkeep(now) }

func (v view) needsUpkeep(now Time) bool {
	s := v.super
	deleted, _ := s.snapshots.merging()
	_, _, sweeps := v.nextSweep()
	r, restoring := v.restore()
	return deleted != nil || sweeps || restoring && s.roomToRestore(r.Wants) || s.snapshots.due(now) || s.quotas.counting() || s.exportQuotas.counting()
}

func (fs *FS) upkeep() *UpkeepResult {
	fs.followSchedule()
	if deleted, _ := fs.super.snapshots.merging(); deleted != nil {
		fs.merge(fs.step())
	} else {
		fs.continueSweeps(fs.step())
	}
	fs.continueRestore()
	fs.countFiles(4 * fs.step())
	return &UpkeepResult{More: fs.view().needsUpkeep(fs.super.wallTime())}
}
