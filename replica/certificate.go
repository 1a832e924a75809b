package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// EncodeCertificate encodes a checkpoint's certificate as frames, the input of VerifyCertificate.
func EncodeCertificate(proof wire.Certificate) [][]byte {
	frames := make([][]byte, len(proof))
	for i, c := range proof {
		frames[i] = wire.Encode(c)
	}
	return frames
}

// VerifyCertificate checks that the frames prove a checkpoint: f+1 replicas, so at least one correct one, signed that
// everything up to its sequence number committed and that the state has this root (TOCS §4.4). It needs only the
// cluster's public keys and returns the valid attestations. Wrong signatures are skipped, not errors: the replica's key
// may have been replaced. The start of the cluster's epoch needs no frames, because its link proves it.
func VerifyCertificate(cluster *config.Cluster, at wire.CheckpointRef, frames [][]byte) (wire.Certificate, error) {
	if cluster.Epoch.Number > 0 && at == cluster.Epoch.Start() {
		return nil, nil
	}
	if len(frames) > wire.MaxReplicas {
		return nil, fmt.Errorf("the certificate of checkpoint %d holds %d signatures, at most %d are allowed", at.Seq, len(frames), wire.MaxReplicas)
	}
	var proof wire.Certificate
	signed := make(map[wire.ReplicaID]bool)
	for i, frame := range frames {
		m, err := wire.Decode(frame)
		if err != nil {
			return nil, fmt.Errorf("the certificate of checkpoint %d: signature %d: %w", at.Seq, i, err)
		}
		c, ok := m.(wire.Attestation)
		switch {
		case !ok:
			return nil, fmt.Errorf("the certificate of checkpoint %d: signature %d is a %v", at.Seq, i, m.Kind())
		case !c.Attests(at):
			return nil, fmt.Errorf("the certificate of checkpoint %d: signature %d is about another checkpoint, not the one with root %x", at.Seq, i, at.Root[:])
		case int64(c.Sender()) >= int64(cluster.N()) || signed[c.Sender()]:
			return nil, fmt.Errorf("the certificate of checkpoint %d: signature %d is of replica %d, which does not exist or has signed already", at.Seq, i, c.Sender())
		case !bytes.Equal(wire.Encode(c), frame):
			return nil, fmt.Errorf("the certificate of checkpoint %d: signature %d is not in the canonical encoding", at.Seq, i)
		}
		signed[c.Sender()] = true
		if auth.VerifySignature(cluster.ID.InEpoch(cluster.Epoch.Number), c.Sender().Principal(), cluster.Replicas[c.Sender()].Key, c.SignedBytes(), c.SignatureBytes()) {
			proof = append(proof, c)
		}
	}
	if len(proof) <= cluster.F() {
		return nil, fmt.Errorf("the certificate of checkpoint %d holds %d signatures, of which %d are valid; %d are needed", at.Seq, len(frames), len(proof), cluster.F()+1)
	}
	return proof, nil
}

// splitProof is the inverse of encodeProof, without decoding the frames.
func splitProof(b []byte) ([][]byte, error) {
	var frames [][]byte
	for len(b) > 0 {
		if len(b) < 4 {
			return nil, errors.New("it ends within a length")
		}
		size := binary.BigEndian.Uint32(b)
		b = b[4:]
		if uint64(size) > uint64(len(b)) || len(frames) == wire.MaxReplicas {
			return nil, fmt.Errorf("a message of %d bytes, after %d others, does not fit", size, len(frames))
		}
		frames = append(frames, b[:size:size])
		b = b[size:]
	}
	return frames, nil
}
