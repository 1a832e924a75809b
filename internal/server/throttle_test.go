package server

import (
	"testing"
	"time"

	"bfsd/internal/epoch"
	"bfsd/internal/fsservice"
	"bfsd/internal/nfsclient"
	"bfsd/internal/test/simtime"
)

func TestAGatewayIsThrottledAcrossEpochsUntilItIsReleased(t *testing.T) {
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
		throttle := func(mib uint32) {
			must(0, fsservice.ApplyEpochs(c.patiently(), c.group, &epoch.Command{Throttle: c.ledger().SignThrottle(mib, c.by, c.signer)}))(t)
		}
		next := c.plan(4)
		for mib := 0; !slow(); mib++ {
			if throttle(1); mib > 20 {
				t.Fatal("the gateway ignores the throttle")
			}
			<-time.After(time.Second)
		}
		c.order(next)
		if throttle(1); !slow() {
			t.Error("the throttle ends with the epoch, before newcomers vote")
		}
		if throttle(0); slow() {
			t.Error("the throttle outlasts its release")
		}
	})
}
