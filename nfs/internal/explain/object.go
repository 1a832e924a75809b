package explain

import (
	"context"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/denials"
	"bfsd/nfs/internal/order"
	"bfsd/nfs/rpc"
)

const whySquashRoot = "the export squashes root, and the anonymous user lacks the permission"

// Failure is a failed operation on an object.
type Failure struct {
	Object fsop.Handle
	Status fsop.Status
	Lookup bool // the operation only looked up a name in the object

	Targets [2]fsop.Target // of a change to files
}

// Object explains a failure with EACCES, EPERM or EROFS, and ignores others.
func (e *Explainer) Object(ctx context.Context, call *rpc.Call, f Failure) {
	if f.Status != fsop.EACCES && f.Status != fsop.EPERM && f.Status != fsop.EROFS {
		return
	}
	// A refused call needs no rights, so its questions must not keep the file's writers waiting.
	order.TurnOf(call).Afterwards(func() { e.object(ctx, call, f) })
}

func (e *Explainer) object(ctx context.Context, call *rpc.Call, f Failure) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if f.Status == fsop.EPERM && e.explainSealed(ctx, call, f.Targets) {
		return
	}
	// Access needs no permission, so only the policy refuses it.
	probe := e.ask(ctx, call, &fsop.Access{Object: f.Object, Mask: fsop.AccessLookup}).(*fsop.AccessResult)
	closed := probe.Code() == fsop.EACCES
	if !closed && probe.Attr == nil {
		return
	}
	entryClosed := f.Lookup && probe.Granted != 0
	p := e.policy(ctx, call, policyAge)
	if p == nil {
		return
	}
	open := p.openTo(call)
	switch {
	case closed && call.Holder != "" && len(open) == 0:
		e.report(call, "", denials.Certificate, whyKey)
	case closed, entryClosed:
		e.report(call, "", denials.NoExport, "the file is in no export that is open to this host and front end")
	case f.Status == fsop.EROFS:
		e.explainReadOnly(call, f.Object, open)
	default:
		e.explainSquash(call, probe.Attr, open)
	}
}

func (e *Explainer) explainReadOnly(call *rpc.Call, object fsop.Handle, open []fsop.Export) {
	readOnly := filter(open, func(x fsop.Export) bool { return x.ReadOnly })
	if len(readOnly) > 0 && !object.InSnapshot() {
		e.report(call, onlyPath(readOnly), denials.ReadOnly, "the export is read_only")
	}
}

// explainSquash reports a caller who would have had other rights to an object without squashing.
// A handle does not name its export. Root is hardly ever refused otherwise, but other users are
// reported only if all of their host's exports squash them.
func (e *Explainer) explainSquash(call *rpc.Call, attr *fsop.Attr, open []fsop.Export) {
	cred := &call.Cred
	squashing := filter(open, squashes)
	if cred.Flavor != rpc.AuthSys || len(squashing) == 0 {
		return
	}
	if cred.UID == 0 {
		e.report(call, onlyPath(squashing), denials.Squash, whySquashRoot)
		return
	}
	keepsUser := func(x fsop.Export) bool { return x.Squash != fsop.SquashAll || x.AnonUID == cred.UID }
	ownerOrGroup := attr.UID == cred.UID || attr.GID == cred.GID || slices.Contains(cred.GIDs, attr.GID)
	if ownerOrGroup && !slices.ContainsFunc(open, keepsUser) {
		e.report(call, onlyPath(open), denials.Squash, "the export squashes all users, and the anonymous user lacks the permission")
	}
}

func squashes(x fsop.Export) bool { return x.Squash != fsop.SquashNone }

// onlyPath returns the path that some exports share, or "" if they have several.
func onlyPath(exports []fsop.Export) string {
	path := exports[0].Path
	if slices.ContainsFunc(exports, func(x fsop.Export) bool { return x.Path != path }) {
		return ""
	}
	return path
}
