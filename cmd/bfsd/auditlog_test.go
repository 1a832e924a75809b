package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/audit"
	"bfsd/internal/test/kit"
)

func TestASummaryNamesNoSnapshotBeforeAGap(t *testing.T) {
	snapshots := []fsop.SnapshotInfo{{Name: "old", Taken: 10}, {Name: "good", Taken: 20}, {Name: "late", Taken: 40}}
	for _, c := range []struct {
		head           fsop.AuditLogHead
		dropped, since fsop.Time
		restores       audit.Restores
		want           string
	}{
		{want: "good"},
		{head: fsop.AuditLogHead{Began: 5, Expired: 15}, dropped: 15, since: 30, want: "good"},
		{head: fsop.AuditLogHead{Began: 25}},
		{head: fsop.AuditLogHead{Expired: 25}},
		{dropped: 25, since: 30},
		{dropped: 15},
		{restores: audit.Restores{Times: []fsop.Time{15, 35}, DroppedUntil: 5}, want: "good"},
		{restores: audit.Restores{Times: []fsop.Time{15, 25, 35}}},
		{restores: audit.Restores{DroppedUntil: 35}},
	} {
		got := tally{First: time.Unix(0, 30), dropped: c.dropped}
		got.findSnapshot(snapshots, &c.head, c.since, c.restores)
		if got.Snapshot != c.want || got.Incomplete != (c.want == "") {
			t.Errorf("%+v gives %+v", c, got)
		}
	}
}

func TestASummaryNeverNamesWhatARestoreHasReplaced(t *testing.T) {
	got := tally{First: time.Unix(0, 30)}
	got.findSnapshot([]fsop.SnapshotInfo{{Name: "old", Taken: 10}, {Name: "before-restore-1", Taken: 20}}, new(fsop.AuditLogHead), 0, audit.Restores{})
	if got.Snapshot != "" || !got.Incomplete {
		t.Errorf("the summary has %+v", got)
	}
}

func TestLogSelectsEachUserAndGatewayThatItIsGiven(t *testing.T) {
	c, _ := parseCommand(strings.Fields("audit log --user 1 --user 2 --front-end a --front-end b,c"), io.Discard, t.Output())
	q, _, err := c.Audit.Log.query()
	kit.Must(t, err)
	for uid := range uint32(3) {
		for _, name := range []string{"a", "b,c", "b"} {
			e := audit.Entry{Record: fsop.Record{UID: uid}, Source: fsop.AuditLogSource{ID: 100, Name: name}}
			if want := uid > 0 && name != "b"; q.Wants(&e) != want {
				t.Errorf("user %d of %s is selected: %t", uid, name, !want)
			}
		}
	}
}

func TestAFlagThatALaterOneOverridesIsNamed(t *testing.T) {
	for line, want := range map[string]bool{
		"quota set --user 1 --user 2 --max-files 9": true,
		"quota set --user 1 --max-files 9":          false,
		"audit log --user 1 --user 2":               false,
	} {
		_, _, said := cliRun(t, append(strings.Fields(line), "--config", t.TempDir()+"/none.toml")...)
		if strings.Contains(said, "only the last") != want {
			t.Errorf("%s says: %s", line, said)
		}
	}
}
