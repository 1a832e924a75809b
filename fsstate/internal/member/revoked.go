package member

import (
	"bytes"
	"crypto/sha256"
	"errors"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
)

// A cluster.toml has no version, so an old copy looks like an edit. From fsop.LevelRevoked on, the
// state therefore remembers what files have taken from operators, and no file gives it back.
// Dropped operators are in Settings.Removed. Former keys and roles are here, because earlier
// releases decode Settings. Other clients return with the right file: commands revoke them for good.

const revokedPart = ledgerPart + fsop.SettingsParts

func loadRevoked(r tree.Reader) (fsop.Revoked, error) {
	b := loadParts(r, revokedPart)
	if len(b)%sha256.Size != 0 {
		return "", errors.New("invalid list of revoked keys and roles")
	}
	return fsop.Revoked(b), nil
}

// recordRevoked stores the keys and roles that the operators had before the settings in force.
func (t *Table) recordRevoked(before []fsop.Member) {
	ro := t.roster
	for _, old := range before {
		now := ro.Settings.Member(old.ID)
		if now == nil || !old.Operator {
			continue
		}
		if !bytes.Equal(ro.KeyOf(&old), ro.KeyOf(now)) {
			ro.Revoked = ro.Revoked.WithKey(old.ID, old.Key)
		}
		if !now.Operator {
			ro.Revoked = ro.Revoked.WithRole(old.ID)
		}
	}
	t.storeParts(revokedPart, []byte(ro.Revoked))
}

// FormerOperator returns the entry for which a whole file is refused; nil if it has none. Only
// operators count here: a rescue copies the other clients from files of any age, and must succeed.
func (ro *Roster) FormerOperator(file []fsop.Member) *fsop.Member {
	if ro.Settings == nil {
		return nil
	}
	for i, m := range file {
		if m.Operator && ro.Revoked.Bars(m.ID, m.Key) {
			return &file[i]
		}
	}
	return fsop.FormerOperator(ro.Settings, file)
}

// leavesNoOperator reports whether taking c would end the access of the last operator.
func (t *Table) leavesNoOperator(s fsop.Settings, c fsop.Configuration) bool {
	if len(operators(s.Members)) == 0 {
		return false
	}
	t.take(&s, c)
	return len(operators(s.Members)) == 0
}
