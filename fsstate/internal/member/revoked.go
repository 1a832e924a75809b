package member

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"

	"bfsd/internal/fsop"
	"bfsd/internal/tree"
)

// A cluster.toml has no version, so an old copy looks like an edit. From fsop.RulesRevoked on, the
// state therefore remembers what files have taken away, and no file gives it back. Dropped members
// are in Settings.Removed. The former keys and roles of the others are here, because earlier
// releases decode Settings.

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

func backupGrant(id fsop.FrontEnd) grant { return grantOf(id, "backup") }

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

// recordRevoked stores the keys and roles that the members had before the settings in force.
func (t *Table) recordRevoked(before []fsop.Member) {
	ro := t.roster
	for _, old := range before {
		now := ro.Settings.Member(old.ID)
		if now == nil {
			continue
		}
		if !bytes.Equal(ro.KeyOf(&old), ro.KeyOf(now)) {
			ro.revoked = ro.revoked.with(keyGrant(old.ID, old.Key))
		}
		if old.Operator && !now.Operator {
			ro.revoked = ro.revoked.with(operatorGrant(old.ID))
		}
		if old.Backup && !now.Backup {
			ro.revoked = ro.revoked.with(backupGrant(old.ID))
		}
	}
	t.storeParts(revokedPart, []byte(ro.revoked))
}

// withoutRevoked returns a file's entry for a member without the key and the roles that the member
// has lost.
func (ro *Roster) withoutRevoked(entry, now fsop.Member) fsop.Member {
	if sameMember(entry, now) {
		return entry
	}
	if ro.revoked.has(keyGrant(entry.ID, entry.Key)) {
		entry.Key, entry.Number = now.Key, now.Number
	}
	entry.Operator = entry.Operator && !ro.revoked.has(operatorGrant(entry.ID))
	entry.Backup = entry.Backup && !ro.revoked.has(backupGrant(entry.ID))
	return entry
}

// Revoked reports whether a file's entry has a number, key or role that no file can restore. The
// roster must have Settings.
func (ro *Roster) Revoked(entry fsop.Member) bool {
	now := ro.Settings.Member(entry.ID)
	if now == nil {
		return slices.Contains(ro.Settings.Removed, entry.ID)
	}
	return !sameMember(entry, ro.withoutRevoked(entry, *now))
}

// FormerOperator returns the entry for which a whole file is refused; nil if it has none. Only
// operators count here: a rescue copies the other clients from files of any age, and must succeed.
func (ro *Roster) FormerOperator(file []fsop.Member) *fsop.Member {
	if ro.Settings == nil {
		return nil
	}
	for i, m := range file {
		_, taken := fsop.SearchMember(ro.Settings.Taken.Members, m.ID)
		removedByOrder := taken && ro.Settings.Member(m.ID) == nil // the replicas' files still have it
		if m.Operator && !removedByOrder && ro.Revoked(m) {
			return &file[i]
		}
	}
	return fsop.FormerOperator(ro.Settings, file)
}
