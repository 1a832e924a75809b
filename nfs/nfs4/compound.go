package nfs4

import (
	"context"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/fsop"
	"bfsd/nfs/internal/opcall"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// opsMax is the most operations in a COMPOUND. Linux sends 8 at most.
const opsMax = 63

// compound is a COMPOUND being served.
type compound struct {
	request

	s     *Server
	ctx   context.Context
	call  *rpc.Call
	reply *xdr.Encoder
	came  time.Time
	drop  bool // send no reply: a change may or may not have been made, and the client repeats the call

	unsure     bool // the replicas have not said whether their feature level has the minor version
	opensAnew  bool // the operation in progress is an OPEN that reclaims nothing
	unrecorded bool // the call relies on an open of which this front end has no record

	current, saved object

	session              *session
	slot                 *slot
	slotNumber, sequence uint32
	limit                int    // of the reply, in bytes
	tooBig               status // if it would be longer
	index                int    // of the operation in progress
	tries                uint16 // of the same change: each is another one to the file system
	repeated             bool   // the call may have been executed before
	recovers             bool   // an earlier reply has told the client to recover its state, and it has not begun
	keeps                bool   // a repetition gets the same reply: something may be different now, or the client wants it so
	replay               []byte // the reply to the same call, which came before
}

// object is what a file handle stands for: an object of the file system, or a directory that only leads to exports (pseudo.go).
type object struct {
	handle  fsstate.Handle
	pseudo  string // path of such a directory; "": it is none
	set     bool
	attr    *fsstate.Attr // as the last operation of this COMPOUND returned them; nil: unknown
	stateID stateID       // "the current stateid" (RFC 8881 §16.2.3.1.2)
}

// action runs an operation whose arguments are decoded. body encodes what follows the status in the reply; nil: nothing does.
type (
	action = func() (status, body)
	body   = func(*xdr.Encoder)
)

type operation struct {
	// decode decodes the arguments, before any operation runs. Of the compound it may read the call
	// and add to the intent. The action must not use d.
	decode func(c *compound, d *xdr.Decoder) action
	// needs says which file handles must be set.
	needs handles
	// alone: it may come without a session, as the only operation of its COMPOUND.
	alone bool
}

type handles uint8

const (
	noHandle   handles = iota
	anyCurrent         // also that of a directory which only leads to exports
	file               // of something that can be a file
	current            // of an object that can change
	both               // and a saved one
)

// operations is indexed by the numbers of the operations.
var operations = [opLast + 1]operation{
	opAccess:            {decode: access, needs: anyCurrent},
	opClose:             {decode: closeFile, needs: file},
	opCommit:            {decode: commit, needs: file},
	opCreate:            {decode: create, needs: current},
	opGetAttr:           {decode: getAttr, needs: anyCurrent},
	opGetFH:             {decode: getFH, needs: anyCurrent},
	opLink:              {decode: link, needs: both},
	opLock:              {decode: lock, needs: file},
	opLockT:             {decode: lockTest, needs: file},
	opLockU:             {decode: lockUndo, needs: file},
	opLookup:            {decode: lookup, needs: anyCurrent},
	opLookupP:           {decode: lookupParent, needs: anyCurrent},
	opNVerify:           {decode: nVerify, needs: anyCurrent},
	opOpen:              {decode: open, needs: anyCurrent},
	opOpenDowngrade:     {decode: openDowngrade, needs: file},
	opPutFH:             {decode: putFH},
	opPutPubFH:          {decode: putRootFH},
	opPutRootFH:         {decode: putRootFH},
	opRead:              {decode: read, needs: file},
	opReadDir:           {decode: readDir, needs: anyCurrent},
	opReadLink:          {decode: readLink, needs: anyCurrent},
	opRemove:            {decode: remove, needs: current},
	opRename:            {decode: rename, needs: both},
	opRestoreFH:         {decode: restoreFH},
	opSaveFH:            {decode: saveFH, needs: anyCurrent},
	opSecInfo:           {decode: secInfo, needs: anyCurrent},
	opSetAttr:           {decode: setAttr, needs: current},
	opVerify:            {decode: verify, needs: anyCurrent},
	opWrite:             {decode: write, needs: file},
	opBackchannelCtl:    {decode: backchannelCtl},
	opBindConnToSession: {decode: bindConnToSession, alone: true},
	opExchangeID:        {decode: exchangeID, alone: true},
	opCreateSession:     {decode: createSession, alone: true},
	opDestroySession:    {decode: destroySession, alone: true},
	opFreeStateID:       {decode: freeStateID},
	opGetDirDelegation:  {decode: getDirDelegation, needs: anyCurrent},
	opSecInfoNoName:     {decode: secInfoNoName, needs: anyCurrent},
	opSequence:          {decode: sequence},
	opSetSSV:            {decode: setSSV},
	opTestStateID:       {decode: testStateID},
	opDestroyClientID:   {decode: destroyClientID, alone: true},
	opReclaimComplete:   {decode: reclaimComplete},
	opAllocate:          {decode: allocate, needs: file},
	opCopy:              {decode: copyRange, needs: file},
	opDeallocate:        {decode: deallocate, needs: file},
	opSeek:              {decode: seek, needs: file},
	opGetXattr:          {decode: getXattr, needs: anyCurrent},
	opSetXattr:          {decode: setXattr, needs: current},
	opListXattrs:        {decode: listXattrs, needs: anyCurrent},
	opRemoveXattr:       {decode: removeXattr, needs: current},
}

// run runs one operation.
func (c *compound) run(index int) (status, body) {
	number, act := c.steps[index].number, c.steps[index].act
	c.index, c.opensAnew = index, false
	if number < opFirst || number > c.version.lastOp {
		return errOpIllegal, nil
	}
	o := &operations[number]
	switch {
	case index > 0 && number == opSequence:
		return errSequencePos, nil
	case c.session == nil && number != opSequence && !o.alone:
		return errOpNotInSession, nil
	case c.session == nil && o.alone && c.ops > 1:
		return errNotOnlyOp, nil
	case o.decode == nil:
		return errNotSupp, nil
	case act == nil:
		return errBadXDR, nil
	case c.unsure && number == opExchangeID:
		return errDelay, nil // a new mount chooses its version here; those that exist go on
	case o.needs != noHandle && !c.current.set, o.needs == both && !c.saved.set:
		return errNoFileHandle, nil
	case o.needs == file && c.current.pseudo != "":
		return errIsDir, nil
	case o.needs >= current && c.current.pseudo != "", o.needs == both && c.saved.pseudo != "":
		return errROFS, nil // the directories that lead to exports contain nothing else, and do not change
	}
	return act()
}

// invoke runs a file-system operation. The result is never nil.
func invoke[R fsstate.Result](c *compound, args fsstate.Args) (R, status) {
	return invokeUnder[R](c, fence{}, args)
}

// invokeUnder is invoke for a change that the file system refuses with EXPIRED if the owner has lost its locks on the file.
func invokeUnder[R fsstate.Result](c *compound, f fence, args fsstate.Args) (R, status) {
	res, result := c.execute(f, args)
	return res.(R), result
}

// executeOnce gives the backend one operation, as a part of this call.
func (c *compound) executeOnce(f fence, args fsop.Args) (fsop.Result, status) {
	failed := func(result status) (fsop.Result, status) { return fsop.NewResult(args.Kind(), fsop.EIO), result }
	o := opcall.New(c.call, args)
	o.XID = 0
	reads := args.Kind().ReadOnly()
	if !reads {
		c.current.attr, c.saved.attr = nil, nil
	}
	if !reads && c.session != nil {
		if c.room(c.index+1) < changeReply {
			return failed(c.tooBig)
		}
		c.keeps = true
		o.Caller, o.XID = c.change()
		if result := c.s.inForce(c.ctx, c.call, fsop.RulesFences); result == errDelay {
			c.drop = true // another copy of the call may have been executed
			return failed(result)
		} else if result == ok {
			o.Arrival = &fsstate.Arrival{Client: c.session.client.name, Fenced: f.set, Owner: f.key.owner}
		}
	}
	res, err := c.s.cfg.Invoke(c.ctx, c.call, c.came, &o)
	if err != nil {
		c.drop = c.drop || !reads || c.ctx.Err() != nil
		return failed(errDelay)
	}
	if c.session != nil {
		c.s.clients.mu.Lock()
		c.session.client.clock.advance()
		c.s.clients.mu.Unlock()
	}
	if res.Code() == fsstate.OK && c.session != nil && c.current.set && !c.session.client.served.Load() {
		c.session.client.served.Store(c.current.pseudo == "" && args.Kind() <= fsstate.KindStatFS) // an operation on a file
	}
	return res, statusOf(res.Code())
}

var statuses = map[fsstate.Status]status{
	fsstate.OK:           ok,
	fsstate.EPERM:        errPerm,
	fsstate.ENOENT:       errNoEnt,
	fsstate.EIO:          errIO,
	fsstate.EACCES:       errAccess,
	fsstate.EEXIST:       errExist,
	fsstate.EXDEV:        errXDev,
	fsstate.ENOTDIR:      errNotDir,
	fsstate.EISDIR:       errIsDir,
	fsstate.EINVAL:       errInval,
	fsstate.EFBIG:        errFBig,
	fsstate.ENOSPC:       errNoSpc,
	fsstate.EROFS:        errROFS,
	fsstate.EMLINK:       errMLink,
	fsstate.ENAMETOOLONG: errNameTooLong,
	fsstate.ENOTEMPTY:    errNotEmpty,
	fsstate.EDQUOT:       errDQuot,
	fsstate.ESTALE:       errStale,
	fsstate.EBADCOOKIE:   errBadCookie,
	fsstate.ENOTSUPP:     errNotSupp,
	fsstate.EBADTYPE:     errBadType,
	fsstate.EAGAIN:       errDenied,
	fsstate.EDEADLK:      errDeadlock,
	fsstate.ENOTHELD:     errExpired,
	fsop.ENODATA:         errNoXattr,
	fsop.E2BIG:           errXattrTooBig,
	fsop.ENXIO:           errNXIO,
}

func statusOf(s fsstate.Status) status {
	if to, known := statuses[s]; known {
		return to
	}
	return errServerFault
}
