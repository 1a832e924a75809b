package fsstate

import "bfsd/internal/core/fsop"

// Operations and results are defined and documented in bfsd/internal/core/fsop.
//
//nolint:revive // see there
type (
	Access                  = fsop.Access
	AccessResult            = fsop.AccessResult
	Allocate                = fsop.Allocate
	Answer                  = fsop.Answer
	Args                    = fsop.Args
	Arrival                 = fsop.Arrival
	Attr                    = fsop.Attr
	ChangeLedger            = fsop.ChangeLedger
	ChangeLedgerResult      = fsop.ChangeLedgerResult
	ChangedFile             = fsop.ChangedFile
	ChangedName             = fsop.ChangedName
	CommandSnapshots        = fsop.CommandSnapshots
	CommandSnapshotsResult  = fsop.CommandSnapshotsResult
	Configuration           = fsop.Configuration
	Conn                    = fsop.Conn
	CopyRange               = fsop.CopyRange
	Create                  = fsop.Create
	CreateHow               = fsop.CreateHow
	CreateResult            = fsop.CreateResult
	Cred                    = fsop.Cred
	Cursor                  = fsop.Cursor
	Deallocate              = fsop.Deallocate
	DescribeSnapshots       = fsop.DescribeSnapshots
	DescribeSnapshotsResult = fsop.DescribeSnapshotsResult
	DiffSnapshots           = fsop.DiffSnapshots
	DiffSnapshotsResult     = fsop.DiffSnapshotsResult
	DirEntry                = fsop.DirEntry
	DirLimit                = fsop.DirLimit
	Export                  = fsop.Export
	ExportEntry             = fsop.ExportEntry
	ExportQuota             = fsop.ExportQuota
	ExportUse               = fsop.ExportUse
	FileRef                 = fsop.FileRef
	FileType                = fsop.FileType
	FindRemoved             = fsop.FindRemoved
	FrontEnd                = fsop.FrontEnd
	GetAttr                 = fsop.GetAttr
	GetAttrResult           = fsop.GetAttrResult
	GetKeys                 = fsop.GetKeys
	GetKeysResult           = fsop.GetKeysResult
	GetLedger               = fsop.GetLedger
	GetLedgerResult         = fsop.GetLedgerResult
	GetPolicy               = fsop.GetPolicy
	GetPolicyResult         = fsop.GetPolicyResult
	GetQuota                = fsop.GetQuota
	GetQuotaResult          = fsop.GetQuotaResult
	GetSettings             = fsop.GetSettings
	GetSettingsResult       = fsop.GetSettingsResult
	GetSnapshots            = fsop.GetSnapshots
	GetSnapshotsResult      = fsop.GetSnapshotsResult
	GetXattr                = fsop.GetXattr
	GetXattrResult          = fsop.GetXattrResult
	GrantAnswer             = fsop.GrantAnswer
	Handle                  = fsop.Handle
	Head                    = fsop.Head
	Holding                 = fsop.Holding
	Judge                   = fsop.Judge
	KeepRemoved             = fsop.KeepRemoved
	KeyOrder                = fsop.KeyOrder
	Kind                    = fsop.Kind
	Ledger                  = fsop.Ledger
	Link                    = fsop.Link
	LinkResult              = fsop.LinkResult
	ListExports             = fsop.ListExports
	ListExportsResult       = fsop.ListExportsResult
	ListNames               = fsop.ListNames
	ListNamesResult         = fsop.ListNamesResult
	ListXattrs              = fsop.ListXattrs
	ListXattrsResult        = fsop.ListXattrsResult
	Lock                    = fsop.Lock
	LockAnswer              = fsop.LockAnswer
	LockCancel              = fsop.LockCancel
	LockClient              = fsop.LockClient
	LockClientInfo          = fsop.LockClientInfo
	LockClients             = fsop.LockClients
	LockClientsResult       = fsop.LockClientsResult
	LockForget              = fsop.LockForget
	LockGrant               = fsop.LockGrant
	LockGrants              = fsop.LockGrants
	LockGrantsResult        = fsop.LockGrantsResult
	LockHeld                = fsop.LockHeld
	LockHeldResult          = fsop.LockHeldResult
	LockHolder              = fsop.LockHolder
	LockLife                = fsop.LockLife
	LockLives               = fsop.LockLives
	LockLivesResult         = fsop.LockLivesResult
	LockOwner               = fsop.LockOwner
	LockRange               = fsop.LockRange
	LockRelease             = fsop.LockRelease
	LockRenew               = fsop.LockRenew
	LockResult              = fsop.LockResult
	LockTest                = fsop.LockTest
	LockTestResult          = fsop.LockTestResult
	Lookup                  = fsop.Lookup
	LookupResult            = fsop.LookupResult
	Member                  = fsop.Member
	MemberKey               = fsop.MemberKey
	MemberKeys              = fsop.MemberKeys
	Mkdir                   = fsop.Mkdir
	Mknod                   = fsop.Mknod
	Observe                 = fsop.Observe
	ObserveResult           = fsop.ObserveResult
	Op                      = fsop.Op
	OpError                 = fsop.OpError
	Owner                   = fsop.Owner
	Policy                  = fsop.Policy
	PolicyOrder             = fsop.PolicyOrder
	PreAttr                 = fsop.PreAttr
	QuotaOrder              = fsop.QuotaOrder
	RangeResult             = fsop.RangeResult
	Read                    = fsop.Read
	ReadDir                 = fsop.ReadDir
	ReadDirResult           = fsop.ReadDirResult
	ReadLink                = fsop.ReadLink
	ReadLinkResult          = fsop.ReadLinkResult
	ReadResult              = fsop.ReadResult
	Relative                = fsop.Relative
	Remove                  = fsop.Remove
	RemoveResult            = fsop.RemoveResult
	RemoveXattr             = fsop.RemoveXattr
	RemovedResult           = fsop.RemovedResult
	Rename                  = fsop.Rename
	RenameResult            = fsop.RenameResult
	Resized                 = fsop.Resized
	Resolve                 = fsop.Resolve
	RestoreOrder            = fsop.RestoreOrder
	RestoreProgress         = fsop.RestoreProgress
	RestoreState            = fsop.RestoreState
	Result                  = fsop.Result
	Rmdir                   = fsop.Rmdir
	Rules                   = fsop.Rules
	RulesError              = fsop.RulesError
	Schedule                = fsop.Schedule
	Seed                    = fsop.Seed
	Seek                    = fsop.Seek
	SeekResult              = fsop.SeekResult
	SetAttr                 = fsop.SetAttr
	SetAttrResult           = fsop.SetAttrResult
	SetAttrs                = fsop.SetAttrs
	SetKey                  = fsop.SetKey
	SetKeyResult            = fsop.SetKeyResult
	SetPolicy               = fsop.SetPolicy
	SetPolicyResult         = fsop.SetPolicyResult
	SetQuota                = fsop.SetQuota
	SetQuotaResult          = fsop.SetQuotaResult
	SetSettings             = fsop.SetSettings
	SetSettingsResult       = fsop.SetSettingsResult
	SetSnapshots            = fsop.SetSnapshots
	SetSnapshotsResult      = fsop.SetSnapshotsResult
	SetTime                 = fsop.SetTime
	SetXattr                = fsop.SetXattr
	Settings                = fsop.Settings
	SettingsOrder           = fsop.SettingsOrder
	Share                   = fsop.Share
	SnapshotCommand         = fsop.SnapshotCommand
	SnapshotInfo            = fsop.SnapshotInfo
	SnapshotOrder           = fsop.SnapshotOrder
	Squash                  = fsop.Squash
	StatFS                  = fsop.StatFS
	StatFSResult            = fsop.StatFSResult
	Status                  = fsop.Status
	Symlink                 = fsop.Symlink
	Time                    = fsop.Time
	TimeHow                 = fsop.TimeHow
	Unlock                  = fsop.Unlock
	Unshare                 = fsop.Unshare
	Upkeep                  = fsop.Upkeep
	UpkeepResult            = fsop.UpkeepResult
	UserQuota               = fsop.UserQuota
	VoteRoom                = fsop.VoteRoom
	VoteRoomResult          = fsop.VoteRoomResult
	VoteSettings            = fsop.VoteSettings
	VoteSettingsResult      = fsop.VoteSettingsResult
	Wcc                     = fsop.Wcc
	WeighSnapshots          = fsop.WeighSnapshots
	WeighSnapshotsResult    = fsop.WeighSnapshotsResult
	Weight                  = fsop.Weight
	Write                   = fsop.Write
	WriteResult             = fsop.WriteResult
	Xattr                   = fsop.Xattr
	XattrHow                = fsop.XattrHow
)

// The constants of bfsd/internal/core/fsop.
const (
	AccessDelete          = fsop.AccessDelete
	AccessExecute         = fsop.AccessExecute
	AccessExtend          = fsop.AccessExtend
	AccessLookup          = fsop.AccessLookup
	AccessModify          = fsop.AccessModify
	AccessRead            = fsop.AccessRead
	AccessXattrList       = fsop.AccessXattrList
	AccessXattrRead       = fsop.AccessXattrRead
	AccessXattrWrite      = fsop.AccessXattrWrite
	E2BIG                 = fsop.E2BIG
	EACCES                = fsop.EACCES
	EAGAIN                = fsop.EAGAIN
	EBADCOOKIE            = fsop.EBADCOOKIE
	EBADOP                = fsop.EBADOP
	EBADTYPE              = fsop.EBADTYPE
	EDEADLK               = fsop.EDEADLK
	EDQUOT                = fsop.EDQUOT
	EEXIST                = fsop.EEXIST
	EFBIG                 = fsop.EFBIG
	EINVAL                = fsop.EINVAL
	EIO                   = fsop.EIO
	EISDIR                = fsop.EISDIR
	EMLINK                = fsop.EMLINK
	ENAMETOOLONG          = fsop.ENAMETOOLONG
	ENODATA               = fsop.ENODATA
	ENODEV                = fsop.ENODEV
	ENOENT                = fsop.ENOENT
	ENOLCK                = fsop.ENOLCK
	ENOSPC                = fsop.ENOSPC
	ENOTDIR               = fsop.ENOTDIR
	ENOTEMPTY             = fsop.ENOTEMPTY
	ENOTHELD              = fsop.ENOTHELD
	ENOTSUPP              = fsop.ENOTSUPP
	ENOTSYNC              = fsop.ENOTSYNC
	ENXIO                 = fsop.ENXIO
	EPERM                 = fsop.EPERM
	EROFS                 = fsop.EROFS
	ESTALE                = fsop.ESTALE
	EXDEV                 = fsop.EXDEV
	EveryUser             = fsop.EveryUser
	Exclusive             = fsop.Exclusive
	ExportListMax         = fsop.ExportListMax
	FirstGateway          = fsop.FirstGateway
	GrantAccepted         = fsop.GrantAccepted
	GrantRefused          = fsop.GrantRefused
	GrantSending          = fsop.GrantSending
	GrantUndelivered      = fsop.GrantUndelivered
	Guarded               = fsop.Guarded
	IOMax                 = fsop.IOMax
	KeptReplyMax          = fsop.KeptReplyMax
	KeyNumberMax          = fsop.KeyNumberMax
	KeyOrderDomain        = fsop.KeyOrderDomain
	KindAccess            = fsop.KindAccess
	KindAllocate          = fsop.KindAllocate
	KindChangeLedger      = fsop.KindChangeLedger
	KindCommandSnapshots  = fsop.KindCommandSnapshots
	KindCopyRange         = fsop.KindCopyRange
	KindCreate            = fsop.KindCreate
	KindDeallocate        = fsop.KindDeallocate
	KindDescribeSnapshots = fsop.KindDescribeSnapshots
	KindDiffSnapshots     = fsop.KindDiffSnapshots
	KindFindRemoved       = fsop.KindFindRemoved
	KindGetAttr           = fsop.KindGetAttr
	KindGetKeys           = fsop.KindGetKeys
	KindGetLedger         = fsop.KindGetLedger
	KindGetPolicy         = fsop.KindGetPolicy
	KindGetQuota          = fsop.KindGetQuota
	KindGetSettings       = fsop.KindGetSettings
	KindGetSnapshots      = fsop.KindGetSnapshots
	KindGetXattr          = fsop.KindGetXattr
	KindKeepRemoved       = fsop.KindKeepRemoved
	KindLink              = fsop.KindLink
	KindListExports       = fsop.KindListExports
	KindListNames         = fsop.KindListNames
	KindListXattrs        = fsop.KindListXattrs
	KindLock              = fsop.KindLock
	KindLockAnswer        = fsop.KindLockAnswer
	KindLockCancel        = fsop.KindLockCancel
	KindLockClients       = fsop.KindLockClients
	KindLockForget        = fsop.KindLockForget
	KindLockGrants        = fsop.KindLockGrants
	KindLockHeld          = fsop.KindLockHeld
	KindLockLives         = fsop.KindLockLives
	KindLockRelease       = fsop.KindLockRelease
	KindLockRenew         = fsop.KindLockRenew
	KindLockTest          = fsop.KindLockTest
	KindLookup            = fsop.KindLookup
	KindMkdir             = fsop.KindMkdir
	KindMknod             = fsop.KindMknod
	KindNone              = fsop.KindNone
	KindObserve           = fsop.KindObserve
	KindRead              = fsop.KindRead
	KindReadDir           = fsop.KindReadDir
	KindReadLink          = fsop.KindReadLink
	KindRemove            = fsop.KindRemove
	KindRemoveXattr       = fsop.KindRemoveXattr
	KindRename            = fsop.KindRename
	KindResolve           = fsop.KindResolve
	KindRmdir             = fsop.KindRmdir
	KindSeek              = fsop.KindSeek
	KindSetAttr           = fsop.KindSetAttr
	KindSetKey            = fsop.KindSetKey
	KindSetPolicy         = fsop.KindSetPolicy
	KindSetQuota          = fsop.KindSetQuota
	KindSetSettings       = fsop.KindSetSettings
	KindSetSnapshots      = fsop.KindSetSnapshots
	KindSetXattr          = fsop.KindSetXattr
	KindShare             = fsop.KindShare
	KindStatFS            = fsop.KindStatFS
	KindSymlink           = fsop.KindSymlink
	KindUnlock            = fsop.KindUnlock
	KindUnshare           = fsop.KindUnshare
	KindUpkeep            = fsop.KindUpkeep
	KindVoteRoom          = fsop.KindVoteRoom
	KindVoteSettings      = fsop.KindVoteSettings
	KindWeighSnapshots    = fsop.KindWeighSnapshots
	KindWrite             = fsop.KindWrite
	LabelSize             = fsop.LabelSize
	LinkMax               = fsop.LinkMax
	LocalFrontEnd         = fsop.LocalFrontEnd
	LockExpiry            = fsop.LockExpiry
	LockForgetMax         = fsop.LockForgetMax
	LockLapsed            = fsop.LockLapsed
	LockLease             = fsop.LockLease
	LockLeased            = fsop.LockLeased
	LockNameMax           = fsop.LockNameMax
	LockSilence           = fsop.LockSilence
	NameMax               = fsop.NameMax
	NoFrontEnd            = fsop.NoFrontEnd
	NoNames               = fsop.NoNames
	OK                    = fsop.OK
	ObserveMax            = fsop.ObserveMax
	PageSize              = fsop.PageSize
	PathMax               = fsop.PathMax
	PolicyOrderDomain     = fsop.PolicyOrderDomain
	QuotaOrderDomain      = fsop.QuotaOrderDomain
	RestoreCancelled      = fsop.RestoreCancelled
	RestoreDone           = fsop.RestoreDone
	RestoreNone           = fsop.RestoreNone
	RestoreOverdraft      = fsop.RestoreOverdraft
	RestorePlacing        = fsop.RestorePlacing
	RestoreRemoving       = fsop.RestoreRemoving
	RulesFirst            = fsop.RulesFirst
	RulesNewest           = fsop.RulesNewest
	ScheduleKeepsMax      = fsop.ScheduleKeepsMax
	SettingsOrderDomain   = fsop.SettingsOrderDomain
	ShareRead             = fsop.ShareRead
	ShareWrite            = fsop.ShareWrite
	SnapshotCommandDomain = fsop.SnapshotCommandDomain
	SnapshotDir           = fsop.SnapshotDir
	SnapshotNameMax       = fsop.SnapshotNameMax
	SnapshotOrderDomain   = fsop.SnapshotOrderDomain
	SnapshotsByHandMax    = fsop.SnapshotsByHandMax
	SquashAll             = fsop.SquashAll
	SquashNone            = fsop.SquashNone
	SquashRoot            = fsop.SquashRoot
	TimeClient            = fsop.TimeClient
	TimeKeep              = fsop.TimeKeep
	TimeServer            = fsop.TimeServer
	TypeBlock             = fsop.TypeBlock
	TypeChar              = fsop.TypeChar
	TypeDirectory         = fsop.TypeDirectory
	TypeFIFO              = fsop.TypeFIFO
	TypeNone              = fsop.TypeNone
	TypeRegular           = fsop.TypeRegular
	TypeSocket            = fsop.TypeSocket
	TypeSymlink           = fsop.TypeSymlink
	Unchecked             = fsop.Unchecked
	Unlimited             = fsop.Unlimited
	XattrCreate           = fsop.XattrCreate
	XattrEither           = fsop.XattrEither
	XattrReplace          = fsop.XattrReplace
)

// AppendArrival appends a, which precedes the encoded operation. It may be nil.
func AppendArrival(b []byte, a *Arrival) []byte { return fsop.AppendArrival(b, a) }

// CutArrival splits an operation from its arrival, nil if it has none.
func CutArrival(op []byte) (a *Arrival, rest []byte) { return fsop.CutArrival(op) }

// CutAnswer splits a result from its answer, nil if it has none because the rules in force know no
// arrivals.
func CutAnswer(b []byte) (a *Answer, result []byte) { return fsop.CutAnswer(b) }

// EncodeOp returns the canonical encoding of op, whose Args must not be nil.
func EncodeOp(op *Op) []byte { return fsop.EncodeOp(op) }

// AppendOp appends the canonical encoding of op to dst.
func AppendOp(dst []byte, op *Op) []byte { return fsop.AppendOp(dst, op) }

// DecodeOp decodes an operation and checks every limit that does not depend on the state. Errors
// are of type *OpError, with the status for the client; an operation that decodes but exceeds a
// limit is returned with the error. Write.Data may alias b.
func DecodeOp(b []byte) (*Op, error) { return fsop.DecodeOp(b) }

// EncodeResult returns the canonical encoding of r.
func EncodeResult(r Result) []byte { return fsop.EncodeResult(r) }

// DecodeResult decodes the result of an operation of the given kind. An encoding of a status alone
// decodes as a result of any kind. ReadResult.Data may alias b.
func DecodeResult(kind Kind, b []byte) (Result, error) { return fsop.DecodeResult(kind, b) }

// ServerSum returns what Op.Caller is for LockTest, LockCancel and Unlock: a checksum of the
// address that the client called, as in Lock.Server, or 0 if that is unknown.
func ServerSum(server string) uint32 { return fsop.ServerSum(server) }

// EncodeKeyOrder returns the encoding of an order.
func EncodeKeyOrder(o *KeyOrder) []byte { return fsop.EncodeKeyOrder(o) }

// NewResult returns a result that holds only a status, nil for an unknown kind.
func NewResult(kind Kind, s Status) Result { return fsop.NewResult(kind, s) }

// EncodePolicyOrder returns the encoding of an order, or an error if Execute would refuse it in any
// state.
func EncodePolicyOrder(o *PolicyOrder) ([]byte, error) { return fsop.EncodePolicyOrder(o) }

// EncodeQuotaOrder returns the encoding of an order.
func EncodeQuotaOrder(o *QuotaOrder) []byte { return fsop.EncodeQuotaOrder(o) }

// EncodeSettingsOrder returns the encoding of an order.
func EncodeSettingsOrder(o *SettingsOrder) []byte { return fsop.EncodeSettingsOrder(o) }

// EncodeSnapshotCommand returns the encoding of a command.
func EncodeSnapshotCommand(c *SnapshotCommand) []byte { return fsop.EncodeSnapshotCommand(c) }

// EncodeSnapshotOrder returns the encoding of an order.
func EncodeSnapshotOrder(o *SnapshotOrder) []byte { return fsop.EncodeSnapshotOrder(o) }

// CheckSnapshotName says why a snapshot cannot have a name. Names need no quotes in a shell, and do
// not look like options.
func CheckSnapshotName(name string) error { return fsop.CheckSnapshotName(name) }

// CheckSnapshotDir says why that directory cannot have a name.
func CheckSnapshotDir(name string) error { return fsop.CheckSnapshotDir(name) }
