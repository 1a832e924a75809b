package explain

import (
	"context"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/denials"
	"bfsd/nfs/rpc"
)

const whyKey = "the export does not authorize the key of the host's certificate: it is revoked, not authorized yet, or new"

// Path explains why MNT got EACCES for a clean, absolute path.
func (e *Explainer) Path(ctx context.Context, call *rpc.Call, path string) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	p := e.policy(ctx, call, 0)
	if p == nil {
		return
	}
	covering := p.covering(path)
	open := filter(p.openTo(call), func(x fsop.Export) bool { return len(covering) > 0 && x.Path == covering[0].Path })
	switch {
	case len(open) == 0:
		e.reportClosed(call, p, path, covering)
	case call.Cred.UID == 0 && slices.ContainsFunc(open, squashes):
		e.report(call, path, denials.Squash, whySquashRoot)
	}
}

// Pseudo explains why a client of version 4 did not find a path below the pseudo root. Shells and
// file managers look for missing names there, which looks like a mount of them. So a host that
// has an export is reported only for a path that leads to an export which is closed to it.
func (e *Explainer) Pseudo(ctx context.Context, call *rpc.Call, path string) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	p := e.policy(ctx, call, 0)
	if p == nil {
		return
	}
	isAhead := func(x fsop.Export) bool { return contains(path, x.Path) }
	open := p.openTo(call)
	ahead := filter(p.exports, isAhead)
	switch {
	case slices.ContainsFunc(open, isAhead):
		// An export's directory was refused for another reason.
	case len(ahead) > 0:
		e.reportClosed(call, p, path, ahead)
	case len(open) == 0:
		e.reportClosed(call, p, path, p.covering(path))
	}
}

// reportClosed reports a path whose exports, if it has any, are all closed to the caller.
func (e *Explainer) reportClosed(call *rpc.Call, p *policy, path string, exports []fsop.Export) {
	served := filter(exports, p.serves)
	switch {
	case len(exports) == 0:
		e.report(call, path, denials.NoExport, "the path is not exported")
	case len(served) == 0:
		e.reportMount(call, path, exports[0].Path, denials.FrontEnds, "the export's front_ends lack this front end")
	case call.Holder != "":
		e.report(call, path, denials.Certificate, whyKey)
	case len(filter(served, hasOnlyKeys)) == len(served):
		e.report(call, path, denials.Certificate, "the export needs a valid certificate: mount with xprtsec=mtls")
	default:
		e.reportMount(call, path, served[0].Path, denials.Machines, "the export's machines lack this address")
	}
}

// covering returns the exports of the nearest exported directory at or above a path.
func (p *policy) covering(path string) []fsop.Export {
	nearest := ""
	for _, x := range p.exports {
		if contains(x.Path, path) && len(x.Path) > len(nearest) {
			nearest = x.Path
		}
	}
	return filter(p.exports, func(x fsop.Export) bool { return x.Path == nearest })
}

// contains reports whether path is dir or below it.
func contains(dir, path string) bool {
	return dir == "/" || dir == path || strings.HasPrefix(path, dir+"/")
}

// hasOnlyKeys reports whether an export is for certified hosts alone.
func hasOnlyKeys(x fsop.Export) bool {
	machines := fsop.Machines(x.Machines)
	hasKey := slices.ContainsFunc(machines, func(m fsop.Machine) bool { return m.Key.IsValid() })
	return hasKey && !slices.ContainsFunc(machines, fsop.Machine.IsNetwork)
}
