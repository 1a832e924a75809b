package operator

import (
	"errors"
	"fmt"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
)

// Required returns how many operators must sign a command that is not harmless.
func (o *Operator) Required() (uint32, error) {
	now, err := invoke[*fsop.GetRequirementResult](o, &fsop.GetRequirement{})
	if errors.Is(err, fsop.ErrNotUpgraded) {
		return 1, nil
	}
	if err != nil {
		return 0, err
	}
	return max(now.Operators, 1), nil
}

// Require sets how many operators must sign. agrees has the last word.
func (o *Operator) Require(operators uint32, agrees func() error) error {
	settings, err := o.settings()
	if err != nil {
		return err
	}
	if !fsop.SufficeFor(settings.Settings.Members, operators) {
		return fmt.Errorf("to require %d operators the cluster needs %d, so that one may lose a key; nothing has changed. bfsd operator add adds one", operators, operators+1)
	}
	now, err := invoke[*fsop.GetRequirementResult](o, &fsop.GetRequirement{})
	if err != nil || now.Operators == operators {
		return err
	}
	if err := agrees(); err != nil {
		return err
	}
	command := fsop.AppendValue(nil, &fsop.RequireCommand{Replaces: now.Version, Operators: operators})
	r, err := invoke[*fsop.RequireResult](o, &fsop.Require{Command: command, Signature: o.sign(fsop.RequireCommandDomain, command)})
	if err != nil {
		return err
	}
	switch r.Status {
	case fsop.OK:
		return nil
	case fsop.EPERM:
		return o.notAnOperator()
	case fsop.ENOTEMPTY:
		return errors.New("a change of the replicas is planned, which nobody has approved: finish it first, or drop it with bfsd member cancel")
	default:
		return errChanged
	}
}

// checkSpare fails if the operators would be too few without a member.
func (o *Operator) checkSpare(s *fsop.Settings, leaves fsop.FrontEnd) error {
	required, err := o.Required()
	if err != nil {
		return err
	}
	left := slices.DeleteFunc(slices.Clone(s.Members), func(m fsop.Member) bool { return m.ID == leaves })
	if fsop.SufficeFor(left, required) {
		return nil
	}
	return fmt.Errorf("this cluster requires %s, and must keep one more, so that one may lose a key; nothing has changed. "+
		"First add another with bfsd operator add, or lower the number with bfsd operator require", terminal.Count(required, "operator"))
}
