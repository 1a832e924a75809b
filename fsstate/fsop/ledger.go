package fsop

// LevelEpochs is the level from which the state has a Ledger.
const LevelEpochs FeatureLevel = 4

// LedgerSizeMax bounds an encoded ledger, and a command for it, in bytes.
const LedgerSizeMax = 256 << 10

// Ledger records how the replicas change (package epoch). The state stores its bytes, and knows
// only this of their meaning. It is immutable, and its answers depend on the arguments alone.
type Ledger interface {
	// Apply returns the encoded ledger after a command, or a status of ChangeLedgerResult. members
	// have their current keys.
	Apply(epoch uint64, replicas int, members []Member, from FrontEnd, command []byte) ([]byte, Status)
	// Newcomers returns the clients that are to be replicas of the epoch after one.
	Newcomers(epoch uint64) []Member
	// Ends reports whether the end of an epoch has been decided.
	Ends(epoch uint64) bool
	// Retires reports whether that change removes a replica, or gives its number to a newcomer.
	Retires(epoch uint64, replica FrontEnd) bool
}

// LevelMemberRecords is the level from which the audit log names the role of a member that is
// added or removed, and says what a command for the ledger does. Caches are not concerned.
const LevelMemberRecords FeatureLevel = 10

// LedgerDescriber is a Ledger that has words for its commands.
type LedgerDescriber interface {
	// Describe returns the audit log's text for a command that Apply has accepted. The text is
	// replicated state: other words need another feature level.
	Describe(command []byte) string
}

// GetLedger reads the ledger.
type GetLedger struct{}

// GetLedgerResult answers GetLedger.
type GetLedgerResult struct {
	Head
	Ledger []byte // empty before the first command
}

// ChangeLedger applies a command to the ledger, which verifies its signature.
type ChangeLedger struct {
	Command []byte
}

// ChangeLedgerResult answers ChangeLedger. It has no text, because replies are replicated state
// and releases word their errors differently.
//   - EPERM: no operator signed the command, or its sender is not in the plan
//   - ENOTSYNC: the plan or the epoch has changed
//   - ENOENT: offers are missing
//   - EEXIST: another member has the key
//   - EINVAL: the command is invalid
//   - EAGAIN: the state has no settings yet
//   - ENOTSUPP: the file system is not replicated.
type ChangeLedgerResult struct {
	Head
}

// Kind implements Args.
func (*GetLedger) Kind() Kind { return KindGetLedger }

// Kind implements Args.
func (*ChangeLedger) Kind() Kind { return KindChangeLedger }
