package fsstate

import (
	"bytes"
	"slices"
)

// SetSettings changes the settings. It takes effect with the operations that are ordered after it.
type SetSettings struct {
	Order     []byte // an encoded SettingsOrder
	Signature []byte // of an operator, on SettingsOrderDomain and then Order
}

// SettingsOrder is what an operator signs. Like a PolicyOrder it cannot be executed twice.
type SettingsOrder struct {
	Replaces  uint64     // the Settings.Version before
	MaxBytes  uint64     // 0: as before
	MaxInodes uint64     // 0: as before
	Add       []Member   // with numbers above Settings.Highest
	Remove    []FrontEnd // refused from then on
}

// settingsOrderMax is the maximum number of clients in one order.
const settingsOrderMax = 64

// SettingsOrderDomain precedes the order in the signed message, so that the signature is valid for nothing else.
const SettingsOrderDomain = "bfsd/settings/1 "

// EncodeSettingsOrder returns the encoding of an order.
func EncodeSettingsOrder(o *SettingsOrder) []byte { return appendValue(nil, o) }

// SetSettingsResult answers SetSettings:
//   - EPERM: no operator signed the order
//   - ENOTSYNC: it does not replace the version in force
//   - ENOSPC: the files exceed the new limits
//   - ENOENT: a client to remove is not a member
//   - EEXIST: a client to add has another's number, name or key
//   - EFBIG: there are too many clients
//   - EINVAL: a client to add has no valid number, name or key, or no operator would be left
//   - EAGAIN: the state has no settings yet.
type SetSettingsResult struct {
	Head
	Version uint64 // always the one in force
}

// GetSettings reads the settings, and the limits.
type GetSettings struct{}

// GetSettingsResult answers GetSettings. Version 0 means that the state has no settings yet.
type GetSettingsResult struct {
	Head
	Settings  Settings
	MaxBytes  uint64
	MaxInodes uint64
	Bytes     uint64 // in use
	Inodes    uint64
}

// VoteSettings is how cluster.toml gets into the state. Each replica's own front end reports the replica's file. When a quorum
// has reported the same, and it differs from what was taken over last, its changes take effect, at one point of the order. So new
// clusters, and those of earlier releases, get their settings, and an edited file takes effect on all replicas at once.
type VoteSettings struct {
	Configuration Configuration
}

// VoteSettingsResult answers VoteSettings: EPERM if it is not from a replica's front end.
type VoteSettingsResult struct {
	Head
	Version uint64 // in force; 0: none yet
	Taken   bool   // the configuration is the one taken over last
}

// Kind implements Args.
func (*SetSettings) Kind() Kind { return KindSetSettings }

// Kind implements Args.
func (*GetSettings) Kind() Kind { return KindGetSettings }

// Kind implements Args.
func (*VoteSettings) Kind() Kind { return KindVoteSettings }

func (a *SetSettings) check() *OpError {
	if len(a.Order) > settingsSizeMax || len(a.Signature) > signatureMax {
		return refuse(EBADOP, "settings of %d bytes with a signature of %d", len(a.Order), len(a.Signature))
	}
	return nil
}

func (a *VoteSettings) check() *OpError {
	if n := len(a.Configuration.Members); n > membersMax {
		return refuse(EBADOP, "%d members, %d at most", n, membersMax)
	}
	return nil
}

func (fs *FS) setSettings(a *SetSettings) *SetSettingsResult {
	r := new(SetSettingsResult)
	now := fs.super.settings
	if now == nil {
		r.Status = EAGAIN
		return r
	}
	r.Version = now.Version
	var o SettingsOrder
	if r.Status = fs.decodeOrder(SettingsOrderDomain, a.Order, a.Signature, &o); r.Status != OK {
		return r
	}
	next := *now
	next.Version++
	next.Members, next.Removed = slices.Clone(now.Members), slices.Clone(now.Removed)
	next.Resized.Bytes = now.Resized.Bytes || o.MaxBytes != 0
	next.Resized.Inodes = now.Resized.Inodes || o.MaxInodes != 0
	switch {
	case len(o.Add)+len(o.Remove) > settingsOrderMax:
		r.Status = EFBIG
	case o.Replaces != now.Version:
		r.Status = ENOTSYNC
	case !fs.limitsFit(o.MaxBytes, o.MaxInodes):
		r.Status = ENOSPC
	default:
		r.Status = fs.changeMembers(&next, &o)
	}
	if r.Status == OK {
		r.Status = fs.storeSettings(&next)
	}
	if r.Status == OK {
		fs.limit(o.MaxBytes, o.MaxInodes)
		r.Version = next.Version
	}
	return r
}

// limitsFit reports whether the files fit into new limits; 0 is no limit.
func (fs *FS) limitsFit(maxBytes, maxInodes uint64) bool {
	return (maxBytes == 0 || maxBytes >= fs.super.used()) && (maxInodes == 0 || maxInodes >= fs.super.inodes)
}

// limit sets the limits that are not 0.
func (fs *FS) limit(maxBytes, maxInodes uint64) {
	if maxBytes != 0 {
		fs.super.bytesMax = maxBytes
	}
	if maxInodes != 0 {
		fs.super.inodesMax = maxInodes
	}
}

// changeMembers applies an order to settings.
func (fs *FS) changeMembers(s *Settings, o *SettingsOrder) Status {
	for _, id := range o.Remove {
		i, ok := searchMember(s.Members, id)
		if !ok {
			return ENOENT
		}
		s.Members, s.Removed = slices.Delete(s.Members, i, i+1), append(s.Removed, id)
	}
	for _, m := range o.Add {
		if status := fs.keyIsFree(m.Key); status != OK {
			return status
		}
		if m.ID <= s.Highest || slices.ContainsFunc(s.Members, func(other Member) bool {
			return other.Name == m.Name || fs.judge.Shared(m.Key, other.Key)
		}) {
			return EEXIST
		}
		m.Key = bytes.Clone(m.Key)
		s.Members, s.Highest = append(s.Members, m), m.ID
	}
	if len(o.Remove) > 0 && !slices.ContainsFunc(s.Members, func(m Member) bool { return m.Operator }) {
		return EINVAL
	}
	return OK
}

// voteSettings records the vote of a replica, and takes a configuration over when a quorum agrees on it.
func (fs *FS) voteSettings(via FrontEnd, a *VoteSettings) *VoteSettingsResult {
	r := new(VoteSettingsResult)
	if uint64(via) >= uint64(fs.replicas) {
		r.Status = EPERM
		return r
	}
	configured := a.Configuration.normal(fs.super.keys.find)
	vote := appendValue(nil, &a.Configuration)
	if checkMembers(configured.Members) != nil || len(vote) > settingsSizeMax {
		r.Status = EINVAL
		return r
	}
	next := new(Settings)
	if fs.super.settings != nil {
		*next = *fs.super.settings
	}
	r.Version = next.Version
	sum := configured.Digest()
	if r.Taken = r.Version > 0 && next.Taken.normal(fs.super.keys.find).Digest() == sum; r.Taken {
		fs.storeParts(voteOf(via), nil)
		return r
	}
	fs.storeParts(voteOf(via), vote)
	if fs.votesFor(sum) <= 2*((fs.replicas-1)/3) {
		return r
	}
	next.Version++
	next.take(configured, fs.super.keys.find)
	if r.Status = fs.storeSettings(next); r.Status != OK {
		return r
	}
	if !next.Resized.Bytes && fs.limitsFit(configured.MaxBytes, 0) {
		fs.limit(configured.MaxBytes, 0)
	}
	if !next.Resized.Inodes && fs.limitsFit(0, configured.MaxInodes) {
		fs.limit(0, configured.MaxInodes)
	}
	fs.tree.DeleteRange(settingsKey(settingsVotes), settingsKey(^uint64(0)))
	r.Version, r.Taken = next.Version, true
	return r
}

// voteOf returns the first part of the configuration that a replica votes for. It is stored whole, not as a digest, because an
// order may replace a key after the vote.
func voteOf(replica FrontEnd) uint64 { return settingsVotes + uint64(replica)*settingsParts }

func (fs *FS) votesFor(sum [32]byte) int {
	votes := 0
	for i := range fs.replicas {
		var c Configuration
		if b := fs.loadParts(voteOf(FrontEnd(i))); b != nil && decodeAll(b, &c) == nil && c.normal(fs.super.keys.find).Digest() == sum {
			votes++
		}
	}
	return votes
}

// SettingsVotes returns how many of the replicas have a vote that was not taken over.
func (s *Snapshot) SettingsVotes(replicas int) (votes int) {
	for i := range replicas {
		if _, ok := s.tree.Reader().Get(settingsKey(voteOf(FrontEnd(i)))); ok {
			votes++
		}
	}
	return votes
}

func (v view) getSettings() *GetSettingsResult {
	r := &GetSettingsResult{MaxBytes: v.super.bytesMax, MaxInodes: v.super.inodesMax, Bytes: v.super.used(), Inodes: v.super.inodes}
	if v.super.settings != nil {
		r.Settings = *v.super.settings
	}
	return r
}
