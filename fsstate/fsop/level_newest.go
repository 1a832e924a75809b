//go:build !bfsd_rules_next

package fsop

// LevelNewest is the newest level that this release supports.
const LevelNewest FeatureLevel = 11

// LevelUpgradeTest is in force in no release: see level_next.go.
const LevelUpgradeTest = ^FeatureLevel(0)
