package replica

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"bfsd/replica/config"
)

// A backup key cannot change anything, even if the proposal comes from a faulty primary or from one of an earlier
// release that does not check. In a group with both releases such a request may still be executed, but by all replicas
// or none.
func TestABackupKeyOnlyReads(t *testing.T) {
	for _, earlier := range []int{0, 1, 2} {
		t.Run(fmt.Sprint(earlier, " of an earlier release"), func(t *testing.T) {
			t.Parallel()
			g := stoppedGroup(t, config.Memory, 16)
			g.changes = func(i int) func([]byte) bool {
				if i < earlier {
					return nil
				}
				return func(op []byte) bool { return string(op) != "?" }
			}
			for i := range g.nodes {
				g.start(i)
			}
			gateway, reader := g.client(), g.clientOf(g.identities[5])
			invoke(t, gateway, "first", false)
			if got := invoke(t, reader, "?", false); got != "1" {
				t.Errorf("an ordered query returned %q", got)
			}
			if earlier > g.cluster.F() {
				if got := invoke(t, reader, "stolen", false); got != "2: stolen" {
					t.Errorf("a request that f+1 replicas vouch for returned %q", got)
				}
				g.awaitEqual()
				return
			}
			g.awaitEqual()
			ctx, cancel := context.WithCancel(t.Context())
			answered := make(chan error, 1)
			go func() {
				_, err := reader.Invoke(ctx, []byte("stolen"), false)
				answered <- err
			}()
			newest := g.nodes[3].node
			await(t, "refusal of the request", newest.epoch().keys.forbade.Load)
			if earlier > 0 {
				await(t, "view after that of the primary that proposes it", func() bool { return newest.info.Load().View > 0 })
			}
			cancel()
			if err := <-answered; !errors.Is(err, context.Canceled) {
				t.Errorf("the stolen key's request ended with %v, want no answer", err)
			}
			if got := invoke(t, gateway, "second", false); got != "2: second" {
				t.Errorf("the second operation returned %q", got)
			}
			g.awaitEqual()
		})
	}
}
