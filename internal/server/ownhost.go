package server

import (
	"context"
	"net/netip"
	"sync/atomic"

	"bfsd/internal/base/terminal"
	"bfsd/internal/client/fsclient"
	"bfsd/internal/core/fsop"
	"bfsd/internal/server/callers"
)

// markingBackend tells the replicas which operations come from the front end's own host, where their
// address does not show that (fsop.MarkOwnHost).
type markingBackend struct {
	*fsclient.Follower
	own *callers.OwnHost

	inForce atomic.Bool // the feature level is known to have the mark
}

// Invoke implements nfs.Backend.
func (b *markingBackend) Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	return b.Follower.Invoke(ctx, b.marked(op))
}

// Guess implements fsop.Guesser.
func (b *markingBackend) Guess(op *fsop.Op) fsop.Result { return b.Follower.Guess(b.marked(op)) }

func (b *markingBackend) isOwn(op *fsop.Op) bool {
	host, err := netip.ParseAddr(op.Machine)
	return err == nil && !host.IsLoopback() && b.own.Has(host)
}

func (b *markingBackend) marked(op *fsop.Op) *fsop.Op {
	if op.Machine == "" || !b.inForce.Load() || !b.isOwn(op) {
		return op
	}
	marked := *op
	marked.Machine = fsop.MarkOwnHost(op.Machine)
	return &marked
}

// admission returns nfs.Config.Admission for a front end.
func admission(frontEnd string, own *callers.OwnHost) func(netip.Addr, string) string {
	return func(client netip.Addr, dir string) string {
		args := []string{"export-policy", "allow", "--front-end", frontEnd, "--export", dir}
		if !client.IsLoopback() && !own.Has(client) {
			args = append(args, "--nfs-clients", client.Unmap().WithZone("").String())
		}
		return "bfsd " + terminal.QuoteAll(args...)
	}
}
