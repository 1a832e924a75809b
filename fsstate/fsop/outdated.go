package fsop

import "slices"

// FirstRescuer is the lowest number that a rescue gives its operator. Release 0.7 chose lower ones.
const FirstRescuer FrontEnd = 100_000

// spent reports whether a number, which no operator has now, may be that of a former one.
//
// Before LevelRevoked, Removed did not get the operators that a file dropped. So each number up to
// Highest counts, except those of later rescues, which must choose without knowing Highest.
func spent(s *Settings, id FrontEnd) bool {
	return slices.Contains(s.Removed, id) || (id <= s.Highest && id < FirstRescuer)
}

// FormerOperator returns an operator of a file that has lost its access; nil if there is none.
//
// An operator that a command has removed stays in the file in force. It counts only if this file
// also lacks another operator of that one.
func FormerOperator(s *Settings, file []Member) *Member {
	displaces := slices.ContainsFunc(s.Taken.Members, func(m Member) bool {
		return m.Operator && !hasOperator(file, m.ID)
	})
	for i, m := range file {
		former := m.Operator && s.Member(m.ID) == nil && spent(s, m.ID)
		if former && (displaces || !hasOperator(s.Taken.Members, m.ID)) {
			return &file[i]
		}
	}
	return nil
}

// LacksOperators reports whether a file has no operator, although the settings have one.
func LacksOperators(s *Settings, file []Member) bool {
	isOperator := func(m Member) bool { return m.Operator }
	return slices.ContainsFunc(s.Members, isOperator) && !slices.ContainsFunc(file, isOperator)
}

func hasOperator(members []Member, id FrontEnd) bool {
	return slices.ContainsFunc(members, func(m Member) bool { return m.ID == id && m.Operator })
}
