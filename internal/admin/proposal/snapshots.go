package proposal

import (
	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/exports"
)

func (t *text) snapshotSet(o *fsop.SnapshotSetCommand) {
	for _, name := range o.Delete {
		t.say("Delete the snapshot %s for good.", terminal.QuoteASCII(name))
	}
	if o.Create != "" {
		t.say("Take the snapshot %s.", terminal.QuoteASCII(o.Create))
	}
	switch s := o.Schedule; {
	case s == nil:
	case s.Every == 0:
		t.say("Take no more scheduled snapshots.")
	default:
		t.say("Take a snapshot every %s, and keep %d hourly, %d daily and %d weekly ones. Other scheduled snapshots are deleted.",
			exports.Period(fsop.Interval(*s)), s.Hourly, s.Daily, s.Weekly)
	}
}

// snapshot has the order of the replicas: the first field that is set counts.
func (t *text) snapshot(o *fsop.SnapshotCommand) {
	switch {
	case o.Keep != "":
		t.say("Keep the snapshot %s until it is deleted.", terminal.QuoteASCII(o.Keep))
	case o.Directory != "":
		t.say("Call the hidden directory of the snapshots %s.", terminal.QuoteASCII(o.Directory))
	case o.Cancel:
		t.say("Stop the running restore where it is.")
	case o.Restore != nil:
		t.restore(o.Restore)
	}
}

func (t *text) restore(r *fsop.RestoreCommand) {
	if r.To == "" {
		t.say("Set %s and all below it back to the snapshot %s. Newer files and changes there are removed.", terminal.QuoteASCII(r.Path), terminal.QuoteASCII(r.Snapshot))
	} else {
		t.say("Copy %s of the snapshot %s to the new path %s.", terminal.QuoteASCII(r.Path), terminal.QuoteASCII(r.Snapshot), terminal.QuoteASCII(r.To))
	}
	if r.Open {
		t.say("  WARNING: the files may come into an export that other machines use.")
	}
	t.say("  The snapshot %s is taken first.", terminal.QuoteASCII(r.Undo))
}
