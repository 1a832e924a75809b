package fsop

// LevelApprovals is the level from which a cluster can require the signatures of several operators
// for a command. Caches are not concerned.
const LevelApprovals FeatureLevel = 11

const (
	// ApprovalsMax bounds the required operators, so that one record of the audit log names them all.
	ApprovalsMax = 4

	// HarmlessPerDay is how many records one operator alone may add to the audit log in a day, while
	// approvals are required. Those records leave only by age, so nothing else bounds them.
	HarmlessPerDay = 100

	// SignerSeparator stands between the names of several operators in a record.
	SignerSeparator = ", "

	requireCommandMax = 32 // bytes
)

// Require sets how many operators must sign a command.
type Require struct {
	Command   []byte // an encoded RequireCommand
	Signature []byte // of an operator, on RequireCommandDomain and then Command
}

// RequireCommand is what an operator signs.
type RequireCommand struct {
	Replaces  uint64 // GetRequirementResult.Version
	Operators uint32 // 1 ends the requirement
}

// RequireCommandDomain precedes the command in the signed message.
const RequireCommandDomain = "bfsd/require/1 "

// RequireResult answers Require:
//   - EPERM: no operator signed the command
//   - ENOTSYNC: it does not replace the version in force
//   - EINVAL: the number is not from 1 to ApprovalsMax, or the cluster has too few operators
//   - ENOTEMPTY: one operator has planned a change of the replicas, and could still commit it.
type RequireResult struct{ Head }

// GetRequirement reads how many operators must sign a command.
type GetRequirement struct{}

// GetRequirementResult answers GetRequirement.
type GetRequirementResult struct {
	Head
	Version   uint64
	Operators uint32 // at least 1
}

// SufficeFor reports whether some members may have a requirement. With approvals, they need a spare
// operator: the others must be able to replace a lost key.
func SufficeFor(members []Member, required uint32) bool {
	operators := uint32(0)
	for _, m := range members {
		if m.Operator {
			operators++
		}
	}
	return required == 1 || operators > required
}

// LedgerNeed is what a command for the ledger needs while approvals are required.
type LedgerNeed uint8

// The needs.
const (
	LedgerApproval LedgerNeed = iota // it makes a plan, or is unknown
	LedgerHarmless                   // it drops the plan, or begins the same one again
	LedgerRoutine                    // it carries out the plan, which has been approved
)

// LedgerExaminer is a Ledger that knows which of its commands need no approval.
type LedgerExaminer interface {
	// Examine takes a command that Apply has accepted. signer is set with LedgerHarmless.
	Examine(epoch uint64, command []byte) (need LedgerNeed, signer FrontEnd)
	// Plans reports whether a change after an epoch is planned.
	Plans(epoch uint64) bool
}

// Kind implements Args.
func (*Require) Kind() Kind { return KindRequire }

// Kind implements Args.
func (*GetRequirement) Kind() Kind { return KindGetRequirement }
