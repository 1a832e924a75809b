package main

import (
	"cmp"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
	"bfsd/internal/client/audit"
)

// summary counts records for bfsd audit log --summary.
type summary map[caller]*tally

type caller struct {
	source  fsop.Source
	machine string
	uid     uint32
}

type tally struct {
	author
	Changes  int            `json:"changes"`
	Kinds    map[string]int `json:"kinds"`
	First    time.Time      `json:"first"`
	Last     time.Time      `json:"last"`
	Snapshot string         `json:"snapshot_before,omitempty"`
	// Incomplete says that no snapshot is known to be good: see findSnapshot.
	Incomplete bool `json:"incomplete,omitempty"`

	dropped fsop.Time
}

func (s summary) count(e *audit.Entry, machines map[string]string) {
	key, when := caller{e.Source.ID, e.Machine, e.UID}, time.Unix(0, int64(e.Time))
	t := s[key]
	if t == nil {
		t = &tally{author: authorOf(e, machines), Kinds: map[string]int{}, First: when, dropped: e.Source.DroppedUntil}
		s[key] = t
	}
	t.Changes++
	t.Kinds[e.Change.String()]++
	t.Last = when
}

// findSnapshot names a snapshot only if the audit log is whole from there on, and has no restore
// before the first change: the snapshot would hold the damage which that has repaired.
func (t *tally) findSnapshot(all []fsop.SnapshotInfo, h *fsop.AuditLogHead, since fsop.Time, restores audit.Restores) {
	first := fsop.Time(t.First.UnixNano())
	doubtful := max(t.dropped, h.Began, h.Expired, restores.LastBefore(first))
	for i := 0; i < len(all) && all[i].Taken < first; i++ {
		t.Snapshot = all[i].Name
		t.Incomplete = all[i].Taken < doubtful || strings.HasPrefix(t.Snapshot, operator.UndoPrefix)
	}
	if t.Incomplete || t.dropped > since {
		t.Snapshot, t.Incomplete = "", true
	}
}

// print puts the caller with most changes first.
func (s summary) print(out io.Writer, o *operator.Operator, h *fsop.AuditLogHead, since fsop.Time, asJSON bool) error {
	now, err := o.Snapshots()
	if err != nil {
		return err
	}
	restores, err := audit.ReadRestores(o.Ask)
	if err != nil {
		return err
	}
	table := terminal.NewTable(out, "gateway", "machine", "user", "changes", "wrote", "renamed", "removed", "first", "last", "snapshot before")
	for _, t := range slices.SortedFunc(maps.Values(s), func(a, b *tally) int { return cmp.Or(b.Changes-a.Changes, a.First.Compare(b.First)) }) {
		t.findSnapshot(now.Snapshots, h, since, restores)
		if asJSON {
			err = cmp.Or(err, terminal.PrintJSON(out, t, ""))
			continue
		}
		if t.Incomplete {
			t.Snapshot = "(unknown)"
		}
		if t.Removed { // another gateway may have its name now
			t.Gateway += "(removed)"
		}
		table.Row(terminal.Printable(t.Gateway), terminal.Quote(cmp.Or(t.Machine, "-")), *t.User, t.Changes, t.Kinds["wrote"],
			t.Kinds["renamed"], t.Kinds["removed"]+t.Kinds["replaced"], terminal.Time(t.First), terminal.Time(t.Last), cmp.Or(t.Snapshot, "(none)"))
	}
	if asJSON {
		return err
	}
	return table.Flush()
}
