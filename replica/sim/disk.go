package sim

import (
	"slices"

	"bfsd/replica"
	"bfsd/replica/pbft"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// disk is the storage that survives a crash: a log, of which only the synced part is sure to survive, and the last
// checkpoint, which is replaced atomically. replica/store is the real one.
type disk struct {
	log      []logRecord
	appended uint64 // records ever appended
	needed   uint64 // those up to the last one that is not lazy
	durable  uint64 // the number of synced ones
	stable   *checkpoint
	lost     bool // the state of stable

	keptRuns wire.Seq // the runs from this batch on outlast their records
	firstRun wire.Seq // those of earlier batches are gone

	cache *transfer.Cache // of interrupted state transfers

	doubt *pbft.Doubt // nil: the disk has all synced records, and the replica knows it
	view  wire.View   // the highest view of durable view records, even if those are lost: the store's second place
}

func newDisk(doubt *pbft.Doubt) disk { return disk{cache: new(transfer.Cache), doubt: doubt} }

type logRecord struct {
	n    uint64 // its position, from 1
	seq  wire.Seq
	view wire.View
	data []byte
	lazy bool
	gaps []wire.Gap // the pages in data
}

// checkpoint is a state with its certificate. The pages are read from the frozen state on demand.
type checkpoint = transfer.Checkpoint[replica.Snapshot]

func (d *disk) append(e pbft.Persist) {
	if d.appended++; !e.Lazy {
		d.needed = d.appended
	}
	d.log = append(d.log, logRecord{d.appended, e.Seq, e.View, wire.FillGaps(e.Record, e.Gaps), e.Lazy, e.Gaps})
}

// synced makes the records up to a position durable.
func (d *disk) synced(to uint64) {
	d.durable = to
	for _, r := range d.log {
		if r.n <= to {
			d.view = max(d.view, r.view)
		}
	}
}

// crash loses the unsynced records, except the first survivors ones, which had reached the platter.
func (d *disk) crash(survivors uint64) {
	last := min(d.durable+survivors, d.appended)
	d.log = slices.DeleteFunc(slices.Clone(d.log), func(r logRecord) bool { return r.n > last })
	d.appended, d.needed = last, last
	d.synced(last)
}

// adopt replaces the checkpoint, and drops the records of batches up to it, and all view records before the newest
// durable one.
func (d *disk) adopt(c *checkpoint) {
	d.stable, d.lost = c, false
	d.firstRun = min(d.keptRuns, c.At.Seq+1)
	view := uint64(0)
	for _, r := range d.log {
		if r.seq == 0 && r.n <= d.durable {
			view = r.n
		}
	}
	d.log = slices.DeleteFunc(slices.Clone(d.log), func(r logRecord) bool {
		return r.seq <= c.At.Seq && (r.seq != 0 || r.n < view)
	})
}

// records returns the log for a restart.
func (d *disk) records() [][]byte {
	list := make([][]byte, len(d.log))
	for i, r := range d.log {
		list[i] = r.data
	}
	return list
}
