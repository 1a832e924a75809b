package fsop

import "slices"

// FirstRescuer is the lowest number that a rescue gives its operator. Release 0.7 chose lower ones.
const FirstRescuer FrontEnd = 100_000

// Spent reports whether a number, which no operator has now, may be that of a former one.
//
// Before RulesRevoked, Removed did not get the members that a file dropped. So each number up to
// Highest counts, except those of later rescues, which must choose without knowing Highest.
func Spent(s *Settings, id FrontEnd) bool {
	return slices.Contains(s.Removed, id) || (id <= s.Highest && id < FirstRescuer)
}

// FormerOperator returns an operator of a file that has lost its access, if the file also lacks
// one of the file in force. Such a file is older than a rescue. It returns nil for other files.
func FormerOperator(s *Settings, file []Member) *Member {
	displaces := slices.ContainsFunc(s.Taken.Members, func(m Member) bool {
		return m.Operator && !hasOperator(file, m.ID)
	})
	if !displaces {
		return nil
	}
	for i, m := range file {
		if m.Operator && s.Member(m.ID) == nil && Spent(s, m.ID) {
			return &file[i]
		}
	}
	return nil
}

func hasOperator(members []Member, id FrontEnd) bool {
	return slices.ContainsFunc(members, func(m Member) bool { return m.ID == id && m.Operator })
}
