package replica

import (
	"bytes"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// certified is the checkpoint that certificate proves.
var certified = wire.CheckpointRef{Seq: 128, Root: wire.Digest{7}}

// certificate returns a node without links and a certificate that it accepts.
func certificate(t testing.TB) (*epochNode, []byte) {
	t.Helper()
	addrs := make([]config.Addresses, 4)
	for i := range addrs {
		addrs[i].Peer = "127.0.0.1:" + string(rune('1'+i))
	}
	cluster, ids, err := config.Generate(config.Options{Replicas: addrs})
	if err != nil {
		t.Fatal(err)
	}
	var proof wire.Certificate
	var n *epochNode
	for i := range 3 {
		keys, err := cluster.Keyring(ids[i])
		if err != nil {
			t.Fatal(err)
		}
		verifier := auth.NewVerifier(keys.Self(), 4, keys)
		c := &wire.Checkpoint{Seq: certified.Seq, Root: certified.Root, Replica: wire.ReplicaID(i)}
		if _, err := verifier.Sign(c); err != nil {
			t.Fatal(err)
		}
		proof = append(proof, c)
		n = &epochNode{Node: &Node{incarnation: &incarnation{self: wire.ReplicaID(i), cluster: cluster}}, cluster: cluster, verifier: verifier}
		n.disk = newStorage(n.incarnation, Options{})
	}
	return n, encodeProof(proof)
}

func TestACertificateIsDecodedAndAChangedOneRefused(t *testing.T) {
	tier.Long(t)
	n, b := certificate(t)
	proof, err := n.disk.decodeProof(certified, b)
	if err != nil || len(proof) != 3 || !proof[2].Attests(certified) {
		t.Fatalf("decoded %+v, %v", proof, err)
	}
	for i := range b {
		changed := bytes.Clone(b)
		changed[i] ^= 1
		proof, err := n.disk.decodeProof(certified, changed)
		if err == nil && !genuine(proof, b) {
			t.Errorf("with byte %d of %d changed, it decodes to %+v", i, len(b), proof)
		}
	}
	for i := range b {
		for j := i + 1; j < len(b); j += 41 { // at least two of three signatures are damaged, so it must be refused
			changed := bytes.Clone(b)
			changed[i] ^= 1
			changed[j] ^= 1
			if proof, err := n.disk.decodeProof(certified, changed); err == nil && !genuine(proof, b) {
				t.Errorf("with bytes %d and %d changed, it decodes to %+v", i, j, proof)
			}
		}
	}
}

// genuine reports whether the decoded signatures are enough and all part of the original.
func genuine(proof wire.Certificate, b []byte) bool {
	for _, c := range proof {
		if !bytes.Contains(b, wire.Encode(c)) {
			return false
		}
	}
	return len(proof) >= 2
}

// Replica 1's key is replaced. Its signature no longer counts, but the others' do.
func TestACertificateOutlivesAKeyThatSignedIt(t *testing.T) {
	n, b := certificate(t)
	n.cluster.Replicas[1].Key = auth.GenerateKey().Public()
	proof, err := n.disk.decodeProof(certified, b)
	if err != nil || len(proof) != 2 || proof[0].Sender() != 0 || proof[1].Sender() != 2 {
		t.Errorf("decoded %+v, %v", proof, err)
	}
	n.cluster.Replicas[0].Key = auth.GenerateKey().Public()
	if proof, err := n.disk.decodeProof(certified, b); err == nil {
		t.Errorf("one signature is enough: %+v", proof)
	}
}

// f+1 signatures suffice to fetch a state. The state must still load after one of these replicas' keys is replaced, so
// the fetching replica adds its own signature.
func TestAFetchedStateOutlivesAKeyThatSignedIt(t *testing.T) {
	n, b := certificate(t)
	proof, err := n.disk.decodeProof(certified, b)
	if err != nil {
		t.Fatal(err)
	}
	n.driver = &Driver{self: n.self, verifier: n.verifier}
	kept := encodeProof(n.driver.Attest(pbft.FetchState{Seq: certified.Seq, Root: certified.Root, Proof: proof[:2]}))
	n.cluster.Replicas[1].Key = auth.GenerateKey().Public()
	if proof, err := n.disk.decodeProof(certified, kept); err != nil || len(proof) != 2 || proof[1].Sender() != n.self {
		t.Errorf("decoded %+v, %v", proof, err)
	}
}

func FuzzDecodeProof(f *testing.F) {
	n, b := certificate(f)
	f.Add(b)
	f.Add([]byte{0, 0, 0, 200, 6})
	f.Fuzz(func(t *testing.T, b []byte) {
		if proof, err := n.disk.decodeProof(certified, b); err == nil && !genuine(proof, b) {
			t.Errorf("%x decodes to %d messages, which are not in it, or too few", b, len(proof))
		}
	})
}
