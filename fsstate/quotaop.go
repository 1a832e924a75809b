package fsstate

import (
	"slices"

	"bfsd/internal/tree"
)

// SetQuota changes quotas. It takes effect with the operations that are ordered after it.
type SetQuota struct {
	Order     []byte // an encoded QuotaOrder
	Signature []byte // of an operator, on QuotaOrderDomain and then Order
}

// QuotaOrder is what an operator signs. Like a PolicyOrder it cannot be executed twice.
type QuotaOrder struct {
	Replaces uint64 // the version before
	Off      bool   // there are no quotas any more, and nothing is counted; the lists must be empty
	Users    []UserQuota
	Exports  []ExportQuota
}

// UserQuota is what a user may own. 0 means as much as EveryUser, and no limit for that one.
type UserQuota struct {
	UID      uint32
	MaxBytes uint64
	MaxFiles uint64
}

// ExportQuota is what may belong to an exported directory. 0 means no limit.
type ExportQuota struct {
	Path     string // as in the policy
	MaxBytes uint64
	MaxFiles uint64
}

// QuotaOrderDomain precedes the order in the signed message, so that the signature is valid for nothing else.
const QuotaOrderDomain = "bfsd/quota/1 "

// EncodeQuotaOrder returns the encoding of an order.
func EncodeQuotaOrder(o *QuotaOrder) []byte { return appendValue(nil, o) }

// SetQuotaResult answers SetQuota: EPERM if no operator signed the order, ENOTSYNC if it does not replace the version in force, EFBIG if it
// has too many quotas, EINVAL if it has any and ends quotas, ENOENT if a path is not exported.
type SetQuotaResult struct {
	Head
	Version uint64 // always the one in force
}

// GetQuota reads the quotas, and how much the users with numbers from From on own.
type GetQuota struct{ From uint32 }

// GetQuotaResult answers GetQuota: EPERM if it is from a gateway, which may not see all files.
type GetQuotaResult struct {
	Head
	Version  uint64
	On       bool   // there are quotas of users
	Counted  uint64 // how far the count of files has come, up to Last; quotas apply from then on
	Last     uint64
	MaxBytes uint64 // for EveryUser; 0: no limit
	MaxFiles uint64
	Users    []Owner     // by number
	More     bool        // there are others after these
	Exports  []ExportUse // all exported directories, if one has a quota
}

// ExportUse is how much belongs to an exported directory.
type ExportUse struct {
	Quota ExportQuota
	Bytes uint64
	Files uint64
}

// Owner is a user who owns files or has a quota.
type Owner struct {
	UserQuota UserQuota
	Bytes     uint64
	Files     uint64
}

// Kind implements Args.
func (*SetQuota) Kind() Kind { return KindSetQuota }

// Kind implements Args.
func (*GetQuota) Kind() Kind { return KindGetQuota }

func (a *SetQuota) check() *OpError {
	if len(a.Order) > quotaOrderMax || len(a.Signature) > signatureMax {
		return refuse(EBADOP, "quotas of %d bytes with a signature of %d", len(a.Order), len(a.Signature))
	}
	return nil
}

func (fs *FS) setQuota(a *SetQuota) *SetQuotaResult {
	q := fs.super.quotas
	r := &SetQuotaResult{Version: q.version}
	var o QuotaOrder
	if r.Status = fs.decodeOrder(QuotaOrderDomain, a.Order, a.Signature, &o); r.Status != OK {
		return r
	}
	switch {
	case o.Replaces != q.version:
		r.Status = ENOTSYNC
	case len(o.Users) > quotaUsersMax, len(o.Exports) > exportsMax:
		r.Status = EFBIG
	case o.Off && len(o.Users)+len(o.Exports) > 0:
		r.Status = EINVAL
	case slices.ContainsFunc(o.Exports, func(e ExportQuota) bool { return fs.view().exportedAt(e.Path) == 0 }):
		r.Status = ENOENT
	}
	if r.Status != OK {
		return r
	}
	if o.Off {
		fs.tree.DeleteRange(ownerKey(0), quotasKey)
		q = quotas{}
		fs.restartExportQuotas(nil)
	}
	for _, e := range o.Exports {
		fs.limitExport(e)
	}
	r.Version = o.Replaces + 1
	q.version = r.Version
	fs.limitUsers(q, o.Users)
	fs.countFiles(countedByOrder)
	return r
}

// limitUsers puts quotas in force.
func (fs *FS) limitUsers(q quotas, users []UserQuota) {
	for _, u := range users {
		q.on = true
		if u.UID == EveryUser {
			q.bytes, q.files = u.MaxBytes, u.MaxFiles
			continue
		}
		o := fs.view().owner(u.UID)
		o.bytesMax, o.filesMax = u.MaxBytes, u.MaxFiles
		fs.putOwnership(ownerKey(u.UID), o)
	}
	fs.putQuotas(q)
}

// quotaList returns all quotas in force, for another cluster.
func (v view) quotaList() (list []UserQuota) {
	if q := v.super.quotas; q.on {
		list = append(list, UserQuota{EveryUser, q.bytes, q.files})
	}
	v.Scan(ownerKey(0), ownerKey(EveryUser), func(k tree.Key, b []byte) bool {
		if o, ok := parseOwner(b); ok && (o.bytesMax > 0 || o.filesMax > 0) {
			list = append(list, UserQuota{uint32(k.Lo), o.bytesMax, o.filesMax})
		}
		return true
	})
	return slices.Clip(list)
}

func (v view) getQuota(a *GetQuota) *GetQuotaResult {
	q := v.super.quotas
	r := &GetQuotaResult{Version: q.version, On: q.on, Last: v.super.nextIno - 1, MaxBytes: q.bytes, MaxFiles: q.files}
	r.Counted, r.Exports = r.Last, v.exportUse()
	if q.on {
		r.Counted = min(r.Counted, q.counted)
	}
	if e := v.super.exportQuotas; e.on {
		r.Counted = min(r.Counted, e.counted)
	}
	v.Scan(ownerKey(a.From), ownerKey(EveryUser), func(k tree.Key, b []byte) bool {
		if r.More = len(r.Users) == quotaUsersMax; r.More {
			return false
		}
		if o, ok := parseOwner(b); ok {
			r.Users = append(r.Users, Owner{UserQuota{uint32(k.Lo), o.bytesMax, o.filesMax}, o.bytes, o.files})
		}
		return true
	})
	return r
}
