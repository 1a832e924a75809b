package rpc

import (
	"context"
	"fmt"
	"runtime/debug"
)

// arrived passes a call to Program.InOrder before the next one is read.
func (s *Server) arrived(call *Call) {
	p := s.programs[call.Prog]
	if p.InOrder != nil && (p.Datagrams || !call.Datagram) && call.Vers >= p.Low && call.Vers <= p.High {
		call.Place = p.InOrder(call)
	}
}

// dispatch passes a call to its program and encodes the header of the reply.
func (s *Server) dispatch(ctx context.Context, call *Call, r *reply) Outcome {
	start := r.enc.Len()
	p, ok := s.programs[call.Prog]
	ok = ok && (p.Datagrams || !call.Datagram)
	outcome, high := ProgUnavail, p.High
	switch {
	case ok && (call.Vers < p.Low || call.Vers > p.High) && (p.Also == nil || !p.Also(call)):
		outcome = ProgMismatch
		s.reportOldVersion(call, p)
	case ok:
		encodeAccepted(&r.enc, call.XID, Success, 0, 0)
		if outcome = s.invoke(ctx, p, call, r); outcome == ProgMismatch {
			high = call.Vers - 1
		}
	}
	switch outcome {
	case ProgUnavail, ProgMismatch, ProcUnavail:
		s.count(EventUnavailable)
	case GarbageArgs:
		s.count(EventGarbage)
	default:
	}
	if outcome != Success && outcome != Drop {
		r.enc.Truncate(start)
		encodeAccepted(&r.enc, call.XID, outcome, p.Low, high)
	}
	return outcome
}

// invoke runs the program's handler. A panic fails this call only and is logged.
func (s *Server) invoke(ctx context.Context, p Program, call *Call, r *reply) (outcome Outcome) {
	defer func() {
		if v := recover(); v != nil {
			s.log.Error("handler panicked", "prog", call.Prog, "vers", call.Vers, "proc", call.Proc,
				"peer", call.Caller(), "panic", fmt.Sprint(v), "stack", string(debug.Stack()))
			s.count(EventPanic)
			outcome = SystemErr
		}
	}()
	return p.Serve(ctx, call, &r.enc)
}
