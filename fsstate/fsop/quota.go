package fsop

import "cmp"

const (
	// EveryUser stands for the users without a quota of their own, except the superuser.
	EveryUser = NoID
	// Unlimited is the quota of a user who may own as much as there is room for.
	Unlimited = ^uint64(0)

	// QuotaUsersMax bounds the users in one command, and in one answer.
	QuotaUsersMax   = 1000
	quotaCommandMax = 32 * QuotaUsersMax
)

// SetQuota changes quotas. It takes effect with the operations that are ordered after it.
type SetQuota struct {
	Command   []byte // an encoded QuotaCommand
	Signature []byte // of an operator, on QuotaCommandDomain and then Command
}

// QuotaCommand is what an operator signs. Like a PolicyCommand it cannot be executed twice.
type QuotaCommand struct {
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

// QuotaCommandDomain precedes the command in the signed message, so that the signature is valid for
// nothing else.
const QuotaCommandDomain = "bfsd/quota/1 "

// EncodeQuotaCommand returns the encoding of a command.
func EncodeQuotaCommand(o *QuotaCommand) []byte { return AppendValue(nil, o) }

// SetQuotaResult answers SetQuota: EPERM if no operator signed the command, ENOTSYNC if it does not
// replace the version in force, EFBIG if it has too many quotas, EINVAL if it has any and ends
// quotas, ENOENT if a path is not exported.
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

// Limits returns the limits that apply to a user with a quota: the user's own, or else those for
// EveryUser, from which the superuser is exempt. 0 means no limit.
func (r *GetQuotaResult) Limits(q UserQuota) (bytes, files uint64) {
	bytes, files = q.MaxBytes, q.MaxFiles
	if q.UID != 0 {
		bytes, files = cmp.Or(bytes, r.MaxBytes), cmp.Or(files, r.MaxFiles)
	}
	return bytes % Unlimited, files % Unlimited
}
