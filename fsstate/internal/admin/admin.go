package admin

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/auditlog"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/member"
	"bfsd/fsstate/internal/restore"
)

// Tables are the tables of one state.
type Tables struct {
	Files    *inodes.Table
	Members  *member.Table
	Exports  layout.Part // the keys of package export
	Restores restore.Restorer
	AuditLog *auditlog.Table

	// Execute runs a step of a proposal as if it had come by itself, with its record in the audit log.
	Execute func(via fsop.FrontEnd, args fsop.Args) fsop.Result
}

// SetAuditLog executes fsop.SetAuditLog.
func (t *Tables) SetAuditLog(a *fsop.SetAuditLog) *fsop.SetAuditLogResult {
	var o fsop.AuditLogCommand
	s := t.Members.DecodeCommand(fsop.AuditLogCommandDomain, a.Command, a.Signature, &o)
	if s == fsop.OK {
		s = t.AuditLog.Set(&o, t.Members.Command.By)
	}
	return &fsop.SetAuditLogResult{Head: fsop.Head{Status: s}}
}

// SetQuota executes fsop.SetQuota.
func (t *Tables) SetQuota(a *fsop.SetQuota) *fsop.SetQuotaResult {
	var o fsop.QuotaCommand
	s := t.Members.DecodeCommand(fsop.QuotaCommandDomain, a.Command, a.Signature, &o)
	if s == fsop.OK {
		s = t.Files.ApplyQuotaCommand(&o)
	}
	return &fsop.SetQuotaResult{Head: fsop.Head{Status: s}, Version: t.Files.State.QuotaVersion()}
}

// SetDirQuota executes fsop.SetDirQuota.
func (t *Tables) SetDirQuota(a *fsop.SetDirQuota) *fsop.SetDirQuotaResult {
	var o fsop.DirQuotaCommand
	refused, s := 0, t.Members.DecodeCommand(fsop.DirQuotaCommandDomain, a.Command, a.Signature, &o)
	if s == fsop.OK {
		t.Members.Command.Command = auditlog.DirQuotaChanges(t.Files.View(), &o)
		refused, s = t.Files.ApplyDirQuotaCommand(&o)
	}
	return &fsop.SetDirQuotaResult{Head: fsop.Head{Status: s}, Version: t.Files.State.QuotaVersion(), Refused: uint32(refused)}
}

// SetHeld executes fsop.SetHeld.
func (t *Tables) SetHeld(a *fsop.SetHeld) *fsop.SetHeldResult {
	var o fsop.HeldCommand
	s := t.Members.DecodeCommand(fsop.HeldCommandDomain, a.Command, a.Signature, &o)
	if s == fsop.OK {
		s = t.Files.ApplyHeldCommand(&o)
	}
	return &fsop.SetHeldResult{Head: fsop.Head{Status: s}}
}

// SetSnapshots executes fsop.SetSnapshots.
func (t *Tables) SetSnapshots(a *fsop.SetSnapshots) *fsop.SetSnapshotsResult {
	var o fsop.SnapshotSetCommand
	s := t.Members.DecodeCommand(fsop.SnapshotSetCommandDomain, a.Command, a.Signature, &o)
	if s == fsop.OK {
		s = t.applySnapshotCommand(&o)
	}
	return &fsop.SetSnapshotsResult{Head: fsop.Head{Status: s}, Version: t.Files.State.SnapshotsVersion()}
}

// applySnapshotCommand executes an operator's command, whose signature has been verified.
func (t *Tables) applySnapshotCommand(o *fsop.SnapshotSetCommand) fsop.Status {
	before := t.Files.State.Snapshots
	switch {
	case o.Replaces != t.Files.State.SnapshotsVersion():
		return fsop.ENOTSYNC
	case o.Create != "" && fsop.CheckSnapshotName(o.Create) != nil, o.Schedule != nil && o.Schedule.Check() != nil:
		return fsop.EINVAL
	case slices.ContainsFunc(o.Delete, func(name string) bool { return before.Called(name) == nil }):
		return fsop.ENOENT
	case o.Create != "" && before.MayTake(o.Create) != fsop.OK:
		return before.MayTake(o.Create)
	}
	s := t.Files.ChangeSnapshots()
	for _, name := range o.Delete {
		if l := s.Called(name); l != nil { // a name may be there twice
			t.Files.DeleteSnapshot(s, l)
		}
	}
	if o.Create != "" {
		t.Files.TakeSnapshot(s, o.Create, false)
	}
	if o.Schedule != nil {
		s.Schedule, s.Due = *o.Schedule, fsop.NextDue(*o.Schedule, t.Files.State.WallTime())
	}
	s.Version++
	t.Files.PutSnapshotsHead(s)
	return fsop.OK
}

// CommandSnapshots executes fsop.CommandSnapshots.
func (t *Tables) CommandSnapshots(a *fsop.CommandSnapshots) *fsop.CommandSnapshotsResult {
	var c fsop.SnapshotCommand
	r := new(fsop.CommandSnapshotsResult)
	r.Status = t.Members.DecodeCommand(fsop.SnapshotCommandDomain, a.Command, a.Signature, &c)
	switch {
	case r.Status != fsop.OK:
	case c.Replaces != t.Files.State.SnapshotsVersion():
		r.Status = fsop.ENOTSYNC
	case c.Keep != "":
		r.Status = t.Files.KeepSnapshot(c.Keep)
	case c.Directory != "":
		r.Status = t.Files.NameSnapshotDir(c.Directory)
	case c.Cancel:
		t.Restores.Cancel()
	case c.Restore != nil:
		t.Restores.Start(c.Restore, r)
	default:
		r.Status = fsop.EINVAL
	}
	if r.Status == fsop.OK {
		s := t.Files.ChangeSnapshots()
		s.Version++
		t.Files.PutSnapshotsHead(s)
	}
	return r
}
