package nfs

import (
	"context"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/internal/explain"
	"bfsd/nfs/internal/opcall"
	"bfsd/nfs/rpc"
)

// ask is an explain.Ask.
func (s *Server) ask(ctx context.Context, rc *rpc.Call, args fsop.Args) fsop.Result {
	op := opcall.New(rc, args)
	op.XID = 0
	res, _, err := s.backend.Invoke(ctx, &op)
	if err != nil {
		return fsop.NewResult(args.Kind(), fsop.EIO)
	}
	return res
}

// explainFailure logs a failed operation if the export policy caused the failure.
func (c *call) explainFailure(args fsop.Args, status fsop.Status) {
	object := fsop.ObjectsOf(args)[0]
	if object == nil || c.proc == mountProc { // MNT explains its path, after all its steps
		return
	}
	failure := explain.Failure{Object: *object, Status: status, Lookup: args.Kind() == fsop.KindLookup, Targets: fsop.TargetsOf(args)}
	c.s.explainer.Object(c.ctx, c.rpc, failure)
}
