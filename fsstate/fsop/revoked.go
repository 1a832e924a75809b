package fsop

import (
	"crypto/sha256"
	"encoding/binary"
)

// Revoked lists the keys and roles that files have taken from operators: concatenated digests of a
// member's number with each, oldest first. It is a string in order to be comparable.
type Revoked string

const revokedMax = 4 * MembersMax // beyond it, the oldest entries are forgotten

func grant(id FrontEnd, what string) Revoked {
	sum := sha256.Sum256(append(binary.BigEndian.AppendUint32(nil, uint32(id)), what...))
	return Revoked(sum[:])
}

// WithKey adds an operator's former key.
func (r Revoked) WithKey(id FrontEnd, key []byte) Revoked {
	return (r + grant(id, "key "+string(key))).Newest(revokedMax)
}

// WithRole adds a member that is no operator any more.
func (r Revoked) WithRole(id FrontEnd) Revoked { return (r + grant(id, "operator")).Newest(revokedMax) }

// Newest returns the last n entries at most.
func (r Revoked) Newest(n int) Revoked { return r[max(0, len(r)-n*sha256.Size):] }

// Bars reports whether a member may never again be an operator with this key.
func (r Revoked) Bars(id FrontEnd, key []byte) bool {
	lostKey, lostRole := Revoked("").WithKey(id, key), Revoked("").WithRole(id)
	for ; len(r) >= sha256.Size; r = r[sha256.Size:] {
		if r[:sha256.Size] == lostKey || r[:sha256.Size] == lostRole {
			return true
		}
	}
	return false
}
