package operator

import (
	"errors"
	"fmt"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/replica/epoch"
)

// ErrProposed ends a command after ProposeOnly, where it would have sent its change. The
// caller then takes Operator.Proposal.
var ErrProposed = errors.New("the change is proposed, and not sent")

// ErrNeedsApproval says that the replicas want more signatures for a command.
var ErrNeedsApproval = errors.New("this cluster requires the approval of several operators for that")

// draft collects the signed commands that an operator proposes instead of sending them.
type draft struct {
	steps      [][]byte
	unfinished bool
}

// ProposeOnly makes the operator keep its signed commands back: see ErrProposed.
func (o *Operator) ProposeOnly() { o.draft = new(draft) }

// takes keeps an operation back if it is a signed command. d may be nil.
func (d *draft) takes(op []byte) bool {
	if d == nil {
		return false
	}
	command := commandIn(op)
	if command == nil || carriesOutPlan(command) {
		return false
	}
	d.steps = append(d.steps, op)
	return true
}

// commandIn is fsop.CommandOf for an encoded operation. It returns nil if there is no command.
func commandIn(op []byte) any {
	decoded, err := fsop.DecodeOp(op)
	if err != nil {
		return nil
	}
	command, _ := fsop.CommandOf(decoded.Args) // our own encoding is valid
	return command
}

// carriesOutPlan reports whether a command follows from a plan for the replicas. It was the plan that
// needed approval.
func carriesOutPlan(command any) bool {
	a, isLedger := command.(*fsop.ChangeLedger)
	if !isLedger {
		return false
	}
	c, err := epoch.DecodeCommand(a.Command)
	return err == nil && (c.Throttle != nil || c.Change != nil)
}

// lacksApproval reports whether an operation's result is fsop.EAPPROVAL for a single signature.
func lacksApproval(op, result []byte) bool {
	decoded, err := fsop.DecodeOp(op)
	if err != nil || decoded.Args.Kind() == fsop.KindSubmitProposal {
		return false
	}
	r, err := fsop.DecodeResult(decoded.Args.Kind(), result)
	return err == nil && r.Code() == fsop.EAPPROVAL
}

// unlessProposed lets a command go on after a step that is proposed, if what follows does not
// depend on the result. One proposal then has all its steps.
func unlessProposed(err error) error {
	if errors.Is(err, ErrProposed) {
		return nil
	}
	return err
}

// FinishesLater notes that a command has work on this machine after its signed change. So after an
// approval, the proposer must repeat it.
func (o *Operator) FinishesLater() {
	if o.draft != nil {
		o.draft.unfinished = true
	}
}

// Proposal signs what a command has proposed. unfinished is as for FinishesLater.
func (o *Operator) Proposal() (file *ProposalFile, unfinished bool) {
	proposal := fsop.Proposal{Made: fsop.Time(time.Now().UnixNano()), Steps: o.draft.steps}
	file = &ProposalFile{Cluster: o.Cluster.ID, Proposal: fsop.AppendValue(nil, &proposal)}
	o.Sign(file)
	return file, o.draft.unfinished
}

// refuseSecondKey fails if this machine is about to make another operator's key while approvals
// are required. Its owner would count twice. advice says how the key is made instead.
func (o *Operator) refuseSecondKey(name, advice string) error {
	required, err := o.Required()
	if err != nil || required == 1 {
		return err
	}
	return fmt.Errorf("this cluster requires %d operators, so %s must make the key, or you would have two; nothing has changed. %s", required, terminal.Quote(name), advice)
}
