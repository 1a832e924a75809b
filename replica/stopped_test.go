package replica

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/config"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

// read loads a service from a stopped replica's store.
func (g *group) read(i int) (*toyService, Stored, [][]byte) {
	g.t.Helper()
	s, err := store.Open(store.Options{Dir: g.storeDir(i), Durability: store.Disk, ReadOnly: true, Owner: StoreOwner(g.cluster, wire.ReplicaID(i))})
	if err != nil {
		g.t.Fatal(err)
	}
	defer s.Close()
	service := newToyService()
	at, frames, err := ReadCheckpoint(g.cluster, s, service)
	if err != nil {
		g.t.Fatalf("replica %d: %v", i, err)
	}
	return service, at, frames
}

// A group that is little used loses more replicas than it tolerates. Each disk that is left has all that was acknowledged.
func TestTheDiskOfAStoppedReplicaHasEverythingAcknowledged(t *testing.T) {
	tier.Long(t)
	for _, tc := range []struct {
		name       string
		operations int
		signed     wire.Seq
	}{
		{"before the first checkpoint", 30, 0},
		{"between two checkpoints", 128 + 100, 128},
	} {
		t.Run(tc.name, func(t *testing.T) {
			g := newGroup(t, config.Disk, 128)
			c := g.client()
			for i := range tc.operations {
				invoke(t, c, fmt.Sprint("op ", i), false)
			}
			live := g.awaitEqual()
			check := func(when string, i int) {
				t.Helper()
				service, at, frames := g.read(i)
				if len(service.ops) != tc.operations || hex.EncodeToString(at.Root[:]) != live.Root {
					t.Errorf("%s: the disk of replica %d has %d of %d operations, root %x; the group had %s", when, i, len(service.ops), tc.operations, at.Root[:], live.Root)
				}
				if at.Signed != tc.signed || at.Seq <= at.Signed || len(frames) != 0 || at.Missing != 0 {
					t.Errorf("%s: replica %d: %+v with %d signatures: want a state that nobody signed, after checkpoint %d", when, i, at, len(frames), tc.signed)
				}
			}
			for i := range g.nodes {
				g.stop(i)
			}
			for i := range g.nodes {
				check("stopped", i)
			}
			// A restarted primary leaves its view, which undoes what has not committed. Two replicas cannot begin another one.
			g.start(0)
			g.start(1)
			await(t, "replica 0 to leave its view", func() bool { return !g.nodes[0].node.info.Load().Active })
			g.stop(0)
			g.stop(1)
			check("restarted without a quorum", 0)
			check("restarted without a quorum", 1)
		})
	}
}

func TestAStateThatEndsWithACheckpointComesWithItsCertificate(t *testing.T) {
	g := newGroup(t, config.OS, 16)
	c := g.client()
	for g.awaitEqual().Executed < 32 {
		invoke(t, c, "op", false)
	}
	live := g.awaitEqual()
	await(t, "checkpoint 32 to be durable", func() bool { stable, _ := g.nodes[0].node.epoch().driver.States().Newest(); return stable.At.Seq == 32 })
	g.stop(0)
	_, at, frames := g.read(0)
	if _, err := VerifyCertificate(g.cluster, at.CheckpointRef, frames); err != nil || at.Seq != 32 || at.Signed != 32 || hex.EncodeToString(at.Root[:]) != live.Root {
		t.Errorf("%+v, want the checkpoint with root %s: %v", at, live.Root, err)
	}
}

// A batch may have reached a replica's disk without its requests. Nothing after it may execute.
func TestAGapEndsTheReplayOfALog(t *testing.T) {
	g := newGroup(t, config.OS, 128)
	c := g.client()
	for i := range 20 {
		invoke(t, c, fmt.Sprintf("op %d.", i), false)
	}
	g.awaitEqual()
	g.stop(0)
	s, err := store.Open(store.Options{Dir: g.storeDir(0), Durability: store.OS, ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	log, err := s.Records()
	if err != nil {
		t.Fatal(err)
	}
	log = slices.DeleteFunc(log, func(record []byte) bool { return bytes.Contains(record, []byte("op 12.")) })
	service := newToyService()
	last, missing, err := replay(g.cluster, service, wire.CheckpointRef{}, log)
	if err != nil || len(service.ops) != 12 || missing != last+1 {
		t.Errorf("%d operations up to batch %d, batch %d is missing (%v); want the 12 before the gap", len(service.ops), last, missing, err)
	}
}
