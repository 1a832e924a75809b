package rollout

import (
	"slices"
	"strings"
	"testing"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

func TestThePlanNamesNewKeysInOneLine(t *testing.T) {
	inEpoch := func(number uint64, peers ...string) *config.Cluster {
		c := &config.Cluster{Epoch: config.Epoch{Number: number, Sequence: 128 * number}}
		for id, peer := range peers {
			c.Replicas = append(c.Replicas, config.Replica{ID: wire.ReplicaID(id), Peer: peer, Key: auth.GenerateKey().Public()})
		}
		return c
	}
	got := fileChanges(inEpoch(0, "a:1", "b:1", "c:1", "d:1"), inEpoch(1, "a:1", "b:1", "e:1", "d:1"))
	want := []string{
		"cluster.toml goes from epoch 0 to epoch 1",
		"cluster.toml has a new key for replicas 0, 1 and 3",
		"cluster.toml loses [[replica]]  id = 2  peer = 'c:1'",
		"cluster.toml gains [[replica]]  id = 2  peer = 'e:1'",
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("the plan says:\n%s", strings.Join(got, "\n"))
	}
}
