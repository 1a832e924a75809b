package main

import (
	"errors"
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
)

// signingFlags belong to each command that signs a change.
type signingFlags struct {
	operatorFlags
	Propose string `nonempty:"" placeholder:"FILE" help:"Do not send the change: sign it into this file, for other operators and bfsd approve."`
}

func (c signingFlags) open(p *process) (*operator.Operator, error) {
	if c.Propose == "" {
		o, err := c.operatorFlags.open(p)
		p.signer = signer{Operator: o}
		return o, err
	}
	if err := operator.CheckProposalPath(c.Propose); err != nil {
		return nil, fmt.Errorf("--propose: %w", err)
	}
	o, err := c.operatorFlags.open(p)
	if err != nil {
		return nil, err
	}
	o.ProposeOnly()
	p.signer = signer{o, c.Propose}
	return o, nil
}

// signer is the operator of a command with signingFlags.
type signer struct {
	*operator.Operator

	file string // of --propose
}

// conclude takes the outcome of any command. It writes the proposal, or advises one.
func (s signer) conclude(p *process, outcome error) error {
	switch {
	case s.Operator == nil:
	case errors.Is(outcome, operator.ErrProposed):
		return s.write(p)
	case errors.Is(outcome, operator.ErrNeedsApproval):
		return fmt.Errorf("%w\nRepeat the command with --propose FILE, and give that file to another operator, who runs: bfsd approve FILE\n"+
			"A harmless command needs that only after %d of them in a day", outcome, fsop.HarmlessPerDay)
	case outcome == nil && s.file != "":
		p.tell("nothing was left to approve, so " + terminal.Quote(s.file) + " was not written")
	}
	return outcome
}

// write uses standard error, because a command with --json prints nothing but its data.
func (s signer) write(p *process) error {
	proposal, unfinished := s.Proposal()
	if err := proposal.Write(s.file); err != nil {
		return err
	}
	name := terminal.Quote(s.file)
	fmt.Fprintf(p.stderr, "The change is proposed in %s, and not made yet. Another operator runs this within %s:\n  bfsd approve %s\n",
		name, terminal.Count(int64(fsop.ProposalLifetime/fsop.Day), "day"), name)
	if unfinished {
		fmt.Fprintln(p.stderr, "After that, repeat your command here: it finishes the job.")
	}
	return nil
}
