package transfer

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/client"
	"bfsd/replica/wire"
)

// A client repeats only the digest of a large request, so it must hear of replicas that lack the rest.
func TestARemoteSendsALargeRequestAgainToAReplicaThatAsks(t *testing.T) {
	const self = 100
	keys, quiet := authtest.New(t, 4, self), slog.New(slog.DiscardHandler)
	synctest.Test(t, func(t *testing.T) {
		r := &Remote{log: quiet, verifier: keys.Verifier(authtest.Client(self))}
		answer := func(from wire.Principal, m wire.Message) { go r.receive(from, wire.Encode(m), nil) }
		copies := 0
		send := func(to wire.Principal, frame []byte) bool {
			id := wire.ReplicaID(to.ID)
			m, _ := wire.Decode(frame)
			request, _ := m.(*wire.Request)
			switch retry, _ := m.(*wire.Retry); {
			case retry != nil:
				answer(to, &wire.FetchRequest{Replica: id, Digests: []wire.Digest{retry.Digest}})
			case request.AsksLastNumber():
				none := wire.LastNumberAnswer(0)
				answer(to, &wire.Reply{
					Client: self, Slot: request.Slot, Number: request.Number, Replica: id, ReadOnly: true,
					Full: true, Result: none, Digest: wire.ResultDigest(none),
				})
			case id == 0:
				copies++
			}
			return true
		}
		calls, err := client.New(client.Config{ID: self, N: 4, Keys: keys.Keyring(authtest.Client(self)), Send: send, LargeRequest: 500, Log: quiet})
		kit.Must(t, err)
		defer calls.Close()
		r.calls.Store(calls)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if _, err := calls.Invoke(ctx, make([]byte, 1000), false); err == nil || copies < 2 {
			t.Errorf("replica 0 has got %d copies, want several and no result: %v", copies, err)
		}
	})
}
