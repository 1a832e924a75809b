package member

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
)

// ledgerPart is the first part of the ledger, which follows the settings.
const ledgerPart = fsop.SettingsParts

// loadLedger returns nil if the tree has no ledger, or if nobody interprets it.
func (c *Config) loadLedger(r tree.Reader) (fsop.Ledger, error) {
	if b := loadParts(r, ledgerPart); b != nil && c.DecodeLedger != nil {
		return c.DecodeLedger(b)
	}
	return nil, nil
}

// GetLedger answers fsop.GetLedger.
func GetLedger(r tree.Reader) *fsop.GetLedgerResult {
	return &fsop.GetLedgerResult{Ledger: loadParts(r, ledgerPart)}
}

// ChangeLedger executes fsop.ChangeLedger.
func (t *Table) ChangeLedger(via fsop.FrontEnd, a *fsop.ChangeLedger) *fsop.ChangeLedgerResult {
	return &fsop.ChangeLedgerResult{Head: fsop.Head{Status: t.changeLedger(via, a.Command)}}
}

func (t *Table) changeLedger(via fsop.FrontEnd, command []byte) fsop.Status {
	if t.DecodeLedger == nil {
		return fsop.ENOTSUPP
	}
	if t.roster.Settings == nil {
		return fsop.EAGAIN
	}
	before := t.roster.Ledger
	if before == nil {
		before, _ = t.DecodeLedger(nil)
	}
	members := normal(fsop.Configuration{Members: t.roster.Settings.Members}, t.roster.Key).Members
	b, status := before.Apply(t.Epoch, t.Replicas, members, via, command)
	if status != fsop.OK {
		return status
	}
	next, err := t.DecodeLedger(b) // so memory has exactly what a later Load finds
	if err != nil || len(b) > fsop.LedgerSizeMax {
		return fsop.EINVAL
	}
	if s := t.authorizeLedger(before, via, command); s != fsop.OK {
		return s
	}
	t.storeParts(ledgerPart, b)
	t.roster.Ledger = next
	if next.Ends(t.Epoch) && !before.Ends(t.Epoch) {
		t.Command.Command = "member: the replicas change"
		t.dropRetiredVotes()
		t.effects.Invalidate() // no replica seals the epoch while a read lease is in force
	}
	return fsop.OK
}

// authorizeLedger is authorize for a command that a ledger has accepted. It prepares the record, too.
func (t *Table) authorizeLedger(l fsop.Ledger, via fsop.FrontEnd, command []byte) fsop.Status {
	if t.roster.Required() == 1 && t.approvers == "" {
		t.Command.By = t.operatorName(via)
		if t.Command.By != "" {
			t.Command.Command = t.describe(l, command)
		}
		return fsop.OK
	}
	need, signer := fsop.LedgerApproval, via
	if e, examines := l.(fsop.LedgerExaminer); examines {
		need, signer = e.Examine(t.Epoch, command)
	}
	if need == fsop.LedgerRoutine { // there may be any number of these, so only the commit gets a record
		t.Command.By = t.operatorName(via)
		return fsop.OK
	}
	t.Command.Command = t.describe(l, command)
	return t.authorize(t.operatorName(signer), need)
}

// operatorName returns "" for a front end that is no operator's.
func (t *Table) operatorName(id fsop.FrontEnd) string {
	if m := t.roster.Settings.Member(id); m != nil && m.Operator {
		return m.Name
	}
	return ""
}

// plansChange reports whether the ledger has a plan for the next epoch.
func (t *Table) plansChange() bool {
	e, examines := t.roster.Ledger.(fsop.LedgerExaminer)
	return examines && e.Plans(t.Epoch)
}

// describe returns the audit log's text for a command that a ledger has accepted.
func (t *Table) describe(l fsop.Ledger, command []byte) string {
	d, describes := l.(fsop.LedgerDescriber)
	if describes && t.super.FeatureLevel >= fsop.LevelMemberRecords {
		return d.Describe(command)
	}
	return "member: another plan for the replicas"
}

// dropRetiredVotes runs with the signed change, because the start of an epoch may change no stored byte.
func (t *Table) dropRetiredVotes() {
	for replica := range fsop.FrontEnd(t.Replicas) {
		if !t.mayVote(replica) {
			t.tree.Delete(roomKey(replica))
			t.storeParts(voteOf(replica), nil)
		}
	}
	t.super.Room = countRoom(t.tree.Reader(), t.Replicas)
}

// mayVote reports whether a front end is that of a replica that no change has retired.
func (t *Table) mayVote(via fsop.FrontEnd) bool {
	l := t.roster.Ledger
	return uint64(via) < uint64(t.Replicas) && (l == nil || !l.Retires(t.Epoch, via))
}

// EnterEpoch sets the epoch, and what is computed from it. It does not change the tree.
func (t *Table) EnterEpoch(number uint64, replicas int) {
	t.Epoch, t.Replicas, t.roster.epoch = number, replicas, number
	t.super.Room = countRoom(t.tree.Reader(), replicas)
}

// RolledBack brings a roster that was frozen in an earlier epoch into the current one.
func (t *Table) RolledBack() {
	if t.roster.epoch != t.Epoch {
		t.EnterEpoch(t.Epoch, t.Replicas)
	}
}

func (ro *Roster) newcomers() []fsop.Member {
	if ro.Ledger == nil {
		return nil
	}
	return ro.Ledger.Newcomers(ro.epoch)
}

func (ro *Roster) isNewcomer(id fsop.FrontEnd) bool {
	return slices.ContainsFunc(ro.newcomers(), func(m fsop.Member) bool { return m.ID == id })
}

// AdmitsNewcomer reports whether a front end is a newcomer's, and the operation concerns the ledger.
func (ro *Roster) AdmitsNewcomer(via fsop.FrontEnd, kind fsop.Kind) bool {
	return (kind == fsop.KindGetLedger || kind == fsop.KindChangeLedger) && ro.isNewcomer(via)
}
