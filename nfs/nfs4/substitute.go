package nfs4

import (
	"slices"

	"bfsd/nfs/nfs4/internal/clients"
)

// substitute replaces a status that RFC 8881 §15.2 does not give an operation by the nearest one that it does. Operations share their
// helpers, and the file system answers as for version 3.
func (o op) substitute(result clients.Status) clients.Status {
	is := func(ops ...op) bool { return slices.Contains(ops, o) }
	switch {
	case result == errAccess && is(opPutFH, opGetFH, opClose, opOpenDowngrade), result == errNoEnt && is(opPutFH):
		return errStale // which also means that access to the object is revoked
	case result == errIsDir && is(opClose, opOpenDowngrade, opLockU):
		return errBadStateID // a directory has none
	case (result == errIsDir || result == errSymlink) && is(opSetAttr, opAllocate, opDeallocate, opCopy):
		return errWrongType
	case result == errAccess && is(opFreeStateID),
		result == errIO && is(opClose, opOpenDowngrade, opLock, opLockU, opFreeStateID, opCreateSession),
		result == errIO && is(opPutFH, opPutPubFH, opPutRootFH, opSecInfo, opSecInfoNoName):
		return errServerFault
	}
	return result
}
