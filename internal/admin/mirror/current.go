package mirror

import (
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// The root cannot show that nothing has changed: it covers the reply table, and so the last run's
// own mark. But each change advances the state's clock (fsstate.FS.Clock), which a backup key may
// read. A run that finds the mirror's clock there orders nothing, and leaves the mark as it is.

var _ transfer.Holder = (*Mirror)(nil)

// IsCurrent implements transfer.Holder. In doubt it says no, and leaves the verdict to a copy.
func (m *Mirror) IsCurrent(self wire.ClientID, ask func(op []byte) ([]byte, error)) (bool, error) {
	h := &m.head
	whole := m.mustDescend() && h.Draft == h.State.Root && h.health() == Health{}
	if !whole || h.Mark.Client != self {
		return false, nil
	}
	answer, err := ask(fsop.EncodeOp(&fsop.Op{Args: &fsop.GetAuditLog{}}))
	if err != nil || !m.hasLastChange(answer) {
		return false, err
	}
	// A cluster that went back can reach the same clock again, if its machines' clocks are set back.
	answer, err = ask(wire.LastNumberQuestion())
	number, ok := wire.ParseLastNumberAnswer(answer)
	return ok && number >= h.Mark.Number, err
}

// hasLastChange reports whether an answer to fsop.GetAuditLog has the draft's clock.
func (m *Mirror) hasLastChange(answer []byte) bool {
	result, err := fsop.DecodeResult(fsop.KindGetAuditLog, answer)
	if err != nil || result.Code() != fsop.OK {
		return false
	}
	own, err := loadSuperblock(m.superblock())
	return err == nil && uint64(own.Clock()) == result.(*fsop.GetAuditLogResult).Newest
}

// Confirm takes the place of Commit after IsCurrent, which must have begun after taken.
func (m *Mirror) Confirm(taken time.Time) error {
	m.head.State.Taken = taken
	return m.save()
}
