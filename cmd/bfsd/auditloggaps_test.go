package main

import (
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/audit"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

func TestTheAuditLogSaysFirstThatItIsIncomplete(t *testing.T) {
	newest := func(c *config.Cluster) { c.FeatureLevel = uint32(fsop.LevelNewest) }
	world.Run(t, world.Options{Empty: true, Gateways: []string{"a"}, Cluster: newest}, func(t *testing.T, w *world.World) {
		c, root := w.Gateways[0].Mount()
		_, err := c.WriteFile(t.Context(), root, "record", nil, 0o644)
		w.Must(err)
		runIn(w, "audit policy --off --yes")
		o := openIn(t.Context(), w, w.Desk, &w.Cluster.Clients[len(w.Cluster.Clients)-1])
		defer o.Close()
		for _, command := range []logCmd{{Path: "/record"}, {Path: "/record", JSON: true}, {Path: "/missing"}, {Summary: true}} {
			var both kit.Buffer
			w.Must(command.operate(&process{ctx: t.Context(), stdout: &both, stderr: &both}, o))
			if first, rest, _ := strings.Cut(both.String(), "\n"); !strings.Contains(first, offAdvice) || rest == "" {
				t.Errorf("%+v prints:\n%s", command, &both)
			}
		}
	})
}

func TestOnlyTheGapsSinceTheGivenTimeAreTold(t *testing.T) {
	head := &fsop.GetAuditLogResult{AuditLog: fsop.AuditLogHead{Settings: fsop.AuditLogSettings{On: true}, Expired: 10}}
	for since, want := range map[fsop.Time][2]bool{0: {true, true}, 25: {false, true}, 35: {}} {
		var said kit.Buffer
		tellGaps(&process{stderr: &said}, head, []audit.Rebuild{{Backup: 20, At: 30}}, since)
		if got := [2]bool{strings.Contains(said.String(), "expired"), strings.Contains(said.String(), "rebuilt")}; got != want {
			t.Errorf("since %d it says:\n%s", since, &said)
		}
	}
}

func TestAFormerFrontEndHasItsOldNameAndNumber(t *testing.T) {
	for name, source := range map[string]fsop.AuditLogSource{"replica-2": {ID: 2}, "#100": {ID: 100}, "desk": {ID: 101, Name: "desk"}} {
		number := fsop.FrontEnd(source.ID)
		source.ID += 2 * fsop.FormerSources
		e := &audit.Entry{Source: source, Record: fsop.Record{UID: 7}}
		q, _, err := logCmd{User: []string{"7"}, FrontEnd: []string{name}}.query()
		if a := authorOf(e, nil); err != nil || !q.Wants(e) || a.ID == nil || *a.ID != number {
			t.Errorf("%s is %+v: %v", name, a, err)
		}
	}
}
