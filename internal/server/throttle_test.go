package server

import (
	"testing"
	"time"

	"bfsd/internal/epoch"
	"bfsd/internal/fsservice"
	"bfsd/internal/nfsclient"
	"bfsd/internal/test/simtime"
)

func TestAGatewayIsThrottledUntilTheLeaseOrTheEpochEnds(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		mount := nfsclient.New(must(simtime.Dialer(t)(t.Context(), c.desk.nfs))(t))
		defer mount.Close()
		root := must(mount.Mount(t.Context(), "/"))(t)
		write := func(mib int) time.Duration {
			began := time.Now()
			must(mount.As(0, 0).WriteFile(c.patiently(), root, "large", make([]byte, mib<<20), 0o644))(t)
			return time.Since(began)
		}
		expect := func(when string, slow bool) {
			t.Helper()
			if took := write(1); slow != (took >= time.Second) {
				t.Errorf("%s, 1 MiB took %v", when, took)
			}
		}
		throttle := func() {
			must(0, fsservice.ApplyEpochs(c.patiently(), c.group, &epoch.Command{Throttle: c.ledger().SignThrottle(1, c.by, c.signer)}))(t)
			time.Sleep(time.Second) // of simulated time, between two looks of the gateway
			write(4)
			expect("under a throttle", true)
		}
		next := c.plan(4)
		throttle()
		time.Sleep(fsservice.ThrottleLease)
		expect("after the lease", false)
		throttle()
		c.order(next)
		expect("in the next epoch", false)
	})
}
