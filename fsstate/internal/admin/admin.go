package admin

import (
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/member"
	"bfsd/internal/fsop"
)

// Tables are the tables of one state.
type Tables struct {
	Files   *inodes.Table
	Members *member.Table
	Exports layout.Part // the keys of package export
}

// SetQuota executes fsop.SetQuota.
func (t *Tables) SetQuota(a *fsop.SetQuota) *fsop.SetQuotaResult {
	var o fsop.QuotaOrder
	s := t.Members.DecodeOrder(fsop.QuotaOrderDomain, a.Order, a.Signature, &o)
	if s == fsop.OK {
		s = t.Files.OrderQuotas(&o)
	}
	return &fsop.SetQuotaResult{Head: fsop.Head{Status: s}, Version: t.Files.State.QuotaVersion()}
}

// SetSnapshots executes fsop.SetSnapshots.
func (t *Tables) SetSnapshots(a *fsop.SetSnapshots) *fsop.SetSnapshotsResult {
	var o fsop.SnapshotOrder
	s := t.Members.DecodeOrder(fsop.SnapshotOrderDomain, a.Order, a.Signature, &o)
	if s == fsop.OK {
		s = t.Files.OrderSnapshots(&o)
	}
	return &fsop.SetSnapshotsResult{Head: fsop.Head{Status: s}, Version: t.Files.State.SnapshotsVersion()}
}

// CommandSnapshots executes fsop.CommandSnapshots.
func (t *Tables) CommandSnapshots(a *fsop.CommandSnapshots) *fsop.CommandSnapshotsResult {
	var c fsop.SnapshotCommand
	if s := t.Members.DecodeOrder(fsop.SnapshotCommandDomain, a.Command, a.Signature, &c); s != fsop.OK {
		return &fsop.CommandSnapshotsResult{Head: fsop.Head{Status: s}}
	}
	return t.Files.CommandSnapshots(&c)
}
