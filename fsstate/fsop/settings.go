package fsop

import (
	"cmp"
	"crypto/sha256"
	"slices"
)

// Settings list the clients of the cluster. They begin with what the replicas' cluster.toml files
// say, and change by commands and by rescues. Unless IgnoresFiles, they also change with a quorum of
// those files (VoteSettings). They are immutable.
type Settings struct {
	Version uint64        // the number of changes, from 1
	Members []Member      // by number
	Highest FrontEnd      // the highest number ever given: export policies and replies refer to numbers, so none is reused
	Removed []FrontEnd    // by commands, after a command gave them a key, or as operators (LevelRevoked): no file restores them
	Resized Resized       // which limits a command has set: it overrides the file
	Taken   Configuration // cluster.toml as it was taken over last; once IgnoresFiles, only rescues change its members
}

// Resized names limits.
type Resized struct{ Bytes, Inodes bool }

// Member is a client of the cluster other than the replicas' own front ends.
type Member struct {
	ID       FrontEnd
	Name     string
	Backup   bool   // may copy the whole state
	Operator bool   // may give commands
	Key      []byte // unless a command replaced it: see MemberKey
	Number   uint32 // of the key
}

// Configuration is the part of cluster.toml that the state takes over.
type Configuration struct {
	MaxBytes  uint64
	MaxInodes uint64
	Members   []Member
	Protocol  [32]byte // the digest of settings that must be equal on all replicas, and that stay in the file
}

// Judge interprets members' keys. Its answers depend on its arguments alone.
type Judge interface {
	// Valid reports whether the bytes are a valid key.
	Valid(key []byte) bool
	// Shared reports whether the owner of one key could act as the owner of the other.
	Shared(a, b []byte) bool
	// Signed reports whether a member signed a message with a key.
	Signed(by FrontEnd, key, message, signature []byte) bool
}

// Limits of Settings.
const (
	MembersMax = 1024

	SettingsParts   = 256
	SettingsSizeMax = SettingsParts * PageSize // of their encoding, and of a configuration's
)

// SearchMember is a binary search among members that are sorted by number.
func SearchMember(members []Member, id FrontEnd) (int, bool) {
	return slices.BinarySearchFunc(members, id, func(m Member, id FrontEnd) int { return cmp.Compare(m.ID, id) })
}

// Member returns the member with a number, nil if there is none.
func (s *Settings) Member(id FrontEnd) *Member {
	if i, ok := SearchMember(s.Members, id); ok {
		return &s.Members[i]
	}
	return nil
}

// Digest identifies a configuration.
func (c Configuration) Digest() [32]byte { return sha256.Sum256(AppendValue(nil, &c)) }
