package rpc

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"

	"bfsd/nfs/denials"
)

// Guard decides whom the calls from a socket may name: AUTH_SYS itself proves nothing. A server
// asks it once for each connection, when the first byte arrives, and for each datagram, where nc is
// nil. With neither result, the calls may name anybody. After an error, which is logged, they are
// denied. NULL is served in any case.
//
// An error that wraps a shortage, such as syscall.EMFILE, is no decision: the server closes the
// connection or drops the datagram, so that the client tries again.
type Guard func(from, to netip.AddrPort, nc net.Conn) (Confine, error)

// Confine returns the credential that a call gets in place of the one that it claims. It may wait,
// and fails only if ctx ends.
type Confine func(ctx context.Context, claimed Credential) (Credential, error)

// SetGuard must be called before the server serves. Without a guard, all calls may name anybody.
func (s *Server) SetGuard(g Guard) { s.guard = g }

// authTooWeak is the auth_stat for a call that a guard refuses. Linux reports it as EACCES.
const authTooWeak AuthStat = 5

var errPrivileged = &denials.Error{Reason: denials.LocalUser, Why: "this program does not serve ordinary users of the server's own machine"}

// rights is a guard's decision about one socket. The zero value allows everything.
type rights struct {
	confine Confine
	refusal error
}

// rightsOf asks the guard. It fails if the guard cannot decide now.
func (s *Server) rightsOf(from, to netip.AddrPort, nc net.Conn) (r rights, err error) {
	if s.guard != nil {
		r.confine, r.refusal = s.guard(from, to, nc)
	}
	if isShortage(r.refusal) {
		s.complaints.warn(s.log, "dropped a call: no resources to check its user", "peer", from, "err", r.refusal)
		return r, r.refusal
	}
	return r, nil
}

// isShortage reports whether the system lacked descriptors, memory or ports.
func isShortage(err error) bool {
	errno, _ := errors.AsType[syscall.Errno](err)
	switch errno {
	case syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOBUFS, syscall.EAGAIN, syscall.EADDRINUSE:
		return true
	default:
		return false
	}
}

// check returns the reason to deny a call, or nil. It must run before Program.InOrder, which
// expects that the call is served.
func (s *Server) check(r rights, call *Call) *denial {
	if call.Proc == 0 {
		return nil
	}
	call.Confined = r.confine != nil
	refusal := r.refusal
	if call.Confined && s.programs[call.Prog].Privileged {
		refusal = errPrivileged
	}
	if s.tls.Required && !call.TLS {
		refusal = errInClear
	}
	if refusal == nil {
		return nil
	}
	s.reportRefusal(call, refusal)
	return &denial{xid: call.XID, stat: rejectAuthError, auth: authTooWeak}
}

// apply replaces the credential of a call that has passed check.
func (r rights) apply(ctx context.Context, call *Call) (err error) {
	if call.Confined {
		call.Cred, err = r.confine(ctx, call.Cred)
	}
	return err
}

// authorize checks and confines the call that was just read. A confined connection has one user, so
// its wait delays nobody else.
func (c *conn) authorize(t *task) error {
	if t.deny == nil {
		t.deny = c.srv.check(*c.rights, &t.call)
	}
	if t.deny == nil && c.rights.apply(c.reading, &t.call) != nil {
		return errStopped
	}
	return nil
}
