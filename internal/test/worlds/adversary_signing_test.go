package worlds

import (
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/world"
	"bfsd/replica/auth"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// signingKey is a key, and the member in whose name it signs.
type signingKey struct {
	*auth.Keyring

	id fsop.FrontEnd
}

func signingKeyOf(w *world.World, name string) signingKey {
	id := w.Identity(name)
	return signingKey{w.Keyring(id), fsop.FrontEnd(id.Principal.ID)}
}

func (k signingKey) operator() epoch.Operator {
	return epoch.Operator{ID: wire.ClientID(k.id), Key: k.Identity().Key.Public()}
}

// command is the inverse of fsop.CommandOf.
func (k signingKey) command(command any) fsop.Args {
	b := fsop.AppendValue(nil, command)
	sign := func(domain string) []byte { return k.Sign(append([]byte(domain), b...)) }
	switch o := command.(type) {
	case *fsop.PolicyCommand:
		b, _ = fsop.EncodePolicyCommand(o) // the replicas refuse an empty one
		return &fsop.SetPolicy{Command: b, Signature: sign(fsop.PolicyCommandDomain)}
	case *fsop.KeyCommand:
		return &fsop.SetKey{Command: b, Signature: sign(fsop.KeyCommandDomain)}
	case *fsop.SettingsCommand:
		return &fsop.SetSettings{Command: b, Signature: sign(fsop.SettingsCommandDomain)}
	case *fsop.RequireCommand:
		return &fsop.Require{Command: b, Signature: sign(fsop.RequireCommandDomain)}
	case *fsop.SnapshotSetCommand:
		return &fsop.SetSnapshots{Command: b, Signature: sign(fsop.SnapshotSetCommandDomain)}
	case *fsop.SnapshotCommand:
		return &fsop.CommandSnapshots{Command: b, Signature: sign(fsop.SnapshotCommandDomain)}
	case *fsop.QuotaCommand:
		return &fsop.SetQuota{Command: b, Signature: sign(fsop.QuotaCommandDomain)}
	case *fsop.DirQuotaCommand:
		return &fsop.SetDirQuota{Command: b, Signature: sign(fsop.DirQuotaCommandDomain)}
	case *fsop.HeldCommand:
		return &fsop.SetHeld{Command: b, Signature: sign(fsop.HeldCommandDomain)}
	case *fsop.AuditLogCommand:
		return &fsop.SetAuditLog{Command: b, Signature: sign(fsop.AuditLogCommandDomain)}
	case *fsop.RenewalCommand:
		return &fsop.RenewHandles{Command: b, Signature: sign(fsop.RenewalCommandDomain)}
	}
	panic(fmt.Sprintf("%T is no operator's command", command))
}

// planning plans a new machine in the place of replica 1. It never starts.
func (k signingKey) planning(w *world.World, l *epoch.Ledger) *epoch.Command {
	plan := l.Draft(w.Cluster, k.operator(), w.Cluster.Clients)
	plan.Replicas[1] = epoch.Replica{Peer: "192.0.2.99:12050", Key: auth.GenerateKey().Public(), New: true}
	return &epoch.Command{Propose: l.Propose(plan, k.operator(), k)}
}

func proposalOf(made fsop.Time, steps ...fsop.Args) []byte {
	p := fsop.Proposal{Made: made}
	for _, step := range steps {
		p.Steps = append(p.Steps, fsop.EncodeOp(&fsop.Op{Args: step}))
	}
	return fsop.AppendValue(nil, &p)
}

func submission(proposal []byte, signers ...signingKey) *fsop.SubmitProposal {
	s := &fsop.SubmitProposal{Proposal: proposal}
	for _, k := range signers {
		s.Approvals = append(s.Approvals, fsop.Approval{Operator: k.id, Signature: k.Sign(append([]byte(fsop.ProposalDomain), proposal...))})
	}
	return s
}
