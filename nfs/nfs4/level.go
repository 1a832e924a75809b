package nfs4

import (
	"context"
	"time"

	"bfsd/internal/core/fsop"
	"bfsd/nfs/internal/opcall"
	"bfsd/nfs/rpc"
)

// probes has a cheap query for each feature level that matters here, newest first. Earlier levels
// refuse it with EBADOP, as do releases that lack it. None needs an export.
var probes = []struct {
	level fsop.Rules
	query fsop.Args
}{
	{fsop.RulesACL, &fsop.GetACL{}},
	{fsop.RulesFences, &fsop.LockHeld{}},
	{fsop.RulesSnapshots, &fsop.GetSnapshots{}},
}

// inForce returns ok if a feature level is in force, and errNotSupp if it is not. Otherwise this
// front end cannot find out: the replicas do not answer (errDelay), or refuse it. Levels only rise,
// so it asks no more once it has seen one.
func (s *Server) inForce(ctx context.Context, call *rpc.Call, level fsop.Rules) status {
	known := s.level.Load()
	if fsop.Rules(known) >= level {
		return ok
	}
	for _, p := range probes {
		if p.level < level {
			break
		}
		switch res, result := s.ask(ctx, call, p.query); {
		case result == ok, result == errStale: // a probe names no file
			s.level.CompareAndSwap(known, uint32(p.level))
			return ok
		case res.Code() != fsop.EBADOP:
			return result
		}
	}
	return errNotSupp
}

// ask runs an operation of the front end's own, which may be repeated, with the rights of a call.
// The result is never nil.
func (s *Server) ask(ctx context.Context, call *rpc.Call, args fsop.Args) (fsop.Result, status) {
	op := opcall.New(call, args)
	op.XID = 0
	res, err := s.cfg.Invoke(ctx, call, time.Now(), &op)
	if err != nil {
		return fsop.NewResult(args.Kind(), fsop.EIO), errDelay
	}
	return res, statusOf(res.Code())
}
