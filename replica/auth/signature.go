package auth

import (
	"fmt"

	"bfsd/replica/wire"
)

// Requests can be signed instead of carrying a MAC for each replica, to measure the benefit of MACs (BFT-PK in TOCS
// §8). One signature convinces every replica. It travels in the authenticator, cut into entries of a MAC's size, so
// only this package knows the difference. A cluster uses one or the other (config.Optimisations): a Verifier accepts
// only the kind it expects.
//
// Verifying a signature costs about a hundred times as much as a MAC, and a faulty primary or client can cause one with
// every request. So use this for measurements, not on hostile networks.

// signatureEntries is the length of an authenticator that holds a signature.
const signatureEntries = wire.SignatureSize / wire.MACSize

// requestDomain separates signatures of requests from all others: wire.SignedMessage uses another domain.
const requestDomain = "bfsd/request/1 "

func signedRequest(d wire.Digest) []byte { return append([]byte(requestDomain), d[:]...) }

// ExpectSignatures returns a Verifier like v for a cluster whose clients sign their requests.
func (v *Verifier) ExpectSignatures() *Verifier {
	signed := *v
	signed.signed = true
	return &signed
}

// SignRequest signs a client's own request in place of an authenticator.
func SignRequest(keys Keys, r *wire.Request) error {
	sig := keys.Sign(signedRequest(r.Digest()))
	if len(sig) != wire.SignatureSize {
		return fmt.Errorf("sign a request of client %d: signature of %d bytes, want %d", r.Client, len(sig), wire.SignatureSize)
	}
	r.Auth = make([]wire.MAC, signatureEntries)
	for i := range r.Auth {
		copy(r.Auth[i][:], sig[i*wire.MACSize:])
	}
	return nil
}

func (v *Verifier) requestSignature(r *wire.Request) error {
	if len(r.Auth) != signatureEntries {
		return fmt.Errorf("the signature of client %d is missing", r.Client)
	}
	sig := make([]byte, 0, wire.SignatureSize)
	for i := range r.Auth {
		sig = append(sig, r.Auth[i][:]...)
	}
	if !v.keys.VerifySignature(v.requestSigner(r.Client), signedRequest(r.Digest()), sig) {
		return fmt.Errorf("the signature of client %d is wrong", r.Client)
	}
	return nil
}

// requestSigner is the signer of a client's requests: the client inside a replica, which has the replica's number and
// keys (Keyring), signs as that replica.
func (v *Verifier) requestSigner(c wire.ClientID) wire.Principal {
	if int64(c) < int64(v.replicas) {
		return wire.ReplicaID(c).Principal()
	}
	return c.Principal()
}

// requestProof checks a request's key, its MAC or signature, and its client's permission.
func (v *Verifier) requestProof(r *wire.Request) error {
	if number := v.keys.KeyNumber(r.Client); r.KeyNumber() != number {
		return fmt.Errorf("client %d used key number %d, its current one is %d", r.Client, r.KeyNumber(), number)
	}
	if v.signed {
		if err := v.requestSignature(r); err != nil {
			return err
		}
	} else if !v.requestMAC(r) {
		return fmt.Errorf("the MAC of client %d for replica %d is missing or wrong", r.Client, v.self.ID)
	}
	if v.may != nil && !v.may(r) {
		return fmt.Errorf("a request of client %d: %w", r.Client, ErrForbidden)
	}
	return nil
}
