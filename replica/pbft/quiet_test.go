package pbft

import (
	"slices"
	"testing"

	"bfsd/replica/wire"
)

// Without a checkpoint, the last changes of a group that is little used could not be proven to anybody after the loss of a quorum.
func TestAQuietGroupSoonHasACheckpointWithItsLastChanges(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.BatchWindow = 128, 8 }, alice)
	c.order(6, 1)
	changed, rested := c.now, map[*node]int{}
	for c.nodes[3].core.Info().Stable.Seq == 0 && c.now-changed < 20_000*millisecond {
		c.passAsNodes(5*millisecond, rested)
	}
	if took := c.now - changed; took < 9_000*millisecond || took > 12_000*millisecond {
		t.Errorf("the checkpoint came after %d ms, want 10 to 12 s", took/millisecond)
	}
	c.passAsNodes(30_000*millisecond, rested)
	for _, n := range c.nodes {
		if at := n.core.Info(); at.Stable.Seq != 128 || at.Executed != 128 || at.View != 0 {
			t.Errorf("replica %d: %+v: want checkpoint 128 in view 0, and nothing after it, because nothing has changed", n.id, at)
		}
	}
}

// A renewal each minute would otherwise cost K batches and a checkpoint each minute.
func TestRoutineRequestsGetNoCheckpointOfTheirOwn(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) {
		cfg.CheckpointInterval, cfg.BatchWindow = 128, 8
		cfg.Routine = func(op []byte) bool { return string(op) != "op 3" }
	}, alice)
	rested := map[*node]int{}
	c.order(2, 1)
	c.passAsNodes(2*checkpointDelay, rested)
	if at := c.nodes[0].core.Info(); at.Executed != 2 {
		t.Fatalf("%d batches for two routine requests", at.Executed)
	}
	c.order(2, 3)
	c.passAsNodes(checkpointDelay+2_000*millisecond, rested)
	if at := c.nodes[0].core.Info(); at.Stable.Seq != 128 {
		t.Errorf("%+v: want checkpoint 128 after a change among them", at)
	}
}

// Prepared batches may be taken for committed only if their replica never learned of another one.
func TestSettleLeavesOutBatchesThatWereReplaced(t *testing.T) {
	entry := func(v wire.View, seq wire.Seq, d byte) wire.PreparedEntry {
		return wire.PreparedEntry{View: v, Seq: seq, Digest: wire.Digest{d}}
	}
	log := [][]byte{
		entryRecord(recordPrepared, entry(0, 1, 'a')),
		entryRecord(recordPrepared, entry(0, 2, 'b')),
		entryRecord(recordPrepared, entry(0, 3, 'c')),
		entryRecord(recordPrepared, entry(0, 4, 'd')),
		entryRecord(recordPrepared, entry(0, 5, 'e')),
		acceptRecord(entry(1, 1, 'a')),                                                // proposed again
		acceptRecord(entry(1, 2, 'x')), entryRecord(recordPrepared, entry(1, 2, 'x')), // replaced
		acceptRecord(entry(1, 3, 'y')), // another proposal, whose outcome is not known
		executedRecord(4),              // something that had not prepared here
	}
	settled, last := Settle(log)
	var got []string
	for _, b := range settled[:len(settled)-len(log)] {
		_, fields, err := decodeRecord(b)
		f, ok := fields.(*decidedFields)
		if err != nil || !ok || len(f.Digests) != 1 {
			t.Fatalf("%+v (%v): want a decision", fields, err)
		}
		got = append(got, string([]byte{'0' + byte(f.First), f.Digests[0][0]}))
	}
	if want := []string{"1a", "2x", "5e"}; !slices.Equal(got, want) || last != 5 {
		t.Errorf("decided %v up to %d, want %v up to 5", got, last, want)
	}
}

func acceptRecord(e wire.PreparedEntry) []byte {
	return record(recordAccepted, &acceptedFields{View: e.View, Seq: e.Seq, Digest: e.Digest}, 0)
}
