package server

import (
	"testing"
	"time"
)

func TestOneReplicaAtATimeOrdersUpkeep(t *testing.T) {
	for _, n := range []int{4, 7, 13} {
		for now := time.Unix(1e9, 0); now.Unix() < 1e9+10; now = now.Add(upkeepTurn / 5) {
			ordering := 0
			for id := range n {
				wait := untilTurn(now, id, n)
				if wait == 0 {
					ordering++
				}
				if wait >= time.Duration(n)*upkeepTurn || untilTurn(now.Add(wait), id, n) != 0 {
					t.Fatalf("replica %d of %d misses its turn by waiting %v", id, n, wait)
				}
			}
			if ordering != 1 {
				t.Fatalf("%d of %d replicas have their turn at %v", ordering, n, now)
			}
		}
	}
}
