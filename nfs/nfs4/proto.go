package nfs4

import (
	"fmt"

	"bfsd/nfs/nfs4/internal/clients"
)

// The RPC program and its version (RFC 8881 §18).
const (
	Program = 100003
	Version = 4
)

// Sizes and limits.
const (
	fhMax        = 128
	opaqueMax    = 1024 // of owners (NFS4_OPAQUE_LIMIT)
	verifierSize = 8
	otherSize    = 12 // of a stateid
	tagMax       = 1024
	bitmapMax    = 8       // words
	nameLimit    = 1 << 16 // on the wire: the file system has a limit of its own
	anyLen       = 1<<31 - 1
)

// op is the number of an operation (RFC 8881 §16.2).
type op uint32

// The operations.
const (
	opAccess            op = 3
	opClose             op = 4
	opCommit            op = 5
	opCreate            op = 6
	opGetAttr           op = 9
	opGetFH             op = 10
	opLink              op = 11
	opLock              op = 12
	opLockT             op = 13
	opLockU             op = 14
	opLookup            op = 15
	opLookupP           op = 16
	opNVerify           op = 17
	opOpen              op = 18
	opOpenDowngrade     op = 21
	opPutFH             op = 22
	opPutPubFH          op = 23
	opPutRootFH         op = 24
	opRead              op = 25
	opReadDir           op = 26
	opReadLink          op = 27
	opRemove            op = 28
	opRename            op = 29
	opRestoreFH         op = 31
	opSaveFH            op = 32
	opSecInfo           op = 33
	opSetAttr           op = 34
	opVerify            op = 37
	opWrite             op = 38
	opBackchannelCtl    op = 40
	opBindConnToSession op = 41
	opExchangeID        op = 42
	opCreateSession     op = 43
	opDestroySession    op = 44
	opFreeStateID       op = 45
	opGetDirDelegation  op = 46
	opSecInfoNoName     op = 52
	opSequence          op = 53
	opSetSSV            op = 54
	opTestStateID       op = 55
	opDestroyClientID   op = 57
	opReclaimComplete   op = 58

	// Of minor version 2 (RFC 7862 §15, RFC 8276 §8.4).
	opAllocate    op = 59
	opCopy        op = 60
	opDeallocate  op = 62
	opSeek        op = 69
	opGetXattr    op = 72
	opSetXattr    op = 73
	opListXattrs  op = 74
	opRemoveXattr op = 75

	opFirst   = opAccess
	opLast    = opRemoveXattr
	opIllegal = op(10044)
)

// String returns the RFC's name, and "OTHER" for operations that this server does not have.
func (o op) String() string {
	switch {
	case o == opIllegal:
		return "ILLEGAL"
	case o <= opLast && operations[o].name != "":
		return operations[o].name
	}
	return "OTHER"
}

// The statuses that this server returns. Package clients has those that only it decides on.
const (
	ok                   clients.Status = clients.OK
	errPerm              clients.Status = clients.ErrPerm
	errNoEnt             clients.Status = clients.ErrNoEnt
	errIO                clients.Status = 5
	errNXIO              clients.Status = 6
	errAccess            clients.Status = 13
	errExist             clients.Status = 17
	errXDev              clients.Status = 18
	errNotDir            clients.Status = 20
	errIsDir             clients.Status = 21
	errInval             clients.Status = clients.ErrInval
	errFBig              clients.Status = 27
	errNoSpc             clients.Status = 28
	errROFS              clients.Status = 30
	errMLink             clients.Status = 31
	errNameTooLong       clients.Status = 63
	errNotEmpty          clients.Status = 66
	errDQuot             clients.Status = 69
	errStale             clients.Status = clients.ErrStale
	errBadHandle         clients.Status = 10001
	errBadCookie         clients.Status = 10003
	errNotSupp           clients.Status = 10004
	errTooSmall          clients.Status = 10005
	errServerFault       clients.Status = 10006
	errBadType           clients.Status = 10007
	errDelay             clients.Status = clients.ErrDelay
	errSame              clients.Status = 10009
	errDenied            clients.Status = clients.ErrDenied
	errShareDenied       clients.Status = 10015
	errExpired           clients.Status = clients.ErrExpired
	errNoFileHandle      clients.Status = 10020
	errMinorVersMismatch clients.Status = 10021
	errBadStateID        clients.Status = clients.ErrBadStateID
	errNotSame           clients.Status = clients.ErrNotSame
	errSymlink           clients.Status = 10029
	errAttrNotSupp       clients.Status = 10032
	errReclaimBad        clients.Status = 10034
	errBadXDR            clients.Status = 10036
	errOpenMode          clients.Status = clients.ErrOpenMode
	errBadOwner          clients.Status = 10039
	errBadName           clients.Status = 10041
	errOpIllegal         clients.Status = 10044
	errDeadlock          clients.Status = 10045
	errSequencePos       clients.Status = 10064
	errOpNotInSession    clients.Status = 10071
	errSeqFalseRetry     clients.Status = clients.ErrSeqFalseRetry
	errEncrAlgUnsupp     clients.Status = 10079
	errNotOnlyOp         clients.Status = 10081
	errWrongType         clients.Status = 10083
	errUnionNotSupp      clients.Status = 10090
	errNoXattr           clients.Status = 10095
	errXattrTooBig       clients.Status = 10096
)

var statusNames = map[clients.Status]string{
	ok: "OK", errPerm: "PERM", errNoEnt: "NOENT", errIO: "IO", errAccess: "ACCESS", errExist: "EXIST", errXDev: "XDEV", errNotDir: "NOTDIR",
	errIsDir: "ISDIR", errInval: "INVAL", errFBig: "FBIG", errNoSpc: "NOSPC", errROFS: "ROFS", errMLink: "MLINK", errNameTooLong: "NAMETOOLONG",
	errNotEmpty: "NOTEMPTY", errDQuot: "DQUOT", errStale: "STALE", errBadHandle: "BADHANDLE", errBadCookie: "BAD_COOKIE", errNotSupp: "NOTSUPP",
	errTooSmall: "TOOSMALL", errServerFault: "SERVERFAULT", errBadType: "BADTYPE", errDelay: "DELAY", errSame: "SAME", errDenied: "DENIED",
	errShareDenied: "SHARE_DENIED", clients.ErrNoGrace: "NO_GRACE", errNoFileHandle: "NOFILEHANDLE", errMinorVersMismatch: "MINOR_VERS_MISMATCH",
	clients.ErrStaleClientID: "STALE_CLIENTID", clients.ErrOldStateID: "OLD_STATEID", errBadStateID: "BAD_STATEID", errNotSame: "NOT_SAME", errSymlink: "SYMLINK",
	errAttrNotSupp: "ATTRNOTSUPP", errBadXDR: "BADXDR", clients.ErrLocksHeld: "LOCKS_HELD", errOpenMode: "OPENMODE", errBadOwner: "BADOWNER",
	errBadName: "BADNAME", errOpIllegal: "OP_ILLEGAL", errDeadlock: "DEADLOCK", clients.ErrBadSession: "BADSESSION", clients.ErrBadSlot: "BADSLOT",
	clients.ErrSeqMisordered: "SEQ_MISORDERED", errSequencePos: "SEQUENCE_POS", clients.ErrTooManyOps: "TOO_MANY_OPS",
	errOpNotInSession: "OP_NOT_IN_SESSION", clients.ErrClientIDBusy: "CLIENTID_BUSY", errSeqFalseRetry: "SEQ_FALSE_RETRY", errNotOnlyOp: "NOT_ONLY_OP",
	errWrongType: "WRONG_TYPE", errExpired: "EXPIRED", clients.ErrGrace: "GRACE", clients.ErrClientIDInUse: "CLID_INUSE", clients.ErrCompleteAlready: "COMPLETE_ALREADY",
	clients.ErrReqTooBig: "REQ_TOO_BIG", clients.ErrRepTooBig: "REP_TOO_BIG", clients.ErrRepTooBigToCache: "REP_TOO_BIG_TO_CACHE",
	errEncrAlgUnsupp: "ENCR_ALG_UNSUPP", errReclaimBad: "RECLAIM_BAD",
	errNXIO: "NXIO", errUnionNotSupp: "UNION_NOTSUPP", errNoXattr: "NOXATTR", errXattrTooBig: "XATTR2BIG",
}

// statusName returns the RFC's name without its prefix.
func statusName(s clients.Status) string {
	if name := statusNames[s]; name != "" {
		return name
	}
	return fmt.Sprintf("status %d", uint32(s))
}
