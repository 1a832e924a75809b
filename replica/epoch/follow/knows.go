package follow

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"bfsd/replica/auth"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// A client tells the replicas whom it trusts, so that an operator learns before a change who would
// be left behind. That is the client's own claim, and protects nothing.

const (
	// knowsMark is the first word. The others are fingerprints, and unknown ones are ignored.
	knowsMark = "epochs/1"
	// wordsMax keeps the text within what a certificate may carry.
	wordsMax = 400
)

func fingerprint(role wire.Role, id uint32, key auth.PublicKey) string {
	sum := sha256.Sum256(fmt.Appendf(key.Bytes(), "%d %d", role, id))
	return base64.StdEncoding.EncodeToString(sum[:6])
}

// Knows returns the transport.Config.Knows of a client with a chain.
func Knows(chain *epoch.Chain) string {
	words := []string{knowsMark}
	for _, r := range chain.Cluster().Replicas {
		words = append(words, fingerprint(wire.RoleReplica, uint32(r.ID), r.Key))
	}
	for _, o := range chain.Operators() {
		if word := fingerprint(wire.RoleClient, uint32(o.ID), o.Key); !slices.Contains(words, word) {
			words = append(words, word)
		}
	}
	return strings.Join(words[:min(len(words), wordsMax)], " ")
}

// WouldAccept says why a client with a PeerStats.Knows might refuse the link that a plan leads to:
// an epoch.ErrUntrusted. nil means that it accepts the seals of any quorum.
func WouldAccept(knows string, plan *epoch.Change) error {
	words := strings.Fields(knows)
	var unknown []int
	for id, key := range plan.From {
		if !slices.Contains(words, fingerprint(wire.RoleReplica, uint32(id), key)) {
			unknown = append(unknown, id)
		}
	}
	if f := (len(plan.From) - 1) / 3; len(unknown) > f {
		return fmt.Errorf("it would refuse the change, because its %w: those of replicas %v", epoch.ErrUntrusted, unknown)
	}
	for _, o := range plan.Sponsors() {
		if slices.Contains(words, fingerprint(wire.RoleClient, uint32(o.ID), o.Key)) {
			return nil
		}
	}
	return fmt.Errorf("it would refuse the change, because its %w: that of operator %d", epoch.ErrUntrusted, plan.By.ID)
}
