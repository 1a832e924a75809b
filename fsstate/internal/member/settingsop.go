package member

import (
	"bytes"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// settingsCommandMax is the maximum number of clients in one command.
const settingsCommandMax = 64

// SetSettings executes fsop.SetSettings.
func (t *Table) SetSettings(a *fsop.SetSettings) *fsop.SetSettingsResult {
	r := new(fsop.SetSettingsResult)
	now := t.roster.Settings
	if now == nil {
		r.Status = fsop.EAGAIN
		return r
	}
	r.Version = now.Version
	var o fsop.SettingsCommand
	if r.Status = t.DecodeCommand(fsop.SettingsCommandDomain, a.Command, a.Signature, &o); r.Status != fsop.OK {
		return r
	}
	next := *now
	next.Version++
	next.Members, next.Removed = slices.Clone(now.Members), slices.Clone(now.Removed)
	next.Resized.Bytes = now.Resized.Bytes || o.MaxBytes != 0
	next.Resized.Inodes = now.Resized.Inodes || o.MaxInodes != 0
	switch {
	case len(o.Add)+len(o.Remove) > settingsCommandMax:
		r.Status = fsop.EFBIG
	case t.roster.Outdates(&o, t.approvers != ""):
		r.Status = fsop.ENOTSYNC
	case !t.super.LimitsFit(o.MaxBytes, o.MaxInodes):
		r.Status = fsop.ENOSPC
	default:
		r.Status = t.changeMembers(&next, &o)
	}
	if r.Status == fsop.OK {
		r.Status = t.storeSettings(&next)
	}
	if r.Status == fsop.OK {
		t.super.SetLimits(o.MaxBytes, o.MaxInodes)
		r.Version = next.Version
	}
	return r
}

// Outdates reports whether a command is for other settings than those in force. An approved removal
// is for any, or an operator could prevent its own by harmless commands. It cannot be executed twice,
// because no number is given again.
func (ro *Roster) Outdates(o *fsop.SettingsCommand, approved bool) bool {
	onlyRemoves := len(o.Remove) > 0 && fsop.Alike(o, &fsop.SettingsCommand{Replaces: o.Replaces, Remove: o.Remove})
	if approved && onlyRemoves {
		return false
	}
	return ro.Settings == nil || o.Replaces != ro.Settings.Version
}

// changeMembers applies a command to settings.
func (t *Table) changeMembers(s *fsop.Settings, o *fsop.SettingsCommand) fsop.Status {
	for _, id := range o.Remove {
		i, ok := fsop.SearchMember(s.Members, id)
		if !ok {
			return fsop.ENOENT
		}
		s.Members, s.Removed = slices.Delete(s.Members, i, i+1), append(s.Removed, id)
	}
	for _, m := range o.Add {
		if status := t.keyIsFree(m.Key); status != fsop.OK {
			return status
		}
		if m.ID <= s.Highest || t.roster.isNewcomer(m.ID) || slices.ContainsFunc(s.Members, func(other fsop.Member) bool {
			return other.Name == m.Name || t.Judge.Shared(m.Key, other.Key)
		}) {
			return fsop.EEXIST
		}
		m.Key = bytes.Clone(m.Key)
		s.Members, s.Highest = append(s.Members, m), m.ID
	}
	if len(o.Remove) > 0 && !slices.ContainsFunc(s.Members, func(m fsop.Member) bool { return m.Operator }) {
		return fsop.EINVAL
	}
	if !fsop.SufficeFor(s.Members, t.roster.Required()) {
		return fsop.EINVAL
	}
	return fsop.OK
}

// VoteSettings records the vote of a replica, and takes a configuration over when a quorum agrees
// on it.
func (t *Table) VoteSettings(via fsop.FrontEnd, a *fsop.VoteSettings) *fsop.VoteSettingsResult {
	r := new(fsop.VoteSettingsResult)
	if !t.mayVote(via) {
		r.Status = fsop.EPERM
		return r
	}
	configured := normal(a.Configuration, t.roster.Key)
	vote := fsop.AppendValue(nil, &a.Configuration)
	if checkMembers(configured.Members) != nil || len(vote) > fsop.SettingsSizeMax {
		r.Status = fsop.EINVAL
		return r
	}
	if t.roster.Settings.IgnoresFiles(t.super.FeatureLevel) {
		return t.voteWithoutMembers(via, a.Configuration, vote)
	}
	next := new(fsop.Settings)
	if t.roster.Settings != nil {
		*next = *t.roster.Settings
	}
	r.Version = next.Version
	sum := configured.Digest()
	if r.Taken = r.Version > 0 && normal(next.Taken, t.roster.Key).Digest() == sum; r.Taken {
		t.storeParts(voteOf(via), nil)
		return r
	}
	remembers := t.super.FeatureLevel >= fsop.LevelRevoked
	if remembers && (t.roster.FormerOperator(a.Configuration.Members) != nil || t.leavesNoOperator(*next, configured)) {
		t.storeParts(voteOf(via), nil)
		r.Status = fsop.ESTALE
		return r
	}
	t.storeParts(voteOf(via), vote)
	if !t.hasQuorum(func(c fsop.Configuration) bool { return normal(c, t.roster.Key).Digest() == sum }) {
		return r
	}
	next.Version++
	before := next.Members
	t.take(next, configured)
	if r.Status = t.storeSettings(next); r.Status != fsop.OK {
		return r
	}
	if remembers {
		t.recordRevoked(before)
	}
	t.closeVote(next)
	if r.Version > 0 {
		t.Command.Command = editedFile
	}
	r.Version, r.Taken = next.Version, true
	return r
}

// editedFile is the audit log's text for a file that has taken effect.
const editedFile = "the replicas have taken over an edited cluster.toml"

// closeVote applies the limits of the configuration that was just taken over, and drops all votes.
func (t *Table) closeVote(s *fsop.Settings) {
	if !s.Resized.Bytes && t.super.LimitsFit(s.Taken.MaxBytes, 0) {
		t.super.SetLimits(s.Taken.MaxBytes, 0)
	}
	if !s.Resized.Inodes && t.super.LimitsFit(0, s.Taken.MaxInodes) {
		t.super.SetLimits(0, s.Taken.MaxInodes)
	}
	t.tree.DeleteRange(settingsKey(settingsVotes), settingsKey(^uint64(0)))
}

// voteOf returns the first part of the configuration that a replica votes for. It is stored whole,
// not as a digest, because a command may replace a key after the vote.
func voteOf(replica fsop.FrontEnd) uint64 { return settingsVotes + uint64(replica)*fsop.SettingsParts }

// hasQuorum reports whether 2f+1 replicas have a vote that agrees.
func (t *Table) hasQuorum(agrees func(fsop.Configuration) bool) bool {
	votes := 0
	for i := range t.Replicas {
		var c fsop.Configuration
		if b := loadParts(t.tree.Reader(), voteOf(fsop.FrontEnd(i))); b != nil && fsop.DecodeAll(b, &c) == nil && agrees(c) {
			votes++
		}
	}
	return votes > 2*((t.Replicas-1)/3)
}

// GetSettings answers fsop.GetSettings.
func (ro *Roster) GetSettings(s *layout.Super) *fsop.GetSettingsResult {
	r := &fsop.GetSettingsResult{MaxBytes: s.BytesMax, MaxInodes: s.InodesMax, Bytes: s.Used(), Inodes: s.Inodes}
	if ro.Settings != nil {
		r.Settings = *ro.Settings
	}
	return r
}

const settingsVotes = 1 << 32

// OpenVotes returns how many of the replicas have a vote that was not taken over.
func OpenVotes(r tree.Reader, replicas int) (votes int) {
	for i := range replicas {
		if _, ok := r.Get(settingsKey(voteOf(fsop.FrontEnd(i)))); ok {
			votes++
		}
	}
	return votes
}
