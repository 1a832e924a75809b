package clients

import (
	"encoding/binary"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/rpc"
)

func introduced(t *testing.T, r *Registry, from rpc.Call) (ClientID, SessionID) {
	t.Helper()
	c := r.Begin(t.Context(), &from, "", granting(nil))
	cl, _ := c.ExchangeID([]byte("desk"), nil, false, true)
	s, result := c.CreateSession(cl.ID, cl.Sequence, Terms{Fore: channelMax}, Callback{})
	expect(t, "CREATE_SESSION", result, OK)
	return cl.ID, s.ID
}

func sequence(t *testing.T, r *Registry, from rpc.Call, session SessionID) Status {
	c := r.Begin(t.Context(), &from, "", granting(nil))
	_, result := c.Sequence(SequenceArgs{Session: session, Sequence: 1}, Sizes{})
	return result
}

// Linux sends a mount through the connection of another one with an equal id, even if that is in the clear.
func TestAMountWithTLSHasAnIDOfItsOwn(t *testing.T) {
	peer := netip.MustParseAddr("10.0.0.2")
	for _, first := range []bool{false, true} {
		r, restarted := New(Config{}), New(Config{})
		id, session := introduced(t, r, rpc.Call{Peer: peer, TLS: first})
		expect(t, "taking the session up", sequence(t, restarted, rpc.Call{Peer: peer, TLS: first}, session), OK)
		for _, r := range []*Registry{r, restarted} {
			if other, _ := introduced(t, r, rpc.Call{Peer: peer, TLS: !first}); other.life() == id.life() {
				t.Errorf("both mounts have the id %x; the first with TLS: %t; after a restart: %t", id, first, r == restarted)
			}
		}
	}
}

func TestTheSessionOfACertifiedMachineNeedsItsKey(t *testing.T) {
	desk := rpc.Call{Peer: fsop.KeyAddress([]byte("desk")), TLS: true}
	r, restarted := New(Config{}), New(Config{})
	_, session := introduced(t, r, desk)
	for _, r := range []*Registry{r, restarted} {
		expect(t, "its own call", sequence(t, r, desk, session), OK)
		expect(t, "a stranger's call", sequence(t, r, rpc.Call{Peer: netip.MustParseAddr("10.0.0.2")}, session), ErrBadSession)
	}
}

// A revoked machine's certificate stays valid, and the first half of a client's id follows from its
// address and host name.
func TestACertifiedMachineCannotKeepAnotherFromMounting(t *testing.T) {
	for name, peer := range map[string]netip.Addr{"clear": netip.MustParseAddr("10.0.0.2"), "certified": fsop.KeyAddress([]byte("desk"))} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, desk := New(Config{}), rpc.Call{Peer: peer, TLS: fsop.IsKeyAddress(peer)}
				c := r.Begin(t.Context(), &desk, "", granting(nil))
				var id SessionID
				binary.BigEndian.PutUint64(id[:], uint64(c.life([]byte("desk"), []byte("any boot")))<<8)
				binary.BigEndian.PutUint16(id[14:], id.check())
				sequence(t, r, rpc.Call{Peer: fsop.KeyAddress([]byte("revoked")), TLS: true}, id)
				time.Sleep(24 * time.Hour)
				if _, result := c.ExchangeID([]byte("desk"), nil, false, true); result != OK {
					t.Errorf("%s: EXCHANGE_ID a day later has the status %v", name, result)
				}
			})
		})
	}
}

func TestACertifiedMachineCannotTakeASessionAway(t *testing.T) {
	r, desk := New(Config{}), rpc.Call{Peer: netip.MustParseAddr("10.0.0.2")}
	_, session := introduced(t, r, desk)
	sequence(t, r, rpc.Call{Peer: fsop.KeyAddress([]byte("revoked")), TLS: true}, session)
	c := r.Begin(t.Context(), &desk, "", granting(nil))
	if _, result := c.ExchangeID([]byte("desk"), nil, false, true); result != OK {
		t.Errorf("the owner's EXCHANGE_ID has the status %v", result)
	}
}
