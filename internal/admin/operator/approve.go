package operator

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/proposal"
	"bfsd/internal/base/terminal"
)

// Review is what an operator needs to decide about a proposal.
type Review struct {
	Lines   []string // what it does; safe for a terminal
	Signers []string // the proposer first
	Expires time.Time
	Missing int // signatures, once this operator has signed
}

const proposeAgain = "Nothing has changed. If the change is still wanted, propose it again"

// Review has the replicas check a proposal, and describes what its signed bytes say.
func (o *Operator) Review(file *ProposalFile) (*Review, error) {
	if file.Cluster != o.Cluster.ID {
		return nil, fmt.Errorf("the proposal is for the cluster %v, and %s is that of %v: name the right cluster.toml with --config", file.Cluster, terminal.Quote(o.options.Config), o.Cluster.ID)
	}
	if err := o.submit(file, true); err != nil {
		return nil, err
	}
	decoded, steps, err := fsop.DecodeProposal(file.Proposal)
	if err != nil {
		return nil, err
	}
	now, err := o.situation()
	if err != nil {
		return nil, err
	}
	r := &Review{Expires: time.Unix(0, int64(decoded.Made+fsop.ProposalLifetime))}
	r.Lines, err = proposal.Describe(now, steps)
	if err != nil {
		return nil, fmt.Errorf("%w. %s", err, proposeAgain)
	}
	var signers []fsop.FrontEnd
	for _, a := range file.Approvals {
		if !slices.Contains(signers, a.Operator) {
			signers = append(signers, a.Operator)
			r.Signers = append(r.Signers, now.Name(a.Operator))
		}
	}
	r.Missing = int(now.Required) - len(signers)
	if !o.HasSigned(file) {
		r.Missing--
	}
	return r, nil
}

// situation reads what a proposal is compared with.
func (o *Operator) situation() (*proposal.Situation, error) {
	var now proposal.Situation
	var err error
	now.Clients, err = o.Clients()
	if err != nil {
		return nil, err
	}
	now.Cluster = o.Chain().Cluster()
	now.Ledger, err = o.Ledger()
	if err != nil {
		return nil, err
	}
	now.Required, err = o.Required()
	now.Ask = o.Ask
	return &now, err
}

// HasSigned reports whether a proposal has this operator's signature.
func (o *Operator) HasSigned(file *ProposalFile) bool {
	return slices.ContainsFunc(file.Approvals, func(a approval) bool { return a.Operator == fsop.FrontEnd(o.keys.Self().ID) })
}

// Sign adds this operator's signature to a proposal, and drops repeated ones.
func (o *Operator) Sign(file *ProposalFile) {
	own := approval{fsop.FrontEnd(o.keys.Self().ID), o.sign(fsop.ProposalDomain, file.Proposal)}
	var different []approval
	for _, a := range append(file.Approvals, own) {
		if !slices.ContainsFunc(different, func(other approval) bool { return other.Operator == a.Operator }) {
			different = append(different, a)
		}
	}
	file.Approvals = different[:min(len(different), fsop.ApprovalsMax)]
}

// Submit has the replicas execute a proposal.
func (o *Operator) Submit(file *ProposalFile) error { return o.submit(file, false) }

func (o *Operator) submit(file *ProposalFile, onlyCheck bool) error {
	args := file.submission()
	args.OnlyCheck = onlyCheck
	r, err := invoke[*fsop.SubmitProposalResult](o, args)
	if err != nil || r.Status == fsop.OK || (onlyCheck && r.Status == fsop.EAPPROVAL) {
		return err
	}
	decoded, steps, err := fsop.DecodeProposal(file.Proposal)
	if err != nil {
		return err
	}
	step := steps[min(int(r.Step), len(steps)-1)]
	switch r.Status {
	case fsop.EEXIST:
		return errors.New("the proposal has been executed before, and cannot be repeated: bfsd audit log shows when. Nothing has changed")
	case fsop.EPERM:
		return errors.New("a signature is invalid: the file was changed after it was signed, or a signer is no operator with that key any more. " + proposeAgain)
	case fsop.ESTALE:
		return fmt.Errorf("the proposal has expired, or its clock was wrong: it is dated %s, and valid for %s from then. %s",
			terminal.Time(time.Unix(0, int64(decoded.Made))), terminal.Count(int64(fsop.ProposalLifetime/fsop.Day), "day"), proposeAgain)
	case fsop.ENOTSYNC:
		return fmt.Errorf("%w. %s", proposal.Outdated(step), proposeAgain)
	case fsop.EAPPROVAL:
		return errors.New("too few operators have signed, because the requirement has risen meanwhile: run this command again. Nothing has changed")
	case fsop.EIO:
		if r.Step > 0 {
			return fmt.Errorf("%w. The steps before it have taken effect, as after an interrupted command: propose it again", proposal.Refused(step, r.Refusal))
		}
		return fmt.Errorf("%w. %s", proposal.Refused(step, r.Refusal), proposeAgain)
	default:
		return fmt.Errorf("the replicas refused the proposal with status %d", r.Status)
	}
}
