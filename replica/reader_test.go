package replica_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/config"
)

func changesToy(op []byte) bool { return string(op) != "?" }

// A backup key cannot change anything, even if the proposal comes from a faulty primary or from one of an earlier
// release that does not check. In a group with both releases such a request may still be executed, but by all replicas
// or none.
func TestABackupKeyOnlyReads(t *testing.T) {
	for _, earlier := range []int{0, 1, 2} {
		t.Run(fmt.Sprint(earlier, " of an earlier release"), func(t *testing.T) {
			t.Parallel()
			o := toys(config.Memory, 16)
			o.Node = func(r *world.Replica, o *replica.Options) {
				if int(r.ID) >= earlier {
					o.Changes = changesToy
				}
			}
			world.Run(t, o, func(t *testing.T, w *world.World) {
				gateway, reader := w.Client("user"), w.Client("backup")
				invoke(t, gateway, "first", false)
				if got := invoke(t, reader, "?", false); got != "1" {
					t.Errorf("an ordered query returned %q", got)
				}
				if earlier > w.Cluster.F() {
					if got := invoke(t, reader, "stolen", false); got != "2: stolen" {
						t.Errorf("a request that f+1 replicas vouch for returned %q", got)
					}
					w.AwaitEqual()
					return
				}
				w.AwaitEqual()
				ctx, cancel := context.WithCancel(t.Context())
				answered := make(chan error, 1)
				go func() {
					_, err := reader.Invoke(ctx, []byte("stolen"), false)
					answered <- err
				}()
				newest := w.Replicas[3].Node()
				w.Until("refusal of the request", newest.ForbadeARequest)
				if earlier > 0 {
					w.Until("view after that of the primary that proposes it", func() bool { return newest.Info().View > 0 })
				}
				cancel()
				if err := <-answered; !errors.Is(err, context.Canceled) {
					t.Errorf("the stolen key's request ended with %v, want no answer", err)
				}
				if got := invoke(t, gateway, "second", false); got != "2: second" {
					t.Errorf("the second operation returned %q", got)
				}
				w.AwaitEqual()
			})
		})
	}
}
