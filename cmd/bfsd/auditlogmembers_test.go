package main

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

func TestTheAuditLogSaysWhatHappenedToMembers(t *testing.T) {
	newest := func(c *config.Cluster) { c.FeatureLevel = uint32(fsop.LevelNewest) }
	world.Run(t, world.Options{Empty: true, Gateways: []string{"a"}, Cluster: newest}, func(t *testing.T, w *world.World) {
		o := openIn(t.Context(), w, w.Desk, &w.Cluster.Clients[len(w.Cluster.Clients)-1])
		for _, c := range []config.Client{{Name: "bob", Operator: true}, {Name: "offsite", Backup: true}} {
			_, _, err := o.AddClient(c, nil)
			w.Must(err)
			_, err = o.RemoveClient(c.Name)
			w.Must(err)
		}
		ledger, err := o.Ledger()
		w.Must(err)
		plan, err := o.Draft(ledger)
		w.Must(err)
		w.Must(o.Propose(ledger, plan))
		w.Must(o.Throttle(5))
		w.Must(o.Throttle(0))
		ledger, err = o.Ledger()
		w.Must(err)
		w.Must(o.Propose(ledger, nil))
		o.Close()

		var got []any
		for _, r := range recordsIn(t, runIn(w, "audit log --json")) {
			if r["gateway"] == "operator" {
				got = append(got, r["command"])
			}
		}
		want := []any{
			"operator: endorses a key for operator 104", "operator add bob", "operator remove bob",
			"backup add-key offsite", "backup remove-key offsite",
			"member: another plan for the replicas", "member: writes are limited to 5 MiB/s",
			"member: writes are no longer limited", "member: the plan for the replicas is dropped",
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
	})
}
