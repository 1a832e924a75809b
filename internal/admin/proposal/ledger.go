package proposal

import (
	"errors"
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/replica/epoch"
)

// ledger has the order of epoch.Ledger.Apply, because a command may set several fields.
func (t *text) ledger(step fsop.Step, a *fsop.ChangeLedger) error {
	c, err := epoch.DecodeCommand(a.Command)
	switch {
	case err != nil:
		return errNoWords
	case c.Endorse != nil:
		t.say("Tell members with an older cluster.toml that this is a key of operator %d: %v", c.Endorse.Of.ID, c.Endorse.Of.Key)
		return nil
	case c.Throttle != nil || c.Propose == nil: // these need no approval, so no command proposes them
		return errNoWords
	case c.Propose.Replaces != t.Ledger.Version:
		return Outdated(step)
	case c.Propose.Plan == nil:
		t.say("Drop the planned change of the replicas.")
		return nil
	}
	return t.plan(c.Propose.Plan)
}

var errStrangePlan = errors.New("the plan does not begin with the replicas and operators that you know: it is outdated or forged, or your cluster.toml differs from the proposer's")

// plan checks all that a plan says about the present, because the replicas' state cannot.
func (t *text) plan(plan *epoch.Change) error {
	same := t.Ledger.Draft(t.Cluster, plan.By, t.Clients)
	present := same.Replicas
	same.Replicas = plan.Replicas
	if plan.Check() != nil || same.Digest() != plan.Digest() {
		return errStrangePlan
	}
	t.say("Change the replicas, from %d to %d. Each makes a new key, and erases its old ones. %s commits that later, alone.",
		len(present), len(plan.Replicas), t.member(fsop.FrontEnd(plan.By.ID)))
	for id, r := range plan.Replicas {
		switch {
		case r.New:
			t.say("  Replica %d is a NEW machine, which gets all files: %s. Its join key is %v", id, addresses(&r), r.Key)
		case r.Key != present[id].Key || r.KeyNumber != present[id].KeyNumber:
			return errStrangePlan
		case addresses(&r) != addresses(&present[id]):
			t.say("  Replica %d gets NEW addresses: %s.", id, addresses(&r))
		default:
			t.say("  Replica %d stays at %s.", id, terminal.QuoteASCII(r.Peer))
		}
	}
	for id, r := range present {
		if id >= len(plan.Replicas) || plan.Replicas[id].New {
			t.say("  The present replica %d, at %s, is RETIRED for good.", id, terminal.QuoteASCII(r.Peer))
		}
	}
	return nil
}

func addresses(r *epoch.Replica) string {
	all := fmt.Sprintf("peers %s, NFS %s, status %s", terminal.QuoteASCII(r.Peer), terminal.QuoteASCII(r.NFS), terminal.QuoteASCII(r.Status))
	if r.Listen != "" {
		all += ", listening on " + terminal.QuoteASCII(r.Listen)
	}
	return all
}
