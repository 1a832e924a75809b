//go:build byzantine

package replica_test

import (
	"fmt"
	"testing"
	"time"

	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/config"
)

// With one misbehaving replica of four, as primary (0) or backup (2), clients get correct answers, each operation
// executes once, and the correct replicas agree.
func TestAGroupToleratesOneFaultyReplica(t *testing.T) {
	for _, kind := range replica.Misbehaviours {
		for _, faulty := range []int{0, 2} {
			t.Run(fmt.Sprintf("%s/replica %d", kind, faulty), func(t *testing.T) {
				t.Setenv("BFSD_BYZANTINE", fmt.Sprintf("%d=%s", faulty, kind))
				world.Run(t, toys(config.Memory, 8), func(t *testing.T, w *world.World) {
					c := w.Client("user")
					for i := range 20 {
						if got, want := invoke(t, c, fmt.Sprint("op ", i), false), fmt.Sprintf("%d: op %d", i+1, i); got != want {
							t.Fatalf("an operation answered %q, want %q", got, want)
						}
					}
					invokeMany(t, c, "more", 40)
					if got := invoke(t, c, "?", true); got != "60" {
						t.Errorf("after 60 operations the state has %s", got)
					}
					w.AwaitEqual(w.Replicas[faulty])
				})
			})
		}
	}
}

// A replica that lost its state fetches it although one source sends corrupt pages.
func TestAStateIsFetchedPastACorruptSource(t *testing.T) {
	for _, faulty := range []int{0, 1, 2} {
		t.Run(fmt.Sprint("replica ", faulty), func(t *testing.T) {
			t.Setenv("BFSD_BYZANTINE", fmt.Sprintf("%d=corrupt", faulty))
			world.Run(t, toys(config.Memory, 8), func(t *testing.T, w *world.World) {
				c := w.Client("user")
				invokeMany(t, c, "before", 60)
				w.Must(w.Replicas[3].Stop())
				w.Must(w.Replicas[3].Start())
				invokeMany(t, c, "after", 30)
				w.AwaitEqual(w.Replicas[faulty])
			})
		})
	}
}

// One faulty replica cannot falsify a backup.
func TestACopyIsRightThoughAReplicaIsFaulty(t *testing.T) {
	for _, kind := range replica.Misbehaviours {
		t.Run(kind, func(t *testing.T) {
			t.Setenv("BFSD_BYZANTINE", "1="+kind)
			world.Run(t, toys(config.Memory, 8), func(t *testing.T, w *world.World) {
				invokeMany(t, w.Client("user"), "op", 40)
				s, done, err := copyState(w, w.Identity("backup"), "?", 30*time.Second)
				if err != nil {
					t.Fatal(err)
				}
				if len(s.Ops()) != 40 || s.Snapshot().Root() != done.At.Root {
					t.Errorf("the copy holds %d operations of 40", len(s.Ops()))
				}
			})
		})
	}
}
