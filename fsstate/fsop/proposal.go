package fsop

import (
	"bytes"
	"errors"
	"fmt"
)

// Proposal is what several operators sign: the commands that one of them would have sent alone.
// Their signatures cover the whole, so nobody can drop a step, or use one in another proposal.
type Proposal struct {
	Made  Time
	Steps [][]byte // encoded operations, each with the proposer's own signature: see CommandOf
}

// ProposalDomain precedes an encoded proposal in the signed message. The signature says for which
// cluster it is.
const ProposalDomain = "bfsd/proposal/1 "

// Limits of a proposal.
const (
	ProposalSizeMax  = 2 * LedgerSizeMax // of its encoding
	proposalStepsMax = 4

	// ProposalLifetime is how long it can take effect. The holder of the file must not be able to keep
	// a deletion or a restore for another year.
	ProposalLifetime = 7 * Day

	// proposalSkew is how far the proposer's clock may be ahead.
	proposalSkew = Hour
)

// IsFresh reports whether a proposal can take effect at a time.
func (p *Proposal) IsFresh(now Time) bool {
	return p.Made <= now+proposalSkew && now <= p.Made+ProposalLifetime
}

// Step is a decoded step of a proposal.
type Step struct {
	Args    Args
	Command any // see CommandOf
}

var errNotCanonical = errors.New("it was edited, or written by a later release")

// decodeExactly is DecodeAll that accepts no other encoding of the value, and no unknown field. So
// whoever approves some bytes has seen all that they say.
func decodeExactly(b []byte, v any) error {
	if DecodeAll(b, v) != nil || !bytes.Equal(AppendValue(nil, v), b) {
		return errNotCanonical
	}
	return nil
}

// Alike reports whether two values have the same encoding.
func Alike(a, b any) bool { return bytes.Equal(AppendValue(nil, a), AppendValue(nil, b)) }

// DecodeProposal is the inverse of AppendValue for a proposal, and decodes its steps.
func DecodeProposal(b []byte) (*Proposal, []Step, error) {
	p := new(Proposal)
	if len(b) > ProposalSizeMax {
		return nil, nil, errTooLong
	}
	if err := decodeExactly(b, p); err != nil {
		return nil, nil, err
	}
	if len(p.Steps) == 0 || len(p.Steps) > proposalStepsMax {
		return nil, nil, fmt.Errorf("it has %d steps, not 1 to %d", len(p.Steps), proposalStepsMax)
	}
	var steps []Step
	for _, encoded := range p.Steps {
		op, err := DecodeOp(encoded)
		if err != nil || !bytes.Equal(EncodeOp(&Op{Args: op.Args}), encoded) {
			return nil, nil, errNotCanonical
		}
		command, err := CommandOf(op.Args)
		if err != nil {
			return nil, nil, err
		}
		steps = append(steps, Step{op.Args, command})
	}
	return p, steps, nil
}

// ErrNoCommand is the error of CommandOf for an operation that no operator signs.
var ErrNoCommand = errors.New("it has an operation that is no operator's command")

// CommandOf decodes what an operator has signed in an operation. For the ledger, which alone knows
// its commands, that is the operation itself.
func CommandOf(args Args) (command any, err error) {
	var encoded []byte
	switch a := args.(type) {
	case *ChangeLedger:
		return a, nil
	case *SetPolicy:
		return policyCommandOf(a)
	case *SetKey:
		encoded, command = a.Command, new(KeyCommand)
	case *SetSettings:
		encoded, command = a.Command, new(SettingsCommand)
	case *SetQuota:
		encoded, command = a.Command, new(QuotaCommand)
	case *SetDirQuota:
		encoded, command = a.Command, new(DirQuotaCommand)
	case *SetHeld:
		encoded, command = a.Command, new(HeldCommand)
	case *SetSnapshots:
		encoded, command = a.Command, new(SnapshotSetCommand)
	case *CommandSnapshots:
		encoded, command = a.Command, new(SnapshotCommand)
	case *SetAuditLog:
		encoded, command = a.Command, new(AuditLogCommand)
	case *RenewHandles:
		encoded, command = a.Command, new(RenewalCommand)
	case *Require:
		encoded, command = a.Command, new(RequireCommand)
	default:
		return nil, ErrNoCommand
	}
	return command, decodeExactly(encoded, command)
}

// policyCommandOf is decodeExactly for a command whose last field is optional.
func policyCommandOf(a *SetPolicy) (*PolicyCommand, error) {
	o := new(PolicyCommand)
	if DecodeAll(a.Command, o) != nil {
		return o, errNotCanonical
	}
	again, err := EncodePolicyCommand(o)
	if err != nil || !bytes.Equal(again, a.Command) {
		return o, errNotCanonical
	}
	return o, nil
}

// Approval is an operator's signature on ProposalDomain and then an encoded Proposal.
type Approval struct {
	Operator  FrontEnd
	Signature []byte
}

// SubmitProposal executes the steps of a proposal, if enough operators have signed it.
type SubmitProposal struct {
	Proposal  []byte
	Approvals []Approval
	OnlyCheck bool // execute nothing
}

func (a *SubmitProposal) check() *OpError {
	for _, approval := range a.Approvals {
		if err := checkSigned("a proposal", a.Proposal, ProposalSizeMax, approval.Signature); err != nil {
			return err
		}
	}
	return atMost(ApprovalsMax, EBADOP, "%d approvals", len(a.Approvals))
}

// SubmitProposalResult answers SubmitProposal. The first that applies counts:
//   - EINVAL: the proposal does not decode
//   - EEXIST: it has been executed
//   - EPERM: it has no signature, or one that is not by an operator's present key
//   - ESTALE: it is not fresh
//   - ENOTSYNC: a step does not replace the version in force
//   - EAPPROVAL: too few operators have signed
//   - EIO: a step was refused. Only then may something have changed, by the steps before it.
type SubmitProposalResult struct {
	Head
	Step    uint32 // with ENOTSYNC and EIO: its index
	Refusal Status // with EIO: its status
}

// Kind implements Args.
func (*SubmitProposal) Kind() Kind { return KindSubmitProposal }
