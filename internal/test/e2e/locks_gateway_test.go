package e2e

import (
	_ "embed"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// gatewayNamespace holds commands from docs/locks.md.
//
//go:embed testdata/gateway-netns.sh
var gatewayNamespace string

// TestLocksThroughAGatewayOnTheSameMachine: the kernel of the gateway's own machine mounts it, with locks. The gateway
// serves in a network namespace, so its lock manager does not share an address with the kernel's.
func TestLocksThroughAGatewayOnTheSameMachine(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	lockable(t)
	c := newLab(t, 4).init().start("--rpcbind", "serve").mountable()
	binary := testbin.Bfsd(t)
	a, b := lockGuest(c.Site, "veth"), lockGuest(c.Site).use(c, 0)
	begin := func() {
		t.Helper()
		harness.RunScript(t, a.Guest, "BFSD="+binary+"; CONFIG="+c.config()+
			"; KEY="+filepath.Join(c.dir, "gateway-100", "key")+"\n"+gatewayNamespace)
		a.mnt = "/mnt/gateway"
	}
	c.gateway.Stop() // the gateway with its key runs in the guest
	begin()
	ex := lockRequest{File: "f", Kind: "fcntl", Type: unix.F_WRLCK}
	for _, order := range [][2]*lockClient{{a, b}, {b, a}} {
		holder, waiter := order[0], order[1]
		if !holder.ask(t, ex).Held {
			t.Fatal("nobody has it")
		}
		if waiter.ask(t, ex).Held {
			t.Error("granted to both")
		}
		done := waiter.later(t, ex)
		waits(t, done)
		holder.free(t, "fcntl", "f")
		grantedBy(t, done, beforeThePoll)
		waiter.free(t, "fcntl", "f")
	}
	if !a.ask(t, ex).Held {
		t.Fatal("nobody has it")
	}
	done := b.later(t, ex)
	waits(t, done)
	a.Kill()
	again, err := a.Restart(t.Context())
	harness.Must(t, err)
	a.Guest = again
	a.startLocking()
	waits(t, done) // without its gateway nothing can notify it
	begin()
	grantedBy(t, done, beforeTheLease)
}
