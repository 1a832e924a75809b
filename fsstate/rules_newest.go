//go:build !bfsd_rules_next

package fsstate

// RulesNewest is the newest version that this release supports.
const RulesNewest Rules = 4

// rulesUpgradeTest is in force in no release: see rules_next.go.
const rulesUpgradeTest = ^Rules(0)
