package nfs4_test

import (
	"testing"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/nfs/nlm"
	"bfsd/nfs/rpc"
)

// An idle lock or removed file must cost a whole cluster no more than its renewals.
func TestAnIdleClientCostsAFewBatchesAMinute(t *testing.T) {
	tier.Long(t)
	for name, c := range map[string]struct {
		minutes int // enough for some renewals
		keep    func(*client)
	}{
		"a lock by version 4": {3, func(c *client) { c.holding() }},
		"a lock by version 3": {16, func(c *client) {
			file, open, _ := c.holding()
			c.do(okay, file, closing(open))
			if got := c.lockByVersion3(c.handle(file), nlm.ProcLock); got != nlm.Granted {
				c.t.Fatal(got)
			}
		}},
		"a removed file": {3, func(c *client) {
			c.state(root, creating("f", guarded(modeAttr(0o666))))
			c.do(okay, root, remove("f"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			world.Run(t, world.Options{Gateways: []string{"a"}, Empty: true, Even: true}, func(t *testing.T, w *world.World) {
				g := w.Gateways[0]
				conn, err := g.Machine.Start().Dial(w.Context(), g.NFS)
				w.Must(err)
				user := &client{t: t, conn: rpc.NewClient(conn), name: "laptop", verifier: 1, minor: 2, cred: rpc.Credential{Flavor: rpc.AuthSys}}
				defer user.conn.Close()
				user.introduce()
				c.keep(user)
				pass(30*time.Second, user) // for the checkpoint of these changes
				before := w.AwaitEqual()
				pass(time.Duration(c.minutes)*time.Minute, user)
				after := w.AwaitEqual()
				batches := int(after.Executed - before.Executed)
				t.Logf("%d batches and %d bytes written in %d minutes", batches, after.Disk.WrittenBytes-before.Disk.WrittenBytes, c.minutes)
				if batches == 0 || batches > 4*c.minutes {
					t.Errorf("%d batches in %d minutes, want some, and at most 4 a minute", batches, c.minutes)
				}
			})
		})
	}
}
