package e2e

import (
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/tier"
)

// Users' scripts read the fields of a release's status. Their command lines are tested in cmd/bfsd.
func TestTheStatusFieldsOfEachReleaseRemain(t *testing.T) {
	tier.Check(t)
	for _, commit := range releases.Commits() {
		t.Run(commit, func(t *testing.T) {
			storedBy(t, commit).decode(t, "status.json", new(harness.Status))
		})
	}
}
