package fsop

const (
	// KeyNumberMax is how often one member's key can be replaced: there are as many ranges of
	// request numbers (package wire, KeyNumberMax).
	KeyNumberMax = 3072

	// MemberKeyMax bounds a member's key, in bytes.
	MemberKeyMax = 256
)

// MemberKey is the key that an operator's command gave to a member of the cluster, in place of the
// configured one. Only Config.MayHave interprets its bytes. It is replicated state, so it takes
// effect at the same point of the order on all replicas, and is restored with the state.
type MemberKey struct {
	Member  FrontEnd
	Number  uint32 // how often the member's key was replaced; the configured key has number 0
	Version uint64 // the table's version after the command
	Key     []byte
}

// MemberKeys returns the key that a member has by a command; false if it has none.
type MemberKeys func(member FrontEnd) (MemberKey, bool)

// SetKey replaces the key of a member of the cluster. It takes effect with the operations that are
// ordered after it.
type SetKey struct {
	Command   []byte // an encoded KeyCommand
	Signature []byte // of an operator, on KeyCommandDomain and then Command
}

// KeyCommand is what an operator signs. It names the version of the table that it replaces, so it
// cannot be executed twice. The signature says for which cluster it is (see Config.Signed).
type KeyCommand struct {
	Replaces uint64 // the version of the table before
	Member   FrontEnd
	Number   uint32 // of the key: higher than those of the member's earlier keys
	Key      []byte
}

// KeyCommandDomain precedes the command in the signed message, so that the signature is valid for
// nothing else.
const KeyCommandDomain = "bfsd/member-key/1 "

// EncodeKeyCommand returns the encoding of a command.
func EncodeKeyCommand(o *KeyCommand) []byte { return AppendValue(nil, o) }

// SetKeyResult answers SetKey: EPERM if no operator signed the command, ENOTSYNC if it does not
// replace the version in force, EINVAL if the key is invalid or its number not higher than before,
// EFBIG if the member's key cannot be replaced any more, ENOSPC if the table is full. ENOENT,
// ENOTSUPP and EEXIST come from Config.MayHave.
type SetKeyResult struct {
	Head
	Version uint64 // always that of the table in force
	Number  uint32 // of the member's current key, if the command could be read
}

// GetKeys reads the table of members' keys.
type GetKeys struct{}

// GetKeysResult answers GetKeys.
type GetKeysResult struct {
	Head
	Version uint64
	Keys    []MemberKey // by member: those given by commands
}

// Kind implements Args.
func (*SetKey) Kind() Kind { return KindSetKey }

// Kind implements Args.
func (*GetKeys) Kind() Kind { return KindGetKeys }

const keyCommandMax = MemberKeyMax + 64 // bytes
