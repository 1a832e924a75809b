package fsservice

import (
	"errors"
	"slices"
	"testing"

	"bfsd/internal/client/fsclient"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
)

// A join key reads all files, so a stolen one must end with its plan.
func TestACancelledChangeEndsTheNewcomersKey(t *testing.T) {
	c := newChanging(t)
	c.must(c.plan(4, 1))
	joiner := epoch.Joiner(c.ledger().Plan.Replicas[1].Key).ID
	listed := func() bool {
		return slices.ContainsFunc(c.Members(), func(m config.Client) bool { return m.ID == joiner })
	}
	if !listed() {
		t.Fatal("the newcomer is no client")
	}
	version := c.MembersVersion()
	by, signer := c.signer()
	c.must(c.apply(by.ID, epoch.Command{Propose: c.ledger().Propose(nil, by, signer)}))

	// A replica closes the links of former clients when the version changes.
	if listed() || c.MembersVersion() == version {
		t.Errorf("the clients of version %d, after %d, are %+v", c.MembersVersion(), version, c.Members())
	}
	if _, err := fsclient.ReadLedger(t.Context(), direct{c.Service, joiner}); !errors.Is(err, epoch.ErrForbidden) {
		t.Errorf("the newcomer reads the ledger: %v", err)
	}
}
