package pbft

import (
	"testing"

	"bfsd/replica/auth/authtest"
	"bfsd/replica/internal/missing"
	"bfsd/replica/wire"
)

// The backups wait for a large request that the primary lacks, while other frames arrive there.
// Somebody keeps another slot's search going.
func TestOneSearchDoesNotHoldUpAnother(t *testing.T) {
	retry := func(c *cluster, d wire.Digest) {
		m := &wire.Retry{Client: mallory, Slot: 1, Number: 1, Digest: d}
		c.post(envelope{from: authtest.Client(mallory), to: authtest.Replica(0), frame: wire.Encode(m), msg: m})
	}
	for name, disturb := range map[string]func(*cluster, wire.Digest, int){
		"nobody does":                    func(*cluster, wire.Digest, int) {},
		"a client retries the same":      func(c *cluster, d wire.Digest, _ int) { retry(c, d) },
		"a client retries ever new ones": func(c *cluster, _ wire.Digest, i int) { retry(c, wire.Digest{1, byte(i)}) },
		"a replica vouches for the same": func(c *cluster, d wire.Digest, _ int) {
			c.says(3, &wire.Vouch{Replica: 3, Client: alice, Slot: 1, Number: 1, Digest: d}, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 1, largeRequests, alice, mallory)
			c.route = func(e envelope) []int64 {
				if e.is(wire.KindFetchRequest) && (e.to.Role == wire.RoleClient || e.to.ID == 3) {
					return nil
				}
				return []int64{0}
			}
			r := c.keys.Request(mallory, 0, 1, wire.FlagFullReply, 0, []byte("operation"))
			for i := range 100 {
				disturb(c, r.Digest(), i)
				if c.deliverAll(); i == 1 {
					c.request(r, 1, 2, 3)
				}
				c.now += 2 * millisecond
				c.nodes[0].step(Tick{Inflow: missing.Inflow{Frame: millisecond}})
			}
			c.mustAccept(mallory, 0, 1, "1:operation")
		})
	}
}
