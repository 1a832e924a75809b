package auditlog

import (
	"cmp"
	"fmt"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/member"
)

// commandMax bounds the text of a command, so that its record fits into a chunk.
const commandMax = 1024

// Set executes a command whose signature is an operator's. The command is recorded even if it ends
// the recording.
func (t *Table) Set(o *fsop.AuditLogCommand, by string) fsop.Status {
	h := t.Head
	switch {
	case o.Replaces != h.Version:
		return fsop.ENOTSYNC
	case !o.Settings.Valid():
		return fsop.EINVAL
	case !h.Settings.On:
		h.Began = t.State.WallTime()
	}
	h.Version++
	h.By, h.At = by, t.State.WallTime()
	shorter := o.Settings.Days < h.Settings.Days
	h.Settings = o.Settings
	if shorter { // an operator's wish needs no notice
		t.putNotice(notice{t.View().lastOldDay(h.At), h.At - fsop.Hour})
	}
	h.Settings.On = true
	text := fmt.Sprintf("log-policy --on --size %d --days %d", t.View().size(), o.Settings.Days)
	if !o.Settings.On {
		text = strings.Replace(text, "--on", "--off", 1)
	}
	t.Command(member.Command{By: by, Command: text}, nil)
	t.Use(o.Settings)
	return fsop.OK
}

// Command records a command that has succeeded. before is the settings that it has found. The
// texts are replicated state: other words need another feature level.
func (t *Table) Command(c member.Command, before *fsop.Settings) {
	var parts []string
	say := func(applies bool, format string, args ...any) {
		if applies {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	former := func(id fsop.FrontEnd) *fsop.Member {
		return cmp.Or(cmp.Or(before, new(fsop.Settings)).Member(id), new(fsop.Member))
	}
	switch o := c.Command.(type) {
	case string:
		say(true, "%s", o)
	case *fsop.PolicyCommand:
		parts = []string{policyText(o.Replaces + 1)}
	case PolicyChange:
		parts = o.texts()
	case *fsop.KeyCommand:
		say(true, "key replace %s", former(o.Member).Name)
	case *fsop.SettingsCommand:
		say(o.MaxBytes != 0, "resize --max-bytes %d", o.MaxBytes)
		say(o.MaxInodes != 0, "resize --max-files %d", o.MaxInodes)
		for _, id := range o.Remove {
			say(true, "%s", t.describeRemoval(former(id)))
		}
		for i := range o.Add {
			say(true, "%s", t.describeAddition(&o.Add[i]))
		}
	case *fsop.QuotaCommand:
		say(o.Off, "quota off")
		for _, q := range o.Users {
			say(q.UID == fsop.EveryUser, "%s", t.describeQuota("--default", q.MaxBytes, q.MaxFiles, "none"))
			say(q.UID != fsop.EveryUser, "%s", t.describeQuota(fmt.Sprint("--user ", q.UID), q.MaxBytes, q.MaxFiles, "default"))
		}
		for _, q := range o.Exports {
			say(true, "%s", t.describeQuota("--export "+q.Path, q.MaxBytes, q.MaxFiles, "none"))
		}
	case []DirQuotaChange:
		for _, q := range o {
			say(q.own, "%s", t.describeQuota("--dir "+q.Path, q.MaxBytes, q.MaxFiles, "default"))
			say(q.each, "%s", t.describeQuota("--each "+q.Path, q.EachBytes, q.EachFiles, "none"))
		}
	case *fsop.HeldCommand:
		say(o.Counts, "quota snapshots --on")
		say(!o.Counts, "quota snapshots --off")
	case *fsop.RequireCommand:
		say(true, "operator require %d", o.Operators)
	case *fsop.RenewalCommand:
		say(true, "handles renew")
	case *fsop.SnapshotSetCommand:
		say(o.Create != "", "snapshot create %s", o.Create)
		if s := o.Schedule; s != nil {
			say(s.Every == 0, "snapshot schedule --off")
			say(s.Every != 0, "snapshot schedule --every %ds --hourly %d --daily %d --weekly %d", s.Every, s.Hourly, s.Daily, s.Weekly)
		}
		say(len(o.Delete) > 0, "snapshot delete %s", strings.Join(o.Delete, " "))
	case *fsop.SnapshotCommand:
		say(o.Keep != "", "snapshot keep %s", o.Keep)
		say(o.Directory != "", "snapshot directory %s", o.Directory)
		say(o.Cancel, "snapshot restore --cancel")
		if r := o.Restore; r != nil {
			say(r.To == "", "snapshot restore %s %s", r.Snapshot, r.Path)
			say(r.To != "", "snapshot restore %s %s --to %s", r.Snapshot, r.Path, r.To)
		}
	}
	for _, text := range parts {
		t.Add(fsop.SourceCommands, fsop.Record{Change: fsop.Commanded, Name: c.By, ToName: text[:min(len(text), commandMax)]})
	}
}

func (t *Table) describeAddition(m *fsop.Member) string {
	namesRoles := t.State.FeatureLevel >= fsop.LevelMemberRecords
	switch {
	case namesRoles && m.Operator && !m.Backup:
		return "operator add " + m.Name
	case namesRoles && m.Backup && !m.Operator:
		return "backup add-key " + m.Name
	}
	return "gateway add " + m.Name + strings.Repeat(" --operator", int(fsop.Flag(m.Operator))) + strings.Repeat(" --backup", int(fsop.Flag(m.Backup)))
}

func (t *Table) describeRemoval(m *fsop.Member) string {
	namesRoles := t.State.FeatureLevel >= fsop.LevelMemberRecords
	switch {
	case namesRoles && m.Operator:
		return "operator remove " + m.Name
	case namesRoles && m.Backup:
		return "backup remove-key " + m.Name
	}
	return "gateway remove " + m.Name
}
