package main

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/parse"
	"bfsd/internal/base/terminal"
	"bfsd/internal/client/audit"
)

type logPolicyCmd struct {
	On       bool         `xor:"on" help:"Record changes. Names of files and users' working hours are personal data."`
	Off      bool         `xor:"on" help:"Record no more changes. The records stay until they expire."`
	MaxBytes *parse.Bytes `placeholder:"SIZE" help:"The size of the audit log, in each replica's memory; 0: 64MiB, or 1/64 of a small file system."`
	Days     *uint32      `placeholder:"N" help:"Records expire after so many days."`
	JSON     bool         `name:"json" help:"Print the result as one JSON object."`
	yesFlag
	signingFlags
}

func (logPolicyCmd) Help() string {
	return `Flags that are not given keep their values; without any, the command prints the settings. A smaller size or fewer days drop records for good, and --off leaves a gap, so a terminal is asked first.`
}

func (c logPolicyCmd) change(s *fsop.AuditLogSettings) {
	s.On = (s.On || c.On) && !c.Off
	s.Days = *cmp.Or(c.Days, &s.Days)
	s.Bytes = *cmp.Or((*uint64)(c.MaxBytes), &s.Bytes)
}

func (c logPolicyCmd) checkFlags() error {
	s := fsop.AuditLogSettings{Days: fsop.AuditLogDaysDefault}
	c.change(&s)
	if !s.Valid() {
		return fmt.Errorf("the audit log keeps 1 to %s, in %s to %s", terminal.Count(fsop.AuditLogDaysMax, "day"), terminal.Size(fsop.AuditLogBytesMin), terminal.Size(fsop.AuditLogBytesMax))
	}
	return nil
}

func (c logPolicyCmd) operate(p *process, o *operator.Operator) error {
	if c.On || c.Off || c.MaxBytes != nil || c.Days != nil {
		if err := c.confirmLosses(p, o); err != nil {
			return err
		}
		if err := o.SetAuditLog(c.change); err != nil {
			return err
		}
	}
	now, err := audit.Describe(o.Ask)
	if err != nil {
		return err
	}
	if c.JSON {
		return p.printJSON(describeLogPolicy(now))
	}
	printLogPolicy(p, now)
	return nil
}

func (c logPolicyCmd) confirmLosses(p *process, o *operator.Operator) error {
	if c.Yes || !p.attended() {
		return nil
	}
	now, err := audit.Describe(o.Ask)
	if err != nil {
		return err
	}
	losses := c.losses(now)
	if len(losses) == 0 {
		return nil
	}
	return p.confirm(strings.Join(losses, "\n"))
}

// losses says what the flags would do that cannot be undone.
func (c logPolicyCmd) losses(now *fsop.GetAuditLogResult) (losses []string) {
	if c.Off && now.AuditLog.Settings.On {
		losses = append(losses, "This stops the recording: the audit log will never have the changes that are made while it is off.")
	}
	if now.Used == 0 {
		return losses
	}
	if c.Days != nil && *c.Days < logDays(now) {
		losses = append(losses, fmt.Sprintf("This drops all records older than %s, for good.", terminal.Count(*c.Days, "day")))
	}
	switch {
	case c.MaxBytes == nil:
	case *c.MaxBytes == 0 && now.AuditLog.Settings.Bytes > fsop.AuditLogBytesMin: // the default depends on the file system
		losses = append(losses, fmt.Sprintf("The audit log holds %s. This drops the records beyond the default size, for good.", terminal.Size(now.Used)))
	case *c.MaxBytes != 0 && uint64(*c.MaxBytes) < now.Size:
		losses = append(losses, fmt.Sprintf("The audit log holds %s. This drops the records beyond %s, for good.", terminal.Size(now.Used), terminal.Size(uint64(*c.MaxBytes))))
	}
	return losses
}

func logDays(now *fsop.GetAuditLogResult) uint32 {
	return cmp.Or(now.AuditLog.Settings.Days, fsop.AuditLogDaysDefault)
}

type logPolicyJSON struct {
	On        bool      `json:"on"`
	Days      uint32    `json:"days"`
	MaxBytes  uint64    `json:"max_bytes"`
	UsedBytes uint64    `json:"used_bytes"`
	SetBy     string    `json:"set_by,omitempty"`
	SetAt     time.Time `json:"set_at,omitzero"`
	// CompleteSince is absent if the log is off, or has lost no record.
	CompleteSince time.Time `json:"complete_since,omitzero"`
}

func describeLogPolicy(now *fsop.GetAuditLogResult) logPolicyJSON {
	h := &now.AuditLog
	d := logPolicyJSON{On: h.Settings.On, Days: logDays(now), MaxBytes: now.Size, UsedBytes: now.Used}
	if h.Version > 0 {
		d.SetBy, d.SetAt = h.By, time.Unix(0, int64(h.At))
	}
	if since := now.WholeSince(); d.On && since > 0 {
		d.CompleteSince = time.Unix(0, int64(since))
	}
	return d
}

func printLogPolicy(p *process, now *fsop.GetAuditLogResult) {
	h, state := &now.AuditLog, "off"
	if h.Settings.On {
		state = "on"
	}
	fmt.Fprintf(p.stdout, "the audit log is %s; it keeps records for %s, and holds %s of %s\n", state, terminal.Count(logDays(now), "day"), terminal.Size(now.Used), terminal.Size(now.Size))
	if h.Version > 0 {
		fmt.Fprintf(p.stdout, "%s set that at %s\n", terminal.Printable(h.By), localTime(h.At))
	}
	switch since := now.WholeSince(); {
	case !h.Settings.On:
	case since == 0:
		fmt.Fprintln(p.stdout, "it has lost no record yet")
	default:
		fmt.Fprintf(p.stdout, "it reaches back to %s without a gap\n", localTime(since))
	}
}
