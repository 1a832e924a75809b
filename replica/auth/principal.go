package auth

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"bfsd/replica/wire"
)

// ClusterID identifies a cluster. It is random, and bound into every key derivation and signature, so that these are
// worthless in any other cluster.
type ClusterID [8]byte

// NewClusterID draws a random id.
func NewClusterID() ClusterID {
	var id ClusterID
	rand.Read(id[:])
	return id
}

// InEpoch returns the id under which the replicas of an epoch sign, so that a signature counts in no
// other epoch.
func (id ClusterID) InEpoch(epoch uint64) ClusterID {
	if epoch == 0 {
		return id
	}
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(id[:], epoch))
	return ClusterID(sum[:len(id)])
}

// String returns the id in hex, as in cluster.toml.
func (id ClusterID) String() string { return hex.EncodeToString(id[:]) }

// MarshalText implements encoding.TextMarshaler.
func (id ClusterID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ClusterID) UnmarshalText(text []byte) error {
	if len(text) != hex.EncodedLen(len(id)) {
		return fmt.Errorf("cluster id: want %d hex digits, got %d bytes", hex.EncodedLen(len(id)), len(text))
	}
	if _, err := hex.Decode(id[:], text); err != nil {
		return fmt.Errorf("cluster id: want %d hex digits: %w", hex.EncodedLen(len(id)), err)
	}
	return nil
}

// ParsePrincipal is the inverse of wire.Principal.String: "replica 2", "client 100".
func ParsePrincipal(s string) (wire.Principal, error) {
	role, id, _ := strings.Cut(s, " ")
	n, err := strconv.ParseUint(id, 10, 32)
	p := wire.Principal{ID: uint32(n)}
	switch role {
	case "replica":
		p.Role = wire.RoleReplica
	case "client":
		p.Role = wire.RoleClient
	}
	if err != nil || p.String() != s {
		return wire.Principal{}, fmt.Errorf(`%q is not a principal like "replica 2" or "client 100"`, clip(s))
	}
	return p, nil
}

// clip shortens foreign text for an error message.
func clip(s string) string {
	const longest = 40
	if len(s) > longest {
		return s[:longest] + "…"
	}
	return s
}
