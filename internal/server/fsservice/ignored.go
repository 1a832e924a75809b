package fsservice

import (
	"bytes"
	"fmt"
	"slices"

	"bfsd/fsstate/fsop"
)

// whySuperseded says why nothing of a file counts, by settings that ignore the members in files; ""
// if it counts.
func whySuperseded(file []fsop.Member, s *fsop.Settings, revoked fsop.Revoked, now fsop.Time) string {
	if s.Heir(file, now) != nil || !s.Supersedes(file, revoked) {
		return ""
	}
	for i := range file {
		_, isHeir := fsop.RescueBegun(&file[i])
		if isHeir && !slices.Contains(s.Removed, file[i].ID) {
			return "its rescue is older than a day or than another rescue, or a clock is wrong: " +
				"install the present operator's file, or run bfsd rescue begin with a new --dir"
		}
	}
	return "it has none of the present operators: install the present operator's file, or run bfsd rescue begin if all their keys are lost"
}

// IgnoredEdits describes the entries of a file that differ from the members, by settings that
// ignore them. It leaves out what signed commands have changed since the file was written. keys are
// those that commands have replaced.
func IgnoredEdits(file []fsop.Member, s *fsop.Settings, keys []fsop.MemberKey) (edits []string) {
	tell := func(c *fsop.Member, text string) {
		edits = append(edits, fmt.Sprintf("client %d, %s, %s", c.ID, c.Name, text))
	}
	for i := range file {
		c := &file[i]
		m := s.Member(c.ID)
		replaced := slices.ContainsFunc(keys, func(k fsop.MemberKey) bool { return k.Member == c.ID })
		switch {
		case slices.Contains(s.Removed, c.ID):
		case m == nil:
			tell(c, "has no access, and no file adds a client: delete its entry, and run "+addCommand(c))
		case !sameRole(c, m):
			tell(c, "has another name or role in the cluster, which no file changes: restore its entry, and make a new client with "+addCommand(c))
		case !replaced && !bytes.Equal(c.Key, m.Key):
			tell(c, "has another key in the cluster, which no file changes: run bfsd key replace "+m.Name)
		}
	}
	for i := range s.Taken.Members {
		c := &s.Taken.Members[i]
		inFile := slices.ContainsFunc(file, func(m fsop.Member) bool { return m.ID == c.ID })
		if !inFile && s.Member(c.ID) != nil {
			tell(c, "is missing, but keeps its access, which no file revokes: put it back, or run bfsd gateway remove "+c.Name)
		}
	}
	return edits
}

func addCommand(m *fsop.Member) string {
	switch {
	case m.Operator:
		return "bfsd operator add"
	case m.Backup:
		return "bfsd backup add-key"
	}
	return "bfsd gateway add"
}
