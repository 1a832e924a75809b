package server

import (
	"context"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/internal/client/fsclient"
	"bfsd/internal/server/callers"
)

// markingBackend tells the replicas which operations come from the front end's own host, where their
// address does not show that (fsop.MarkOwnHost).
type markingBackend struct {
	*fsclient.Backend
	own *callers.OwnHost

	inForce atomic.Bool               // the feature level is known to have the mark
	tooLow  atomic.Pointer[time.Time] // when it last had not
}

// levelRetry is how long operations then stay unmarked, unless one is refused.
const levelRetry = time.Second

// Invoke implements nfs.Backend.
func (b *markingBackend) Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	if !b.isOwn(op) {
		return b.Backend.Invoke(ctx, op)
	}
	at := b.tooLow.Load()
	if at != nil && !b.inForce.Load() && time.Since(*at) < levelRetry {
		r, answer, err := b.Backend.Invoke(ctx, op)
		if err != nil || r.Code() != fsop.EACCES {
			return r, answer, err
		}
	}
	if err := b.askLevel(ctx); err != nil {
		return nil, nil, err
	}
	return b.Backend.Invoke(ctx, b.marked(op))
}

// Guess implements fsop.Guesser.
func (b *markingBackend) Guess(op *fsop.Op) fsop.Result {
	if b.isOwn(op) {
		op = b.marked(op)
	}
	return b.Backend.Guess(op)
}

func (b *markingBackend) isOwn(op *fsop.Op) bool {
	if op.Machine == "" {
		return false
	}
	host, err := netip.ParseAddr(op.Machine)
	return err == nil && !host.IsLoopback() && b.own.Has(host)
}

// askLevel finds out whether the mark is in force, by a query that came with the same level.
func (b *markingBackend) askLevel(ctx context.Context) error {
	if b.inForce.Load() {
		return nil
	}
	r, _, err := b.Backend.Invoke(ctx, &fsop.Op{Args: &fsop.CheckHandles{}})
	switch {
	case err != nil:
		return err
	case r.Code() == fsop.OK, r.Code() == fsop.EPERM: // it is for operators; earlier levels answer EBADOP
		b.inForce.Store(true)
	default:
		b.tooLow.Store(new(time.Now()))
	}
	return nil
}

func (b *markingBackend) marked(op *fsop.Op) *fsop.Op {
	if !b.inForce.Load() {
		return op
	}
	marked := *op
	marked.Machine = fsop.MarkOwnHost(op.Machine)
	return &marked
}

// admission returns nfs.Config.Admission for a front end.
func admission(frontEnd string, own *callers.OwnHost) func(netip.Addr, string) string {
	return func(client netip.Addr, dir string) string {
		if strings.ContainsAny(terminal.Quote(dir), `\"`) {
			dir = "PATH" // the log would escape these once more, and a shell then read another path, or a command
		}
		args := []string{"export-policy", "allow", "--front-end", frontEnd, "--export", dir}
		if !client.IsLoopback() && !own.Has(client) {
			args = append(args, "--nfs-clients", client.Unmap().WithZone("").String())
		}
		return "bfsd " + terminal.QuoteAll(args...)
	}
}
