package layout

import "bfsd/internal/base/tree"

// Ownership is how much a user owns, and may own. 0 means as much as EveryUser.
type Ownership struct {
	Bytes, Files, BytesMax, FilesMax uint64

	Links uint64 // the names of a user's files beyond the first of each; stored unless 0
}

// QuotasKey is the key of what all users' quotas have in common.
var QuotasKey = tree.Key{Hi: QuotaTag, Lo: 1 << 32}

// The keys of the truncated files that may grow back: beyond the file system's limit, beyond their
// owner's quota, and beyond those of their directories.
var (
	TruncationsKey       = tree.Key{Hi: QuotaTag, Lo: 1<<32 + 1}
	OwnerTruncationsKey  = tree.Key{Hi: QuotaTag, Lo: 1<<32 + 2}
	ExportTruncationsKey = tree.Key{Hi: QuotaTag, Lo: 1<<32 + 3}
)

// VacatedKey is the key of the names that open files have lost.
var VacatedKey = tree.Key{Hi: QuotaTag, Lo: 1<<32 + 4}

// HeldRuleKey is the key of whether snapshots count for the quotas of directories. It is the last of its tag.
var HeldRuleKey = tree.Key{Hi: QuotaTag, Lo: 1<<32 + 5}

// OwnerKey is the key of a user's ownership.
func OwnerKey(uid uint32) tree.Key { return tree.Key{Hi: QuotaTag, Lo: uint64(uid)} }

// AccountsKey is the key of what all quotas of exports and other directories have in common.
var AccountsKey = tree.Key{Hi: AccountTag}

// LabelKey is the key of the directory whose quota an inode counts for.
func LabelKey(ino uint64) tree.Key { return tree.Key{Hi: AccountTag, Lo: ino} }

// ExportKey is the key of an exported directory's ownership, and of any directory's account.
func ExportKey(dir uint64) tree.Key { return tree.Key{Hi: AccountTag, Lo: 1<<63 | dir} }

// Fields returns the stored numbers, in order.
func (o *Ownership) Fields() []*uint64 {
	return []*uint64{&o.Bytes, &o.Files, &o.BytesMax, &o.FilesMax, &o.Links}[:4+min(o.Links, 1)]
}

// ParseOwner reads the record of an ownership.
func ParseOwner(b []byte) (o Ownership, ok bool) {
	ok = ParseNumbers(b, o.Fields()...) || ParseNumbers(b, append(o.Fields(), &o.Links)...)
	return o, ok
}
