package fsop

// LevelHeld is the level from which
//
//   - each directory's quota has a sum of what only snapshots hold of it, which counts towards the
//     quota in the last part of the file system. That is on in a new state; SetHeld turns it on in others,
//   - a restore brings a directory back with its quota,
//   - a new limit for each subdirectory applies at once, and a small directory needs no count,
//   - StatFS shows the use of the innermost quota,
//   - the audit log records limits,
//   - SurveyQuotas and FindQuota exist.
//
// Caches are not concerned.
const LevelHeld FeatureLevel = 10

// SparedPart is the fraction of the file system in which snapshots count towards quotas.
const SparedPart = 8

// SetHeld decides whether snapshots count towards the quotas of directories.
type SetHeld struct {
	Command   []byte // an encoded HeldCommand
	Signature []byte // of an operator, on HeldCommandDomain and then Command
}

// HeldCommandDomain precedes the command in the signed message, so that the signature is valid for nothing else.
const HeldCommandDomain = "bfsd/heldquota/1 "

const heldCommandMax = 32

// HeldCommand is what an operator signs.
type HeldCommand struct {
	Replaces uint64 // as in DirQuotaCommand
	Counts   bool
}

// SetHeldResult answers SetHeld: EPERM if no operator signed the command, ENOTSYNC if it does not replace
// the version in force.
type SetHeldResult struct{ Head }

// SurveyQuotas reads the quotas of a directory and of those below it. Unlike ListDirQuotas it finds no
// paths, for which each page would search a large parent again: the operator reads each parent once,
// with ListNames.
type SurveyQuotas struct {
	Path  string // clean and absolute
	From  uint64 // 0, or the last result's Next
	Alone bool   // only the directory's own quota is wanted
}

// SurveyQuotasResult answers SurveyQuotas, with the statuses of ListDirQuotasResult.
type SurveyQuotasResult struct {
	Head
	Version       uint64
	Counted, Last uint64 // as in ListDirQuotasResult
	HeldCounts    bool
	Top           uint64       // the inode number of Path
	Dirs          []DirAccount // by inode number
	Ways          []DirParent  // lead from these up to Top, unless their paths would be too long
	Next          uint64       // 0: there is no more. A page may be short or empty
}

// DirAccount is a directory with a quota.
type DirAccount struct {
	Use     DirUse
	Held    uint64 // bytes that only snapshots hold
	Refused bool   // large writes fail because of them
}

// DirParent says where a directory is.
type DirParent struct{ Ino, Parent uint64 }

// FindQuota asks for the innermost quota that a directory is in. Hard links, and renames of
// directories, fail between two that are in different ones.
type FindQuota struct{ Dir Handle }

// FindQuotaResult answers FindQuota.
type FindQuotaResult struct {
	Head
	Top uint64 // the inode number of the quota's directory; 0: there is none
}

// QuotaRisks counts the quotas of directories that an operator should look at.
type QuotaRisks struct {
	Refused   uint64 // as in DirAccount
	Unbounded uint64 // commands that limit bytes, but let one directory take all inodes
	Unguarded uint64 // limits of bytes for which snapshots do not count, because nobody has sent a SetHeld since the upgrade
}

// emptyFileMin is the least that an inode costs its directory, in bytes: a name of one letter.
const emptyFileMin = 32 + 1

// BoundsFiles reports whether a directory's limits keep it below so many inodes. 0 is no limit.
func BoundsFiles(maxBytes, maxFiles, inodes uint64) bool {
	return (maxFiles > 0 && maxFiles < inodes) || (maxBytes > 0 && maxBytes/emptyFileMin < inodes)
}

// Kind implements Args.
func (*SetHeld) Kind() Kind { return KindSetHeld }

// Kind implements Args.
func (*SurveyQuotas) Kind() Kind { return KindSurveyQuotas }

// Kind implements Args.
func (*FindQuota) Kind() Kind { return KindFindQuota }
