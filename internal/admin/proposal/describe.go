// Package proposal puts the signed commands of a proposal into plain words, for the operator who
// approves it. The proposer may want to deceive that person. So every field is shown,
// every name from it is quoted, and what has no words is refused. Start reading at describe.go.
package proposal

import (
	"errors"
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// Situation is the cluster that a proposal would change.
type Situation struct {
	Cluster  *config.Cluster // with the present replicas
	Clients  []config.Client // that the replicas accept
	Ledger   *epoch.Ledger
	Required uint32

	Ask func(fsop.Args) (fsop.Result, error) // answers a read-only operation
}

// Name returns a front end's name for people.
func (s *Situation) Name(id fsop.FrontEnd) string {
	if c := s.client(id); c != nil {
		return terminal.QuoteASCII(c.Name)
	}
	if id < fsop.FirstGateway {
		return fmt.Sprint("replica-", id)
	}
	return fmt.Sprintf("number %d (no member)", id)
}

func (s *Situation) client(id fsop.FrontEnd) *config.Client {
	for i := range s.Clients {
		if s.Clients[i].ID == wire.ClientID(id) {
			return &s.Clients[i]
		}
	}
	return nil
}

func ask[R fsop.Result](s *Situation, args fsop.Args) (r R, err error) {
	result, err := s.Ask(args)
	if err != nil {
		return r, err
	}
	if result.Code() != fsop.OK {
		return r, fmt.Errorf("the replicas refuse to show what it replaces, with status %d", result.Code())
	}
	return result.(R), nil
}

// text is a description in progress.
type text struct {
	*Situation

	steps []fsop.Step
	lines []string
}

func (t *text) say(format string, args ...any) {
	t.lines = append(t.lines, fmt.Sprintf(format, args...))
}

var errNoWords = errors.New("the proposal has a command that this release cannot explain")

// Describe returns the lines that say what some steps do.
func Describe(now *Situation, steps []fsop.Step) ([]string, error) {
	t := &text{Situation: now, steps: steps}
	for _, step := range steps {
		before := len(t.lines)
		if err := t.describe(step); err != nil {
			return nil, err
		}
		if len(t.lines) == before {
			t.say("Change nothing, but outdate other proposals about %s.", subject(step))
		}
	}
	return t.lines, nil
}

func (t *text) describe(step fsop.Step) error {
	switch o := step.Command.(type) {
	case *fsop.PolicyCommand:
		return t.policy(step, o)
	case *fsop.ChangeLedger:
		return t.ledger(step, o)
	case *fsop.SettingsCommand:
		return t.settings(o)
	case *fsop.KeyCommand:
		return t.key(o)
	case *fsop.AuditLogCommand:
		return t.auditLog(o)
	case *fsop.SnapshotSetCommand:
		t.snapshotSet(o)
	case *fsop.SnapshotCommand:
		t.snapshot(o)
	case *fsop.QuotaCommand:
		t.quotas(o)
	case *fsop.DirQuotaCommand:
		t.dirQuotas(o)
	case *fsop.HeldCommand:
		t.say("What snapshots hold %s towards the quotas of directories.", either(o.Counts, "counts", "does not count"))
	case *fsop.RenewalCommand:
		t.say("Give all files new handles, and release all locks. Mounts go stale, and lose what they have not written.")
		t.say("  This file contains the secret of the new handles: delete all its copies afterwards.")
	case *fsop.RequireCommand:
		t.say("Require %s for a command, instead of %d.", terminal.Count(o.Operators, "operator"), t.Required)
		if o.Operators == 1 {
			t.say("  WARNING: each operator alone can then do everything.")
		}
	default:
		return errNoWords
	}
	return nil
}

func either(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}

func (t *text) auditLog(o *fsop.AuditLogCommand) error {
	now, err := ask[*fsop.GetAuditLogResult](t.Situation, &fsop.GetAuditLog{})
	if err != nil {
		return err
	}
	words := func(s fsop.AuditLogSettings) string {
		size := either(s.Bytes == 0, "the default size", terminal.Size(s.Bytes))
		return fmt.Sprintf("%s, %s, %s", either(s.On, "on", "OFF"), terminal.Count(s.Days, "day"), size)
	}
	t.say("Set the audit log to: %s. Records beyond that are dropped for good.", words(o.Settings))
	t.say("  It is now: %s.", words(now.AuditLog.Settings))
	return nil
}
