package member

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"bfsd/internal/core/fsop"
	"bfsd/internal/core/tree"
)

// A cluster.toml has no version, so an old copy looks like an edit. From fsop.RulesRevoked on, the
// state therefore remembers what files have taken from operators, and no file gives it back.
// Dropped operators are in Settings.Removed. Former keys and roles are here, because earlier
// releases decode Settings. Other clients return with the right file: orders revoke them for good.

const (
	revokedPart = ledgerPart + fsop.SettingsParts
	revokedMax  = 4 * fsop.MembersMax // beyond it, the oldest grants are forgotten
)

// grant is the digest of a member's number with one key or role.
type grant [sha256.Size]byte

func grantOf(id fsop.FrontEnd, what string) grant {
	return sha256.Sum256(append(binary.BigEndian.AppendUint32(nil, uint32(id)), what...))
}

func keyGrant(id fsop.FrontEnd, key []byte) grant { return grantOf(id, "key "+string(key)) }

func operatorGrant(id fsop.FrontEnd) grant { return grantOf(id, "operator") }

// grants are concatenated, oldest first. As a string they keep Roster comparable.
type grants string

func (all grants) has(g grant) bool {
	for ; all != ""; all = all[len(g):] {
		if all[:len(g)] == grants(g[:]) {
			return true
		}
	}
	return false
}

func (all grants) with(g grant) grants {
	all += grants(g[:])
	return all[max(0, len(all)-revokedMax*len(g)):]
}

func loadRevoked(r tree.Reader) (grants, error) {
	b := loadParts(r, revokedPart)
	if len(b)%sha256.Size != 0 {
		return "", errors.New("invalid list of revoked keys and roles")
	}
	return grants(b), nil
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
			ro.revoked = ro.revoked.with(keyGrant(old.ID, old.Key))
		}
		if !now.Operator {
			ro.revoked = ro.revoked.with(operatorGrant(old.ID))
		}
	}
	t.storeParts(revokedPart, []byte(ro.revoked))
}

// FormerOperator returns the entry for which a whole file is refused; nil if it has none. Only
// operators count here: a rescue copies the other clients from files of any age, and must succeed.
func (ro *Roster) FormerOperator(file []fsop.Member) *fsop.Member {
	if ro.Settings == nil {
		return nil
	}
	for i, m := range file {
		revoked := ro.revoked.has(keyGrant(m.ID, m.Key)) || ro.revoked.has(operatorGrant(m.ID))
		if m.Operator && revoked {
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
