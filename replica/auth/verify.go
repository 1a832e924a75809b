package auth

import (
	"crypto/subtle"
	"errors"
	"fmt"

	"bfsd/replica/wire"
)

// Keys is the part of a key store that verification needs. *Keyring implements it.
type Keys interface {
	// RequestMAC returns the MAC that proves client's request with the given digest to replica; ok is false if the
	// owner of the keys is neither of the two or does not know the other.
	RequestMAC(client wire.ClientID, replica wire.ReplicaID, digest wire.Digest) (mac [MACSize]byte, ok bool)
	// KeyNumber returns the number of a client's current key: 0 for the first.
	KeyNumber(client wire.ClientID) uint32
	// VerifySignature reports whether p signed msg.
	VerifySignature(p wire.Principal, msg, sig []byte) bool
	// Sign signs msg as the owner of the keys.
	Sign(msg []byte) []byte
}

var _ Keys = (*Keyring)(nil)

// ErrUnverified is wrapped by every refusal of a message that decodes but does not prove its origin.
var ErrUnverified = errors.New("message does not prove its origin")

// ErrForbidden is wrapped, with ErrUnverified, by the refusal of a request that its client may not make.
var ErrForbidden = errors.New("the client may not ask for it")

// WrongSignatureError is a refusal because of a signature that does not belong to the replica's current key.
type WrongSignatureError struct{ Signer wire.ReplicaID }

func (e WrongSignatureError) Error() string {
	return fmt.Sprintf("the signature of replica %d is wrong", e.Signer)
}

// Verifier checks frames and turns them into Verified messages. It has no mutable state: any goroutine may use it.
type Verifier struct {
	self     wire.Principal
	replicas int
	keys     Keys
	signed   bool // clients sign their requests: see ExpectSignatures
	may      func(*wire.Request) bool
}

// NewVerifier makes the verifier of one principal in a group of n replicas.
func NewVerifier(self wire.Principal, n int, keys Keys) *Verifier {
	return &Verifier{self: self, replicas: n, keys: keys}
}

// Permit returns a Verifier like v that treats requests which may refuses as unauthenticated. So replicas need not
// agree on the permission: a request that only some refuse is ordered if f+1 vouch for it, and voided otherwise, like
// one whose MACs convince only some replicas.
func (v *Verifier) Permit(may func(*wire.Request) bool) *Verifier {
	permitting := *v
	permitting.may = may
	return &permitting
}

// Verify decodes a frame from the authenticated link to a peer, and checks the message's origin:
//
//   - a REQUEST by this principal's MAC in its authenticator, or by signature (ExpectSignatures), whichever peer
//     relayed it; the one in a CARRY likewise, which its client itself must have sent;
//   - CHECKPOINT, VIEW-CHANGE, NEW-VIEW by signature, whichever peer relayed them, NEW-VIEW with every VIEW-CHANGE in
//     it;
//   - all others by the link: the replica that they name, or for CLIENT-FETCH the client, must be the peer.
//
// A request with a wrong MAC inside a PRE-PREPARE or REQUEST-BODY does not invalidate the message; Authentic reports it
// (f+1 other replicas may vouch for it, TOCS §4.3).
func (v *Verifier) Verify(from wire.Principal, frame []byte) (Verified, error) {
	m, err := wire.Decode(frame)
	if err != nil {
		return Verified{}, fmt.Errorf("message from %v: %w", from, err)
	}
	if err := v.origin(from, m); err != nil {
		return Verified{}, fmt.Errorf("%v from %v: %w: %w", m.Kind(), from, ErrUnverified, err)
	}
	return Verified{from: from, message: m, raw: frame, authentic: v.authenticate(m)}, nil
}

// origin checks the sender of a message, but not the requests inside.
func (v *Verifier) origin(from wire.Principal, m wire.Message) error {
	switch m := m.(type) {
	case *wire.Request:
		return v.requestOrigin(from, m)
	case *wire.Carry:
		if from.Role != wire.RoleClient {
			return errors.New("only clients ask replicas to pass requests on")
		}
		return v.requestOrigin(from, m.Request())
	case wire.SignedMessage:
		if from.Role != wire.RoleReplica {
			return errors.New("only replicas relay signed messages")
		}
		return v.signature(m)
	case wire.Sent:
		if err := v.member(m.Sender()); err != nil {
			return err
		}
		if from != m.Sender().Principal() {
			return fmt.Errorf("it claims to be from replica %d", m.Sender())
		}
		return nil
	case wire.FromClient:
		if from.Role != wire.RoleClient || from.ID != uint32(m.Origin()) {
			return fmt.Errorf("it claims to be from client %d", m.Origin())
		}
		return nil
	}
	return errors.New("no sender for this kind")
}

func (v *Verifier) requestOrigin(from wire.Principal, r *wire.Request) error {
	if v.self.Role != wire.RoleReplica {
		return errors.New("requests go to replicas")
	}
	if from.Role == wire.RoleClient && from.ID != uint32(r.Client) {
		return fmt.Errorf("it claims to be from client %d", r.Client)
	}
	return v.requestProof(r)
}

func (v *Verifier) signature(m wire.SignedMessage) error {
	if err := v.member(m.Sender()); err != nil {
		return err
	}
	if !v.keys.VerifySignature(m.Sender().Principal(), m.SignedBytes(), m.SignatureBytes()) {
		return WrongSignatureError{m.Sender()}
	}
	if nv, ok := m.(*wire.NewView); ok {
		for _, vc := range nv.ViewChanges {
			if err := v.signature(vc); err != nil {
				return fmt.Errorf("view change inside: %w", err)
			}
		}
	}
	return nil
}

func (v *Verifier) member(id wire.ReplicaID) error {
	if int64(id) >= int64(v.replicas) {
		return fmt.Errorf("there is no replica %d among %d", id, v.replicas)
	}
	return nil
}

// authenticate reports which of the requests inside a message are authentic.
func (v *Verifier) authenticate(m wire.Message) []bool {
	var reqs []*wire.Request
	switch m := m.(type) {
	case *wire.PrePrepare:
		reqs = m.Requests()
	case *wire.RequestBody:
		reqs = m.Requests()
	}
	if len(reqs) == 0 || v.self.Role != wire.RoleReplica {
		return nil
	}
	authentic := make([]bool, len(reqs))
	for i, r := range reqs {
		authentic[i] = r != nil && v.requestProof(r) == nil
	}
	return authentic
}

func (v *Verifier) requestMAC(r *wire.Request) bool {
	if len(r.Auth) != v.replicas || int64(v.self.ID) >= int64(len(r.Auth)) {
		return false // if the length could vary, replicas could disagree on the request's size
	}
	want, ok := v.keys.RequestMAC(r.Client, wire.ReplicaID(v.self.ID), r.Digest())
	return ok && subtle.ConstantTimeCompare(want[:], r.Auth[v.self.ID][:]) == 1
}

// Sign encodes a replica's own message, and signs it if its kind needs that. The driver sends Raw, and hands the
// Verified to its own core where the protocol counts the sender's own message.
func (v *Verifier) Sign(m wire.Message) (Verified, error) {
	if s, ok := m.(wire.Sent); ok && s.Sender().Principal() != v.self { // a request names no replica
		return Verified{}, fmt.Errorf("seal %v: it names replica %d, not %v", m.Kind(), s.Sender(), v.self)
	}
	if s, ok := m.(wire.SignedMessage); ok && s.SignatureBytes() == nil {
		wire.Sign(s, v.keys.Sign)
	}
	return Verified{from: v.self, message: m, raw: wire.Encode(m)}, nil
}

// Authenticate sets the authenticator of a client's own request: one MAC for each of n replicas (TOCS §4.2).
func Authenticate(keys Keys, r *wire.Request, n int) error {
	macs := make([]wire.MAC, n)
	for i := range macs {
		mac, ok := keys.RequestMAC(r.Client, wire.ReplicaID(i), r.Digest())
		if !ok {
			return fmt.Errorf("authenticate a request of client %d: no key shared with replica %d", r.Client, i)
		}
		macs[i] = mac
	}
	r.Auth = macs
	return nil
}
