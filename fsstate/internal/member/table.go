package member

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Roster is what the table keeps in memory. It is comparable, and what it points to is immutable.
type Roster struct {
	keys     *memberKeys
	Revoked  fsop.Revoked
	Settings *fsop.Settings // nil while the state has none
	Ledger   fsop.Ledger    // likewise
	epoch    uint64         // for which Room was computed

	approvals *approvals // nil until the first requirement or proposal
}

// Load reads the roster from a tree, and sets the superblock's Room by the votes of the
// configured replicas.
func Load(r tree.Reader, s *layout.Super, c *Config) (m Roster, err error) {
	if m.keys, err = loadKeys(r); err == nil {
		m.Settings, err = loadSettings(r)
	}
	if err == nil {
		m.Ledger, err = c.loadLedger(r)
	}
	if err == nil {
		m.approvals, err = loadApprovals(r)
	}
	if err != nil {
		return m, err
	}
	m.Revoked, err = loadRevoked(r)
	m.epoch, s.Room = c.Epoch, countRoom(r, c.Replicas)
	return m, err
}

// Config has the fields of fsstate.Config that concern members. It must be the same on all
// replicas.
type Config struct {
	Signed   func(keys fsop.MemberKeys, message, signature []byte) bool
	MayHave  func(keys fsop.MemberKeys, member fsop.FrontEnd, key []byte) fsop.Status
	Judge    fsop.Judge
	Replicas int

	Epoch        uint64
	DecodeLedger func([]byte) (fsop.Ledger, error)
}

// Table changes members, their keys and the replicas' votes. The roster always says what the tree
// says. Of the superblock it changes the limits and Room.
type Table struct {
	Config
	tree    layout.Part
	roster  *Roster
	super   *layout.Super
	effects *layout.Effects

	Command Command // of the current operation, for the audit log; its caller clears it

	// MayAlone reports whether one operator may give a command although approvals are required. For
	// the ledger, the command is an fsop.LedgerNeed.
	MayAlone  func(signer string, command any) bool
	approvers string // while the steps of a proposal execute: the names of its signers
}

// Command is an operator's command. By is who signed it, because anybody may pass it on.
type Command struct {
	By      string
	Command any // a decoded command, or a text
}

// NewTable returns the table in its part of a tree.
func NewTable(cfg Config, keys layout.Part, r *Roster, s *layout.Super, e *layout.Effects) *Table {
	return &Table{Config: cfg, tree: keys, roster: r, super: s, effects: e}
}

// SeesAll reports whether a front end is an operator's or a replica's.
func (ro *Roster) SeesAll(via fsop.FrontEnd) bool {
	if s := ro.Settings; s != nil {
		m := s.Member(via)
		return m == nil || m.Operator
	}
	return true
}

// MayAudit says whether a front end may read the audit log and the locks: an operator's, or one
// that may have the whole state anyway.
func (ro *Roster) MayAudit(via fsop.FrontEnd) fsop.Status {
	switch {
	case ro.Settings == nil && via >= fsop.FirstGateway && via != fsop.LocalFrontEnd:
		return fsop.EAGAIN
	case ro.SeesAll(via) || ro.Settings.Member(via).Backup:
		return fsop.OK
	}
	return fsop.EPERM
}

// DecodeCommand verifies an operator's signature on a command for a domain, and decodes the command.
// It fails with EAPPROVAL if more operators must sign.
func (t *Table) DecodeCommand(domain string, command, signature []byte, into any) fsop.Status {
	message := append([]byte(domain), command...)
	switch {
	case t.roster.Settings != nil:
		t.Command.By = t.signer(message, signature)
		if t.Command.By == "" {
			return fsop.EPERM
		}
	case t.super.FeatureLevel.KnowSettings() && t.Replicas > 0:
		return fsop.EAGAIN // replicas' configurations may differ; the state will soon say who the operators are
	case t.Signed == nil || !t.Signed(t.roster.Key, message, signature):
		return fsop.EPERM
	}
	if fsop.DecodeAll(command, into) != nil {
		return fsop.EBADOP
	}
	t.Command.Command = into
	return t.authorize(t.Command.By, into)
}

// Admits reports whether a front end may execute operations.
func (ro *Roster) Admits(via fsop.FrontEnd) bool {
	s := ro.Settings
	return s == nil || via < fsop.FirstGateway || via == fsop.LocalFrontEnd || s.Member(via) != nil
}

// Check reports pairs that Load does not read. That has verified the others.
func Check(r tree.Reader, report layout.Report) {
	report.Stray(r, roomKey(fsop.FirstGateway), settingsKey(0))
	report.Stray(r, settingsKey(approvalsPart+fsop.SettingsParts), settingsKey(settingsVotes))
	report.Stray(r, settingsKey(voteOf(fsop.FirstGateway)), memberRecordKey(0))
	report.Stray(r, tree.Key{Hi: layout.MemberTag, Lo: 1 << 32}, tree.Key{Hi: layout.PolicyTag})
}
