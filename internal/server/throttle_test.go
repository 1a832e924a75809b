package server

import (
	"testing"
	"time"

	"bfsd/internal/epoch"
	"bfsd/internal/fsservice"
	"bfsd/internal/nfsclient"
	"bfsd/internal/test/simtime"
)

func TestAGatewayIsThrottledUntilTheEpochEnds(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		mount := nfsclient.New(must(simtime.Dialer(t)(t.Context(), c.desk.nfs))(t))
		defer mount.Close()
		root := must(mount.Mount(t.Context(), "/"))(t)
		data := make([]byte, 1<<20)
		slow := func() bool {
			began := time.Now()
			must(mount.As(0, 0).WriteFile(c.patiently(), root, "large", data, 0o644))(t)
			return time.Since(began) >= time.Second
		}
		next := c.plan(4)
		must(0, fsservice.ApplyEpochs(c.patiently(), c.group, &epoch.Command{Throttle: c.ledger().SignThrottle(1, c.by, c.signer)}))(t)
		for mib := 0; !slow(); mib++ {
			if mib > 70 {
				t.Fatal("the gateway ignores the throttle")
			}
		}
		if c.order(next); slow() {
			t.Error("the throttle outlasts its epoch")
		}
	})
}
