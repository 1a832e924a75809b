package member

import (
	"bytes"
	"slices"

	"bfsd/fsstate/fsop"
)

// voteWithoutMembers is VoteSettings for settings that ignore the members in files. Files that
// differ only in those are the same vote.
func (t *Table) voteWithoutMembers(via fsop.FrontEnd, file fsop.Configuration, vote []byte) *fsop.VoteSettingsResult {
	now := t.roster.Settings
	r := &fsop.VoteSettingsResult{Version: now.Version}
	wanted, counts := t.effective(file)
	if !counts {
		t.storeParts(voteOf(via), nil)
		r.Status = fsop.ESTALE
		return r
	}
	taken := now.Taken
	taken.Members = nil
	sum := wanted.Digest()
	if sum == taken.Digest() {
		t.storeParts(voteOf(via), nil)
		r.Taken = true
		return r
	}
	t.storeParts(voteOf(via), vote)
	agrees := func(other fsop.Configuration) bool {
		c, counts := t.effective(other)
		return counts && c.Digest() == sum
	}
	if !t.hasQuorum(agrees) {
		return r
	}
	next := *now
	next.Version++
	next.Taken = wanted
	next.Taken.Members = now.Taken.Members
	record := editedFile
	for _, heir := range wanted.Members {
		appoint(&next, heir)
		record = "rescue: " + heir.Name + " replaces all operators"
	}
	r.Status = t.storeSettings(&next)
	if r.Status != fsop.OK {
		return r
	}
	if len(wanted.Members) > 0 && t.roster.Required() > 1 { // the heir is alone
		t.require(1)
	}
	t.closeVote(&next)
	t.Command.Command = record
	r.Version, r.Taken = next.Version, true
	return r
}

// effective returns what counts of a file: its only member is the heir of a rescue, if it has one.
// The result is false if nothing counts.
func (t *Table) effective(file fsop.Configuration) (fsop.Configuration, bool) {
	s, listed := t.roster.Settings, file.Members
	file.Members = nil
	heir := s.Heir(listed, t.super.WallTime())
	if heir == nil {
		return file, !s.Supersedes(listed, t.roster.Revoked)
	}
	heir.Key = bytes.Clone(heir.Key)
	file.Members = []fsop.Member{*heir}
	return file, true
}

// appoint revokes all operators for good, and adds the heir. A client with the heir's name goes, too:
// a thief could otherwise block the rescue by guessing it.
func appoint(s *fsop.Settings, heir fsop.Member) {
	yields := func(m fsop.Member) bool { return m.Operator || m.Name == heir.Name }
	withHeir := func(members []fsop.Member) []fsop.Member {
		members = slices.DeleteFunc(slices.Clone(members), func(m fsop.Member) bool { return yields(m) || m.ID == heir.ID })
		at, _ := fsop.SearchMember(members, heir.ID)
		return slices.Insert(members, at, heir)
	}
	s.Removed = slices.Clone(s.Removed)
	for _, m := range s.Members {
		if yields(m) {
			s.Removed = append(s.Removed, m.ID)
		}
	}
	s.Members, s.Taken.Members = withHeir(s.Members), withHeir(s.Taken.Members)
	s.Highest = max(s.Highest, heir.ID)
}
