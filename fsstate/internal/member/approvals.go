package member

import (
	"crypto/sha256"
	"errors"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
)

const (
	// approvalsPart follows the revoked keys. Earlier releases decode Settings, so those cannot have it.
	approvalsPart = revokedPart + fsop.SettingsParts

	// executedMax bounds the proposals that the state remembers. That only gives a repetition its
	// reason: the versions in the commands are what refuses it.
	executedMax = 64

	// signerNameMax bounds each name of several signers, so that their record fits into a chunk.
	signerNameMax = 128
)

// approvals is the stored requirement. It is immutable.
type approvals struct {
	Version  uint64
	Required uint32
	Executed [][sha256.Size]byte // the digests of the last proposals
}

func loadApprovals(r tree.Reader) (*approvals, error) {
	b := loadParts(r, approvalsPart)
	if b == nil {
		return nil, nil
	}
	a := new(approvals)
	if fsop.DecodeAll(b, a) != nil || !validRequirement(a.Required) || len(a.Executed) > executedMax {
		return nil, errors.New("invalid number of required operators")
	}
	return a, nil
}

func validRequirement(operators uint32) bool { return 1 <= operators && operators <= fsop.ApprovalsMax }

func (ro *Roster) requirement() approvals {
	if ro.approvals == nil {
		return approvals{Required: 1}
	}
	return *ro.approvals
}

func (t *Table) storeApprovals(a approvals) {
	t.storeParts(approvalsPart, fsop.AppendValue(nil, &a))
	t.roster.approvals = &a
}

// Required returns how many operators must sign a command that is not harmless.
func (ro *Roster) Required() uint32 { return ro.requirement().Required }

// GetRequirement answers fsop.GetRequirement.
func (ro *Roster) GetRequirement() *fsop.GetRequirementResult {
	now := ro.requirement()
	return &fsop.GetRequirementResult{Version: now.Version, Operators: now.Required}
}

// Require executes fsop.Require.
func (t *Table) Require(a *fsop.Require) *fsop.RequireResult {
	var o fsop.RequireCommand
	r, now := new(fsop.RequireResult), t.roster.requirement()
	r.Status = t.DecodeCommand(fsop.RequireCommandDomain, a.Command, a.Signature, &o)
	switch {
	case r.Status != fsop.OK:
	case o.Replaces != now.Version:
		r.Status = fsop.ENOTSYNC
	case t.roster.Settings == nil || !validRequirement(o.Operators) || !fsop.SufficeFor(t.roster.Settings.Members, o.Operators):
		r.Status = fsop.EINVAL
	case now.Required == 1 && o.Operators > 1 && t.plansChange():
		r.Status = fsop.ENOTEMPTY
	default:
		t.require(o.Operators)
	}
	return r
}

func (t *Table) require(operators uint32) {
	next := t.roster.requirement()
	next.Version++
	next.Required = operators
	t.storeApprovals(next)
}

// authorize decides about a command that one operator has signed, and names its signers for the
// audit log. Every signed command passes here.
func (t *Table) authorize(signer string, command any) fsop.Status {
	switch {
	case t.approvers != "":
		t.Command.By = t.approvers
	case t.roster.Required() > 1 && !t.MayAlone(signer, command):
		return fsop.EAPPROVAL
	default:
		t.Command.By = signer
	}
	return fsop.OK
}

// Approvers returns the different operators who have signed a proposal. It returns nil if any
// signature is invalid.
func (t *Table) Approvers(a *fsop.SubmitProposal) (signers []*fsop.Member) {
	if t.roster.Settings == nil || t.Judge == nil {
		return nil
	}
	message := append([]byte(fsop.ProposalDomain), a.Proposal...)
	for _, approval := range a.Approvals {
		m := t.roster.Settings.Member(approval.Operator)
		if m == nil || !m.Operator || !t.Judge.Signed(m.ID, t.roster.KeyOf(m), message, approval.Signature) {
			return nil
		}
		sameKey := func(other *fsop.Member) bool { return t.Judge.Shared(t.roster.KeyOf(m), t.roster.KeyOf(other)) }
		if !slices.ContainsFunc(signers, sameKey) {
			signers = append(signers, m)
		}
	}
	return signers
}

// AsApproved lets the commands that execute sends count as signed by all signers.
func (t *Table) AsApproved(signers []*fsop.Member, execute func()) {
	var names []string
	for _, m := range signers {
		names = append(names, m.Name[:min(len(m.Name), signerNameMax)])
	}
	t.approvers = strings.Join(names, fsop.SignerSeparator)
	defer func() { t.approvers = "" }() // also if a cold page ends the operation
	execute()
	t.Command = Command{} // each step has its record already
}

// HasExecuted reports whether an encoded proposal is among the last that have taken effect.
func (ro *Roster) HasExecuted(proposal []byte) bool {
	return slices.Contains(ro.requirement().Executed, sha256.Sum256(proposal))
}

// NoteExecuted is for HasExecuted.
func (t *Table) NoteExecuted(proposal []byte) {
	next := t.roster.requirement()
	kept := next.Executed[max(0, len(next.Executed)+1-executedMax):]
	next.Executed = append(slices.Clone(kept), sha256.Sum256(proposal))
	t.storeApprovals(next)
}
