// Package explain finds out whether the export policy caused a call's failure, and reports it if so.
//
// The replicas answer EACCES both for an export's rules and for mode bits, and their results cannot
// change. So the front end asks read-only questions after a failure. It stays silent if they get no
// answer. Start at Explainer.Path and Explainer.Object.
package explain

import (
	"context"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/denials"
	"bfsd/nfs/rpc"
)

const (
	// timeout bounds how long the questions delay the reply to a failed call.
	timeout = time.Second
	// policyAge is how long a policy explains failures on objects, which can come in floods.
	policyAge = time.Second
)

// Ask runs a read-only operation with the rights of a call. The result is never nil: without an
// answer, its status is EIO.
type Ask func(ctx context.Context, call *rpc.Call, args fsop.Args) fsop.Result

// Hosts is what a front end knows of its clients' hosts. Both functions may be nil: see nfs.Config.
type Hosts struct {
	IsOwn     func(client netip.Addr) bool
	Admission func(client netip.Addr, dir string) string
}

// Admitted reports whether an export is open to a client.
func (h Hosts) Admitted(e *fsop.ExportEntry, client netip.Addr) bool {
	return e.Admits(client) || (h.IsOwn != nil && h.IsOwn(client) && e.Admits(fsop.Loopback))
}

// Explainer explains the failures of one server. It is safe for concurrent use.
type Explainer struct {
	ask    Ask
	log    *denials.Log
	hosts  Hosts
	latest atomic.Pointer[policy]
}

// New returns an Explainer that reports to log.
func New(ask Ask, log *denials.Log, hosts Hosts) *Explainer {
	return &Explainer{ask: ask, log: log, hosts: hosts}
}

// policy is the export policy at one time. It is immutable.
type policy struct {
	read    time.Time
	hosts   Hosts
	exports []fsop.Export
	served  []fsop.ExportEntry // those that this front end may serve
}

// policy returns one that is younger than maxAge, or nil if the backend does not answer.
func (e *Explainer) policy(ctx context.Context, call *rpc.Call, maxAge time.Duration) *policy {
	p := e.latest.Load()
	if p != nil && time.Since(p.read) < maxAge {
		return p
	}
	all := e.ask(ctx, call, &fsop.GetPolicy{})
	if all.Code() != fsop.OK {
		return nil
	}
	served := e.ask(ctx, call, &fsop.ListExports{})
	if served.Code() != fsop.OK {
		return nil
	}
	p = &policy{read: time.Now(), hosts: e.hosts, exports: all.(*fsop.GetPolicyResult).Policy.Exports, served: served.(*fsop.ListExportsResult).Exports}
	e.latest.Store(p)
	return p
}

// serves reports whether this front end may serve an export. It does not know its own number, so it
// cannot tell apart exports with the same path and machines.
func (p *policy) serves(x fsop.Export) bool {
	return slices.ContainsFunc(p.served, func(e fsop.ExportEntry) bool {
		return e.Path == x.Path && slices.Equal(e.Machines, x.Machines)
	})
}

// openTo returns the exports that the caller's host may use through this front end.
func (p *policy) openTo(call *rpc.Call) []fsop.Export {
	return filter(p.exports, func(x fsop.Export) bool {
		entry := fsop.ExportEntry{Machines: x.Machines}
		return p.serves(x) && p.hosts.Admitted(&entry, call.Peer)
	})
}

func filter(exports []fsop.Export, keep func(fsop.Export) bool) []fsop.Export {
	return slices.DeleteFunc(slices.Clone(exports), func(x fsop.Export) bool { return !keep(x) })
}

func (e *Explainer) report(call *rpc.Call, path string, reason denials.Reason, why string) {
	e.log.Report(denials.Denial{Reason: reason, Host: call.Caller(), Path: path, Why: why})
}

// reportMount is report for a mount of a closed export, with the command that would admit its host.
func (e *Explainer) reportMount(call *rpc.Call, path, export string, reason denials.Reason, why string) {
	d := denials.Denial{Reason: reason, Host: call.Caller(), Path: path, Why: why}
	if e.hosts.Admission != nil && call.Holder == "" {
		d.Cure = e.hosts.Admission(call.Peer, export)
	}
	e.log.Report(d)
}
