//go:build !bfsd_rules_next

package fsop

// RulesNewest is the newest version that this release supports.
const RulesNewest Rules = 11

// RulesUpgradeTest is in force in no release: see rules_next.go.
const RulesUpgradeTest = ^Rules(0)
