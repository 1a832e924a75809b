//go:build bfsd_rules_next

package fsop

// This tag builds a fictitious next release for the test of a rolling upgrade. At its level only the owner may use a new file.
const (
	LevelNewest      FeatureLevel = 12
	LevelUpgradeTest              = LevelNewest
)
