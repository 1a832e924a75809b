package replica_test

import (
	"log/slog"
	"testing"
	"time"

	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// ahead makes some calls with a member's key on a machine whose clock is 8 hours ahead.
func ahead(w *world.World, member, op string) {
	t := w.T
	t.Helper()
	keys := w.Keyring(w.Identity(member))
	self := wire.Principal{Role: wire.RoleClient, ID: keys.Self().ID}
	var c *client.Client
	links, err := transport.New(transport.Config{
		Self: self, Keys: keys, Dial: w.Dial, Peers: transport.Peers(w.Cluster, self), Log: slog.New(slog.DiscardHandler),
		Handler: func(from wire.Principal, frame []byte) { c.Receive(from, frame) },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer links.Close()
	c, err = client.New(client.Config{
		ID: wire.ClientID(self.ID), N: 4, Keys: keys, Send: links.Send, Connected: links.Connected, Log: slog.New(slog.DiscardHandler),
		FirstNumber: uint64(time.Now().Add(8 * time.Hour).UnixNano()), // as the wrong clock would have given
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	links.Start()
	for range 40 {
		if _, err := c.Invoke(t.Context(), []byte(op), false); err != nil {
			t.Fatal(err)
		}
	}
}

// A gateway starts while its machine's clock is 8 hours ahead, and makes some calls. Then the clock is corrected and
// the gateway restarted. Request numbers follow the clock, but the new calls must still be executed.
func TestAGatewayWorksAfterItsClockWasSetBack(t *testing.T) {
	world.Run(t, toys(config.Memory, 16), func(t *testing.T, w *world.World) {
		ahead(w, "user", "with the wrong clock")
		again := w.Client("user")
		for range 10 {
			invoke(t, again, "with the right clock", false)
		}
	})
}

// The same with a backup key, with which replicas order only what changes nothing.
func TestABackupIsMadeAfterTheClockWasSetBack(t *testing.T) {
	o := toys(config.Memory, 16)
	o.Node = func(_ *world.Replica, o *replica.Options) { o.Changes = changesToy }
	world.Run(t, o, func(t *testing.T, w *world.World) {
		ahead(w, "backup", "?")
		if _, _, err := copyState(w, w.Identity("backup"), "?", 10*time.Second); err != nil {
			t.Error(err)
		}
	})
}
