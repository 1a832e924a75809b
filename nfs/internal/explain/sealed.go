package explain

import (
	"context"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/denials"
	"bfsd/nfs/rpc"
)

// explainSealed reports a target that is sealed, and whether there is one.
func (e *Explainer) explainSealed(ctx context.Context, call *rpc.Call, targets [2]fsop.Target) bool {
	for _, t := range targets {
		if t == (fsop.Target{}) {
			continue
		}
		seal, answered := e.ask(ctx, call, &fsop.FindSeal{Target: t}).(*fsop.FindSealResult)
		if !answered || seal.Until == 0 {
			continue
		}
		until := time.Unix(0, int64(seal.Until)).UTC().Format(time.DateTime + " MST")
		e.report(call, seal.Path, denials.Sealed, "the export is write-once, and the file is sealed: it is kept until "+until)
		return true
	}
	return false
}
