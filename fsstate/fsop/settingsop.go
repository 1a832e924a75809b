package fsop

// SetSettings changes the settings. It takes effect with the operations that are ordered after it.
type SetSettings struct {
	Command   []byte // an encoded SettingsCommand
	Signature []byte // of an operator, on SettingsCommandDomain and then Command
}

// SettingsCommand is what an operator signs. Like a PolicyCommand it cannot be executed twice.
type SettingsCommand struct {
	Replaces  uint64     // the Settings.Version before
	MaxBytes  uint64     // 0: as before
	MaxInodes uint64     // 0: as before
	Add       []Member   // with numbers above Settings.Highest
	Remove    []FrontEnd // refused from then on
}

// SettingsCommandDomain precedes the command in the signed message, so that the signature is valid for
// nothing else.
const SettingsCommandDomain = "bfsd/settings/1 "

// EncodeSettingsCommand returns the encoding of a command.
func EncodeSettingsCommand(o *SettingsCommand) []byte { return AppendValue(nil, o) }

// SetSettingsResult answers SetSettings:
//   - EPERM: no operator signed the command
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

// VoteSettings is how cluster.toml gets into the state. Each replica's own front end reports the
// replica's file. When a quorum has reported the same, and it differs from what was taken over
// last, its changes take effect, at one point of the order. So new clusters, and those of earlier
// releases, get their settings, and an edited file takes effect on all replicas at once. See
// Settings.IgnoresFiles for when its members do not.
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

// VoteRoom says how many charged bytes the disk of a replica has room for. Only the replica's own
// front end may send it; the vote counts until the next one. Equal disks fill at the same time, and
// with full disks no operation can be ordered, not even a removal. So the file system is full
// before the disks are.
type VoteRoom struct {
	Bytes uint64 // 0: the disk is no limit
}

// VoteRoomResult answers VoteRoom: EPERM if it is not from a replica's front end.
type VoteRoomResult struct {
	Head
	Room uint64 // in force; 0: no limit
}

// Kind implements Args.
func (*VoteRoom) Kind() Kind { return KindVoteRoom }
