package rpc

import (
	"errors"

	"bfsd/nfs/denials"
)

// nfsProgram is the only program whose version users choose. Tools try those of the others in turn.
const nfsProgram = 100003

func (s *Server) report(call *Call, reason denials.Reason, why string) {
	s.denials.Report(denials.Denial{Reason: reason, Host: call.Caller(), Why: why})
}

// reportRefusal reports a call that check denies. An error without a reason comes from a guard
// that could not find the caller's user.
func (s *Server) reportRefusal(call *Call, refusal error) {
	reason := denials.LocalUser
	known, hasReason := errors.AsType[*denials.Error](refusal)
	if hasReason {
		reason = known.Reason
	}
	s.report(call, reason, refusal.Error())
}

// reportOldVersion reports a call of an NFS version below those served. Honest clients negotiate
// from higher ones downwards, and rpcinfo asks for version 0 to learn the range.
func (s *Server) reportOldVersion(call *Call, p Program) {
	if call.Prog == nfsProgram && call.Vers > 0 && call.Vers < p.Low {
		s.report(call, denials.Version, "bfsd does not serve NFS version 2: mount with vers=3 or later")
	}
}

// reportFlavor reports a call that was denied for the flavor of its credential.
func (s *Server) reportFlavor(call *Call, deny *denial) {
	if deny.auth == AuthRejectedCred {
		s.report(call, denials.AuthFlavor, "bfsd does not serve Kerberos or other flavors: mount with sec=sys")
	}
}
