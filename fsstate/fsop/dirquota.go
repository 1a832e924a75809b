package fsop

// LevelDirQuotas is the level from which any directory can have a quota.
const LevelDirQuotas FeatureLevel = 9

const (
	// DirQuotasMax bounds the directories with a quota, including those that have it by EachBytes or
	// EachFiles.
	DirQuotasMax = 1_000_000
	// DirQuotaDepthMax bounds the quotas that apply to a directory when it gets one, or when its
	// subdirectories do. Finding those below it would take a walk, so they do not count.
	DirQuotaDepthMax = 8
	// DirQuotasPerCommandMax bounds the directories in one command.
	DirQuotasPerCommandMax = 16
	// DirQuotasListedMax bounds the directories in one answer.
	DirQuotasListedMax = 256

	dirQuotaCommandMax = DirQuotasPerCommandMax * (PathMax + 64)
)

// SetDirQuota changes quotas of directories. Limits apply at once to what has been counted, and
// Upkeep counts the rest. A QuotaCommand with Off ends them all.
type SetDirQuota struct {
	Command   []byte // an encoded DirQuotaCommand
	Signature []byte // of an operator, on DirQuotaCommandDomain and then Command
}

// DirQuotaCommandDomain precedes the command in the signed message, so that the signature is valid for
// nothing else.
const DirQuotaCommandDomain = "bfsd/dirquota/1 "

// DirQuotaCommand is what an operator signs. It is executed whole or not at all, and never twice.
type DirQuotaCommand struct {
	Replaces uint64 // the version before, of all quotas: QuotaCommand has the same
	Dirs     []DirQuota
}

// DirQuota is what an operator has set for a directory. It replaces all four limits, and four zeros
// end the quota. That of an exported directory is the one that an ExportQuota sets.
type DirQuota struct {
	Path string // from the root, without symbolic links
	// The directory's own limits. 0 means the parent's limit for each subdirectory, or else none.
	// Unlimited means none in spite of the parent's.
	MaxBytes, MaxFiles uint64
	// The limits of each subdirectory, existing or future, unless it has such a limit of its own.
	// 0 means no limit. The count finds the existing ones: the operator sends no command for them.
	EachBytes, EachFiles uint64
}

// SetDirQuotaResult answers SetDirQuota:
//
//   - EPERM if no operator signed the command,
//   - ENOTSYNC if it does not replace the version in force,
//   - EFBIG if it has more than DirQuotasPerCommandMax directories,
//   - ENOENT, ENOTDIR, ENAMETOOLONG or EROFS if a path is missing, is no directory, is too long or
//     lies in a snapshot,
//   - ENOSPC if there would be more than DirQuotasMax quotas,
//   - EMLINK if a new one would lie below DirQuotaDepthMax others.
type SetDirQuotaResult struct {
	Head
	Version uint64 // always the one in force
	Refused uint32 // the index of the directory that the status is about
}

// ListDirQuotas reads the quotas of the directories with inode numbers from From on. With a Path,
// it reads only that directory's, and ignores From.
type ListDirQuotas struct {
	From uint64
	Path string
}

// ListDirQuotasResult answers ListDirQuotas: EPERM if it is from a gateway, which may not see all
// files. A bad Path gets the statuses of SetDirQuotaResult.
type ListDirQuotasResult struct {
	Head
	Version       uint64
	Counted, Last uint64   // how far the count has come; the sums are complete if both are equal
	Dirs          []DirUse // by inode number, with exports that have a limit; none if Path has no quota
	Next          uint64   // From for the rest; 0: there is none. A page may be short or empty
}

// DirUse is a directory with a quota, and how much it holds.
type DirUse struct {
	Ino   uint64
	Quota DirQuota // its Path is the present one; "" if that is longer than PathMax
	// The limits in force, which may be the parent's for each subdirectory. 0 means none.
	MaxBytes, MaxFiles uint64
	Bytes, Files       uint64
}

// NearlyFullPercent is the share of a limit from which a directory is nearly full.
const NearlyFullPercent = 90

// NearlyFull reports whether so much is NearlyFullPercent of a limit or more. 0 means no limit.
func NearlyFull(used, limit uint64) bool {
	spare := limit/100*(100-NearlyFullPercent) + limit%100*(100-NearlyFullPercent)/100
	return limit != 0 && used >= limit-spare
}

// Kind implements Args.
func (*SetDirQuota) Kind() Kind { return KindSetDirQuota }

// Kind implements Args.
func (*ListDirQuotas) Kind() Kind { return KindListDirQuotas }
