package fsop

import (
	"slices"
	"strconv"
	"strings"
)

// LevelSignedMembers is the level from which a cluster.toml changes no member while the cluster
// has an operator, except that the file of a rescue replaces the operators. Caches are not
// concerned, as with LevelRevoked.
const LevelSignedMembers FeatureLevel = 11

// A rescue cannot be signed, because the keys are lost. So its file must differ from every file
// that lies around: its only operator, the heir, has a number that no client has had, and a name
// that says when the rescue began. The name carries that time because release 0.11, which may
// still run the replicas, refuses a file or a vote with another field.

const (
	// RescueLifetime is how long the file of a rescue can take effect. An abandoned one must not
	// revoke the operators months later.
	RescueLifetime = 24 * Hour

	// rescueSkew is how far the clock of the machine that begins a rescue may be ahead.
	rescueSkew = Hour

	heirPrefix = "rescue-" // Unix seconds follow
)

// HeirName returns the name for the operator of a rescue that begins at a time.
func HeirName(begun Time) string { return heirPrefix + strconv.FormatInt(int64(begun/Second), 10) }

// RescueBegun returns when the rescue of an heir began; false for any other member.
func RescueBegun(m *Member) (Time, bool) {
	digits, named := strings.CutPrefix(m.Name, heirPrefix)
	seconds, err := strconv.ParseUint(digits, 10, 33) // more would overflow a Time
	return Time(seconds) * Second, named && err == nil && m.Operator && m.ID >= FirstRescuer
}

// IsFreshHeir reports whether a member is the heir of a rescue that has not expired.
func IsFreshHeir(m *Member, now Time) bool {
	begun, isHeir := RescueBegun(m)
	return isHeir && begun <= now+rescueSkew && now <= begun+RescueLifetime
}

// IgnoresFiles reports whether only signed commands and rescues change the members. s may be nil.
func (s *Settings) IgnoresFiles(r FeatureLevel) bool {
	return r >= LevelSignedMembers && s != nil && slices.ContainsFunc(s.Members, func(m Member) bool { return m.Operator })
}

// Heir returns the operator that a file appoints; nil unless it is the file of a rescue that has
// neither expired nor taken effect, and began after the last one that has.
func (s *Settings) Heir(file []Member, now Time) *Member {
	operators := slices.DeleteFunc(slices.Clone(file), func(m Member) bool { return !m.Operator })
	if len(operators) != 1 || !IsFreshHeir(&operators[0], now) {
		return nil
	}
	heir := &operators[0]
	if s.Member(heir.ID) != nil || slices.Contains(s.Removed, heir.ID) {
		return nil
	}
	begun, _ := RescueBegun(heir)
	// No signed command changes Taken, so a thief cannot block a rescue here. Nor can an heir from
	// when the clocks were far ahead.
	overtaken := slices.ContainsFunc(s.Taken.Members, func(m Member) bool {
		other, _ := RescueBegun(&m)
		return IsFreshHeir(&m, now) && other >= begun
	})
	if overtaken {
		return nil
	}
	return heir
}

// Supersedes reports whether a file has none of the present operators, and none of those that files
// have appointed last. That is so for every file from before a rescue.
func (s *Settings) Supersedes(file []Member, revoked Revoked) bool {
	return !slices.ContainsFunc(file, func(m Member) bool {
		known := hasOperator(s.Members, m.ID) || hasOperator(s.Taken.Members, m.ID)
		return m.Operator && known && !revoked.Bars(m.ID, m.Key)
	})
}
