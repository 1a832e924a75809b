package fsop

// LevelRenewal is the level from which RenewHandles and CheckHandles exist. Caches are not
// concerned: they get records with the generations in force, and a renewal recalls everything.
const LevelRenewal FeatureLevel = 11

// RenewHandles gives every object but the root directory another handle, also in snapshots, and
// releases all locks. It is for files from LevelFirst, whose handles follow from the public seed.
// A state executes it once, so a replayed command does no harm.
type RenewHandles struct {
	Command   []byte // an encoded RenewalCommand
	Signature []byte // of an operator, on RenewalCommandDomain and then Command
}

// RenewalCommandDomain precedes the command in the signed message, so that the signature is valid for
// nothing else.
const RenewalCommandDomain = "bfsd/handles/1 "

const renewalCommandMax = 128

// RenewalCommand is what an operator signs.
type RenewalCommand struct {
	Key []byte // as many random bytes as a Seed has. The state has no secret of its own to rely on
}

// RenewHandlesResult answers RenewHandles: EPERM if no operator signed the command, EINVAL for a key
// of another length, ENOTSYNC if the handles have been renewed before.
type RenewHandlesResult struct{ Head }

// CheckHandles asks whether the state needs RenewHandles.
type CheckHandles struct{}

// CheckHandlesResult answers CheckHandles.
type CheckHandlesResult struct {
	Head
	Computable bool // some file's handle follows from the seed
}

// Kind implements Args.
func (*RenewHandles) Kind() Kind { return KindRenewHandles }

// Kind implements Args.
func (*CheckHandles) Kind() Kind { return KindCheckHandles }
