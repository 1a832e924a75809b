package nfs4_test

import (
	"slices"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

// mayReturn reports whether an operation may return a status, by RFC 8881 §15.2. EPERM, which the RFC does not list for all operations
// that a sticky directory refuses, is allowed for those.
func mayReturn(number nfsv4.NfsOpnum4, s code) bool {
	const (
		access, inval, noEnt, exist, isDir, notDir = nfsv4.NFS4ERR_ACCESS, nfsv4.NFS4ERR_INVAL, nfsv4.NFS4ERR_NOENT, nfsv4.NFS4ERR_EXIST,
			nfsv4.NFS4ERR_ISDIR, nfsv4.NFS4ERR_NOTDIR

		symlink, wrongType = nfsv4.NFS4ERR_SYMLINK, nfsv4.NFS4ERR_WRONG_TYPE

		badID, oldID, expired = nfsv4.NFS4ERR_BAD_STATEID, nfsv4.NFS4ERR_OLD_STATEID, nfsv4.NFS4ERR_EXPIRED

		openMode, locked, grace, noGrace = nfsv4.NFS4ERR_OPENMODE, nfsv4.NFS4ERR_LOCKED, nfsv4.NFS4ERR_GRACE, nfsv4.NFS4ERR_NO_GRACE
	)
	always := []code{
		okay, nfsv4.NFS4ERR_BADXDR, nfsv4.NFS4ERR_DELAY, nfsv4.NFS4ERR_OP_NOT_IN_SESSION, nfsv4.NFS4ERR_REP_TOO_BIG,
		nfsv4.NFS4ERR_REP_TOO_BIG_TO_CACHE, nfsv4.NFS4ERR_REQ_TOO_BIG, nfsv4.NFS4ERR_SERVERFAULT, nfsv4.NFS4ERR_TOO_MANY_OPS,
	}
	handles := []code{nfsv4.NFS4ERR_NOFILEHANDLE, nfsv4.NFS4ERR_STALE}
	names := []code{access, inval, nfsv4.NFS4ERR_BADCHAR, nfsv4.NFS4ERR_BADNAME, nfsv4.NFS4ERR_NAMETOOLONG, notDir}
	changes := []code{nfsv4.NFS4ERR_ROFS, nfsv4.NFS4ERR_NOSPC, nfsv4.NFS4ERR_DQUOT, nfsv4.NFS4ERR_PERM, grace}
	sets := []code{access, inval, nfsv4.NFS4ERR_ATTRNOTSUPP, nfsv4.NFS4ERR_BADOWNER}
	files := []code{access, inval, isDir, symlink, wrongType, grace}
	alone := []code{nfsv4.NFS4ERR_NOT_ONLY_OP, nfsv4.NFS4ERR_INVAL}
	lists := map[nfsv4.NfsOpnum4][][]code{
		nfsv4.OP_ACCESS:               {handles, {access, inval}},
		nfsv4.OP_CLOSE:                {handles, {badID, oldID, expired, nfsv4.NFS4ERR_LOCKS_HELD}},
		nfsv4.OP_COMMIT:               {handles, {access, isDir, symlink, wrongType}},
		nfsv4.OP_CREATE:               {handles, names, changes, sets, {exist, nfsv4.NFS4ERR_BADTYPE, nfsv4.NFS4ERR_MLINK}},
		nfsv4.OP_GETATTR:              {handles, {access, inval, wrongType}},
		nfsv4.OP_GETFH:                {handles},
		nfsv4.OP_LINK:                 {handles, names, changes, {exist, isDir, noEnt, symlink, wrongType, nfsv4.NFS4ERR_MLINK, nfsv4.NFS4ERR_XDEV}},
		nfsv4.OP_LOCK:                 {handles, files, {badID, oldID, expired, openMode, noGrace, nfsv4.NFS4ERR_DENIED, nfsv4.NFS4ERR_DEADLOCK, nfsv4.NFS4ERR_ROFS}},
		nfsv4.OP_LOCKT:                {handles, files, {nfsv4.NFS4ERR_DENIED, nfsv4.NFS4ERR_ROFS}},
		nfsv4.OP_LOCKU:                {handles, {access, inval, badID, oldID, expired}},
		nfsv4.OP_LOOKUP:               {handles, names, {noEnt, symlink}},
		nfsv4.OP_LOOKUPP:              {handles, {access, noEnt, notDir, symlink}},
		nfsv4.OP_NVERIFY:              {handles, {access, inval, nfsv4.NFS4ERR_ATTRNOTSUPP, nfsv4.NFS4ERR_SAME}},
		nfsv4.OP_OPEN:                 {handles, names, changes, sets, files, {exist, noEnt, noGrace, nfsv4.NFS4ERR_FBIG, badID, nfsv4.NFS4ERR_RECLAIM_BAD, nfsv4.NFS4ERR_SHARE_DENIED}},
		nfsv4.OP_OPEN_DOWNGRADE:       {handles, {inval, badID, oldID, expired}},
		nfsv4.OP_PUTFH:                {{nfsv4.NFS4ERR_BADHANDLE, nfsv4.NFS4ERR_STALE}},
		nfsv4.OP_READ:                 {handles, files, {badID, oldID, expired, openMode, locked}},
		nfsv4.OP_READDIR:              {handles, {access, inval, notDir, nfsv4.NFS4ERR_BAD_COOKIE, nfsv4.NFS4ERR_NOT_SAME, nfsv4.NFS4ERR_TOOSMALL}},
		nfsv4.OP_READLINK:             {handles, {access, inval, wrongType}},
		nfsv4.OP_REMOVE:               {handles, names, changes, {noEnt, nfsv4.NFS4ERR_NOTEMPTY}},
		nfsv4.OP_RENAME:               {handles, names, changes, {noEnt, exist, nfsv4.NFS4ERR_NOTEMPTY, nfsv4.NFS4ERR_MLINK, nfsv4.NFS4ERR_XDEV}},
		nfsv4.OP_RESTOREFH:            {handles},
		nfsv4.OP_SAVEFH:               {handles},
		nfsv4.OP_SECINFO:              {handles, names, {noEnt}},
		nfsv4.OP_SETATTR:              {handles, changes, sets, files, {badID, oldID, expired, openMode, locked, nfsv4.NFS4ERR_FBIG}},
		nfsv4.OP_VERIFY:               {handles, {access, inval, nfsv4.NFS4ERR_ATTRNOTSUPP, nfsv4.NFS4ERR_NOT_SAME}},
		nfsv4.OP_WRITE:                {handles, changes, files, {badID, oldID, expired, openMode, locked, nfsv4.NFS4ERR_FBIG}},
		nfsv4.OP_BIND_CONN_TO_SESSION: {alone, {nfsv4.NFS4ERR_BADSESSION}},
		nfsv4.OP_EXCHANGE_ID: {alone, {
			noEnt, nfsv4.NFS4ERR_CLID_INUSE, nfsv4.NFS4ERR_NOT_SAME, nfsv4.NFS4ERR_PERM, nfsv4.NFS4ERR_ENCR_ALG_UNSUPP,
		}},
		nfsv4.OP_CREATE_SESSION: {alone, {
			nfsv4.NFS4ERR_CLID_INUSE, nfsv4.NFS4ERR_SEQ_MISORDERED, nfsv4.NFS4ERR_STALE_CLIENTID, nfsv4.NFS4ERR_TOOSMALL,
		}},
		nfsv4.OP_DESTROY_SESSION:    {alone, {nfsv4.NFS4ERR_BADSESSION}},
		nfsv4.OP_FREE_STATEID:       {{badID, oldID, nfsv4.NFS4ERR_LOCKS_HELD}},
		nfsv4.OP_GET_DIR_DELEGATION: {handles, {access, notDir}},
		nfsv4.OP_SECINFO_NO_NAME:    {handles, {access, inval, noEnt, notDir}},
		nfsv4.OP_SEQUENCE: {{
			nfsv4.NFS4ERR_BADSESSION, nfsv4.NFS4ERR_BADSLOT, nfsv4.NFS4ERR_SEQUENCE_POS, nfsv4.NFS4ERR_SEQ_FALSE_RETRY, nfsv4.NFS4ERR_SEQ_MISORDERED,
		}},
		nfsv4.OP_DESTROY_CLIENTID: {alone, {nfsv4.NFS4ERR_CLIENTID_BUSY, nfsv4.NFS4ERR_STALE_CLIENTID}},
		nfsv4.OP_RECLAIM_COMPLETE: {{nfsv4.NFS4ERR_COMPLETE_ALREADY, nfsv4.NFS4ERR_NOFILEHANDLE}},
		nfsv4.OP_ILLEGAL:          {{nfsv4.NFS4ERR_OP_ILLEGAL}},
	}
	allowed, known := lists[number]
	if !known && s == nfsv4.NFS4ERR_NOTSUPP {
		return true
	}
	return slices.Contains(always, s) || slices.ContainsFunc(allowed, func(list []code) bool { return slices.Contains(list, s) })
}
