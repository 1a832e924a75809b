package inodes

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/accounts"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// ApplyQuotaCommand executes an operator's command, whose signature has been verified.
func (t *Table) ApplyQuotaCommand(o *fsop.QuotaCommand) fsop.Status {
	q := t.State.quotas
	switch {
	case o.Replaces != q.version:
		return fsop.ENOTSYNC
	case len(o.Users) > fsop.QuotaUsersMax, len(o.Exports) > fsop.ExportsMax:
		return fsop.EFBIG
	case o.Off && len(o.Users)+len(o.Exports) > 0:
		return fsop.EINVAL
	case slices.ContainsFunc(o.Exports, func(e fsop.ExportQuota) bool { return t.View().exportedAt(e.Path) == 0 }):
		return fsop.ENOENT
	}
	if o.Off {
		t.tree.DeleteRange(layout.OwnerKey(0), layout.QuotasKey)
		q = quotas{}
		t.restartExportQuotas(nil)
	}
	for _, e := range o.Exports {
		t.limitExport(e)
	}
	q.version = o.Replaces + 1
	t.limitUsers(q, o.Users)
	t.countFiles(CountedByCommand)
	return fsop.OK
}

// limitUsers puts quotas in force.
func (t *Table) limitUsers(q quotas, users []fsop.UserQuota) {
	for _, u := range users {
		q.on = true
		if u.UID == fsop.EveryUser {
			q.bytes, q.files = u.MaxBytes, u.MaxFiles
			continue
		}
		o := t.View().owner(u.UID)
		o.BytesMax, o.FilesMax = u.MaxBytes, u.MaxFiles
		t.putOwnership(layout.OwnerKey(u.UID), o)
	}
	t.putQuotas(q)
}

// quotaList returns all quotas in force, for another cluster.
func (v View) quotaList() (list []fsop.UserQuota) {
	if q := v.State.quotas; q.on {
		list = append(list, fsop.UserQuota{UID: fsop.EveryUser, MaxBytes: q.bytes, MaxFiles: q.files})
	}
	v.Scan(layout.OwnerKey(0), layout.OwnerKey(fsop.EveryUser), func(k tree.Key, b []byte) bool {
		if o, ok := layout.ParseOwner(b); ok && (o.BytesMax > 0 || o.FilesMax > 0) {
			list = append(list, fsop.UserQuota{UID: uint32(k.Lo), MaxBytes: o.BytesMax, MaxFiles: o.FilesMax})
		}
		return true
	})
	return slices.Clip(list)
}

// GetQuota answers fsop.GetQuota.
func (v View) GetQuota(a *fsop.GetQuota) *fsop.GetQuotaResult {
	q := v.State.quotas
	r := &fsop.GetQuotaResult{Version: q.version, On: q.on, Last: v.State.NextIno - 1, MaxBytes: q.bytes, MaxFiles: q.files}
	r.Counted, r.Exports = v.accountsCounted(r.Last), v.ExportUse()
	if q.on {
		r.Counted = min(r.Counted, q.counted)
	}
	if e := v.State.exportQuotas; e.on {
		r.Counted = min(r.Counted, e.counted)
	}
	v.Scan(layout.OwnerKey(a.From), layout.OwnerKey(fsop.EveryUser), func(k tree.Key, b []byte) bool {
		if r.More = len(r.Users) == fsop.QuotaUsersMax; r.More {
			return false
		}
		if o, ok := layout.ParseOwner(b); ok {
			r.Users = append(r.Users, fsop.Owner{UserQuota: fsop.UserQuota{UID: uint32(k.Lo), MaxBytes: o.BytesMax, MaxFiles: o.FilesMax}, Bytes: o.Bytes, Files: o.Files})
		}
		return true
	})
	return r
}

// QuotaVersion returns the number of commands about quotas so far.
func (s *State) QuotaVersion() uint64 { return s.quotas.version }

// QuotaLimits are the quotas of a state, for another one.
type QuotaLimits struct {
	version uint64
	users   []fsop.UserQuota
	exports []fsop.ExportUse
	dirs    []accounts.Configured
	held    heldRule
}

// QuotaLimits returns the quotas in force.
func (v View) QuotaLimits() QuotaLimits {
	r := QuotaLimits{version: v.State.quotas.version, users: v.quotaList(), exports: v.ExportUse(), held: v.State.heldRule}
	if v.State.Accounts.On {
		r.dirs = v.accounts().Configured()
	}
	return r
}

// AdoptQuotas puts another state's quotas in force. The table must have none, and its export policy
// must be set. Only accounts may have stayed, as they were in that state with the same inodes.
func (t *Table) AdoptQuotas(r QuotaLimits) {
	if len(r.users) > 0 {
		t.limitUsers(quotas{version: r.version}, r.users)
	}
	t.putHeldRule(r.held)
	t.State.Accounts = t.View().accounts().Head()
	if !t.State.Accounts.On {
		t.restartExportQuotas(r.exports)
		t.book.Adopt(r.dirs, t.contents())
	}
	t.countFiles(CountedByCommand)
}
