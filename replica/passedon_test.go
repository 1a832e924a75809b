package replica

import (
	"testing"

	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// A replica is not to blame for what it passed on in good faith: a request with a wrong MAC for somebody else, or a message that a
// replica signed before it got a new key.
func TestNobodyIsBlamedForWhatIsPassedOn(t *testing.T) {
	const client = 100
	before, now := authtest.New(t, 4, client), authtest.New(t, 4, client)
	checkpoint := func(by wire.ReplicaID) []byte {
		return before.Signed(authtest.Replica(by), &wire.Checkpoint{Seq: 8, Replica: by}).Raw()
	}
	request := wire.Encode(before.Request(client, 0, 1, 0, 0, []byte("op")))
	for _, test := range []struct {
		name  string
		from  wire.Principal
		frame []byte
		want  bool
	}{
		{"another replica's signature", authtest.Replica(1), checkpoint(2), true},
		{"this replica's own earlier signature", authtest.Replica(1), checkpoint(0), true},
		{"the sender's signature", authtest.Replica(1), checkpoint(1), false},
		{"a request of a client", authtest.Replica(1), request, true},
		{"a request from its client", authtest.Client(client), request, false},
		{"nonsense", authtest.Replica(1), []byte{0}, false},
	} {
		_, err := now.Verifier(authtest.Replica(0)).Verify(test.from, test.frame)
		if err == nil {
			t.Fatalf("%s: the message is accepted", test.name)
		}
		if got := passedOn(test.from, test.frame, err); got != test.want {
			t.Errorf("%s: passed on in good faith: %t, want %t (%v)", test.name, got, test.want, err)
		}
	}
}
