package result

import (
	"slices"

	"bfsd/internal/admin/bench/measure"
	"bfsd/replica/defence"
)

// SyncsMeaning explains the row "syncs per change".
const SyncsMeaning = "syncs per change: fsync and fdatasync calls by all processes of a server, " +
	"for each new directory, file name or file's data."

// FaultTerms explains the columns of a table of faults.
const FaultTerms = "The slowdown is the ratio of the total to that without a fault. The longest pause is the latency of the slowest " +
	"operation, of the workload or of a prober that writes all the time. A restarted replica is back when it has caught up. " +
	"A run is verified if all files are as written, and all correct replicas have the same state."

// workloadCalls names a row that only a run with a neighbour has.
const workloadCalls = "calls without the neighbour's"

// count is a row of the table of counts.
type count struct {
	name    string
	of      func(*Target) *measure.Statistic
	meaning string
}

func defenceCount(kind defence.Kind) func(*Target) *measure.Statistic {
	return func(t *Target) *measure.Statistic { return t.Defences[kind] }
}

var counts = []count{
	{"RPCs", func(t *Target) *measure.Statistic { return t.RPCs }, "NFS calls that the client sent to the server or gateway."},
	{
		"calls to replicas", func(t *Target) *measure.Statistic { return t.ReplicaCalls },
		"operations that the gateways sent to the replicas, after their caches had answered what they could.",
	},
	{
		workloadCalls, func(t *Target) *measure.Statistic { return t.WorkloadCalls },
		"those of the gateways that ran the workload.",
	},
	{
		"read-only calls", func(t *Target) *measure.Statistic { return t.ReadOnlyCalls },
		"calls to replicas that were sent as read-only operations, which need no agreement on their order.",
	},
	{
		"request and reply bytes", func(t *Target) *measure.Statistic { return t.ReplicaBytes },
		"traffic between gateways and replicas in both directions, without TLS and TCP.",
	},
	{"messages", defenceCount(defence.Messages), "protocol messages that the replicas received, and their messages to gateways."},
	{"view changes", func(t *Target) *measure.Statistic { return t.ViewChanges }, "times that the primary was replaced."},
	{"views left", defenceCount(defence.ViewChanges), "view changes that replicas began, summed over the replicas."},
	{
		"view-change requests", defenceCount(defence.Wishes),
		"BLAME messages received, by which a replica asks for a new primary.",
	},
	{
		"refused proposals", defenceCount(defence.Refusals),
		"REFUSE messages received, by which a replica says that it cannot authenticate a proposed request.",
	},
	{"withheld leases", defenceCount(defence.Rests), "times that a replica left a slow gateway without a read lease for its cache."},
	{"request fetches", defenceCount(defence.Fetches), "messages in which a replica asked for a request that it knew only by its digest."},
	{"retransmissions", defenceCount(defence.Retransmissions), "requests that a gateway sent again after a timeout."},
	{"avoided replicas", defenceCount(defence.Avoided), "times that a gateway stopped relying on a late replica, as for the full reply."},
	{
		"broadcast requests", defenceCount(defence.SentToAll),
		"small changes that a gateway sent to all replicas, so that they can time the primary.",
	},
}

// Counts is the table of what the targets did, with a note on each row. It is nil if nothing was
// counted. head names the targets.
func (s *Files) Counts(head []string, targets []*Target) *Table {
	t := &Table{Caption: "Counts for one run: median (min–max).", Head: head}
	for _, c := range counts {
		if c.name == workloadCalls && !s.Neighbour {
			continue
		}
		if t.addMeasured(c.name, "%.0f", targets, c.of) {
			t.Notes = append(t.Notes, c.name+": "+c.meaning)
		}
	}
	if slices.ContainsFunc(targets, func(t *Target) bool { return t.SyncsPerChange > 0 }) {
		cells := []string{"syncs per change"}
		for _, target := range targets {
			cells = append(cells, target.SyncsPerChange.String())
		}
		t.Rows = append(t.Rows, cells)
		t.Notes = append(t.Notes, SyncsMeaning)
	}
	if len(t.Rows) == 0 {
		return nil
	}
	return t
}
