package admin

import (
	"slices"

	"bfsd/fsstate/fsop"
)

// MayAlone is member.Table.MayAlone.
func (t *Tables) MayAlone(signer string, command any) bool {
	return t.isHarmless(command) && t.AuditLog.View().HasRoomToday(signer)
}

// isHarmless is the short list of the commands that need no approval. Each case compares a command
// with one that has only its harmless fields. So a field that is added later needs approval, as a
// later command does.
func (t *Tables) isHarmless(command any) bool {
	switch o := command.(type) {
	case *fsop.SnapshotSetCommand:
		return fsop.Alike(o, &fsop.SnapshotSetCommand{Replaces: o.Replaces, Create: o.Create})
	case *fsop.SnapshotCommand:
		return fsop.Alike(o, &fsop.SnapshotCommand{Replaces: o.Replaces, Keep: o.Keep})
	case *fsop.SettingsCommand:
		plain := fsop.SettingsCommand{Replaces: o.Replaces, MaxBytes: o.MaxBytes, MaxInodes: o.MaxInodes, Remove: o.Remove}
		return fsop.Alike(o, &plain) && !t.shrinks(o) && !slices.ContainsFunc(o.Remove, t.isMoreThanGateway)
	case *fsop.AuditLogCommand:
		plain := fsop.AuditLogCommand{Replaces: o.Replaces, Settings: t.AuditLog.Head.Settings}
		plain.Settings.Bytes, plain.Settings.Days = o.Settings.Bytes, o.Settings.Days
		return fsop.Alike(o, &plain) && t.AuditLog.View().KeepsAllWith(o.Settings)
	case *fsop.PolicyCommand:
		plain := fsop.PolicyCommand{Replaces: o.Replaces, Exports: o.Exports}
		return fsop.Alike(o, &plain) && onlyRevokes(t.Files.View().Policy().Exports, o.Exports, t.AuditLog.Members.Settings.Removed)
	case fsop.LedgerNeed:
		return o == fsop.LedgerHarmless
	}
	return false
}

func (t *Tables) shrinks(o *fsop.SettingsCommand) bool {
	below := func(wanted, now uint64) bool { return wanted != 0 && wanted < now }
	return below(o.MaxBytes, t.Files.State.BytesMax) || below(o.MaxInodes, t.Files.State.InodesMax)
}

// isMoreThanGateway is also true of a backup key: its removal would stop a mirror and an auditor.
func (t *Tables) isMoreThanGateway(id fsop.FrontEnd) bool {
	m := t.AuditLog.Members.Settings.Member(id)
	return m != nil && (m.Operator || m.Backup)
}
