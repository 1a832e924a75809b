package main

import (
	"errors"
	"fmt"
	"strings"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
)

type approveCmd struct {
	File string `arg:"" nonempty:"" placeholder:"FILE" help:"What another operator has written with --propose."`
	Yes  bool   `help:"Sign without asking. Without this flag and a terminal, the command only shows the proposal."`
	operatorFlags
}

func (approveCmd) Help() string {
	return `Shows what the proposal says, asks, and signs. With enough signatures the change takes effect at once. Otherwise the command writes the file again, for the next operator. See docs/approvals.md.`
}

func (c approveCmd) Run(p *process) error {
	file, err := operator.ReadProposal(c.File)
	if err != nil {
		return err
	}
	o, err := c.open(p)
	if err != nil {
		return err
	}
	defer o.Close()
	review, err := o.Review(file)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "Signed by %s, and valid until %s:\n\n", strings.Join(review.Signers, ", "), terminal.Time(review.Expires))
	fmt.Fprintf(p.stdout, "%s\n\n", strings.Join(review.Lines, "\n"))
	if review.Missing > 0 && o.HasSigned(file) {
		return fmt.Errorf("you have signed it already, and count once: give the file to %s", terminal.Count(review.Missing, "other operator"))
	}
	if err := c.consent(p, review); err != nil {
		return err
	}
	o.Sign(file)
	if review.Missing > 0 {
		return c.passOn(p, file, review.Missing)
	}
	if err := o.Submit(file); err != nil {
		return err
	}
	fmt.Fprintln(p.stdout, "approved: the replicas have executed it")
	return nil
}

// consent differs from yesFlag.ask: without a terminal, as under ssh, nobody has read the proposal yet.
func (c approveCmd) consent(p *process, review *operator.Review) error {
	switch {
	case c.Yes:
		return nil
	case !p.attended():
		return exit.With(exit.Usage, errors.New("nothing was signed, because no terminal can be asked: if you agree, add --yes"))
	case review.Missing > 0:
		return p.confirm("This adds your signature, which you cannot take back.")
	}
	return p.confirm("With your signature, this takes effect at once.")
}

func (c approveCmd) passOn(p *process, file *operator.ProposalFile, missing int) error {
	if err := file.Write(c.File); err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "signed, but not executed yet: give %s to %s\n", terminal.Quote(c.File), terminal.Count(missing, "more operator"))
	return nil
}
