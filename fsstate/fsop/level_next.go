//go:build bfsd_rules_next

package fsop

// This tag builds a fictitious next release for the test of a rolling upgrade. By its rules only the owner may use a new file.
const (
	LevelNewest      Rules = 12
	LevelUpgradeTest       = LevelNewest
)
