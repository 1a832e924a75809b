package fsstate

import "fmt"

// Rules is a version of the rules by which operations are executed. During an upgrade replicas of two releases serve in one
// group, and a log may be replayed by a later release. So the state records which rules are in force, and every release executes
// by those, not by the newest that it knows. To change what an operation does to the state or answers, raise RulesNewest, name
// the change as in datarules.go, and make it conditional:
//
//	if fs.super.rules >= rulesThatDoSo {
//
// Keep the old behaviour for as long as states of its version may exist. FS.Raise is called when the whole group supports the
// next version (package replica, rules.go).
type Rules uint32

// RulesFirst is the version of commit ee8dc4c, whose states do not record one.
const RulesFirst Rules = 1

// RulesError reports a state whose rules are newer than this build supports.
type RulesError struct{ Rules Rules }

// Error implements error.
func (e *RulesError) Error() string {
	return fmt.Sprintf("the state has rules version %d, this bfsd supports up to %d: start a newer release", e.Rules, RulesNewest)
}

// Rules returns the version in force.
func (fs *FS) Rules() Rules { return fs.super.rules }

// Rules is FS.Rules for the frozen state.
func (s *Snapshot) Rules() Rules { return s.super.rules }

// Raise puts newer rules in force for all later operations. It never lowers them. It panics if this build does not support them:
// such a replica must stop before.
func (fs *FS) Raise(to Rules) {
	if to > RulesNewest {
		panic(fmt.Sprintf("fsstate: raise the rules to version %d, the newest supported is %d", to, RulesNewest))
	}
	before := fs.super.rules
	if fs.super.rules = max(before, to); before < rulesFences && to >= rulesFences {
		fs.unbindAddresses()
	}
	if before < rulesRestore && to >= rulesRestore {
		fs.restartCounts()
	}
	fs.effects.rules = true
}
