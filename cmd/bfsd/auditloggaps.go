package main

import (
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/internal/client/audit"
)

const offAdvice = "the audit log is off, so the cluster records no changes; bfsd audit policy --on begins that"

// tellGaps says why an answer may be incomplete.
func tellGaps(p *process, now *fsop.GetAuditLogResult, rebuilds []audit.Rebuild, since fsop.Time) {
	h := &now.AuditLog
	if h.Expired > 0 && h.Expired >= since {
		p.tell("records up to " + localTime(h.Expired) + " have expired")
	}
	switch {
	case !h.Settings.On:
		p.tell(offAdvice)
	case h.Began > since && h.Began != h.At:
		p.tell("changes before " + localTime(h.Began) + " may be missing: the audit log was off, or a backup was restored without its records")
	case h.Began > since:
		p.tell("changes before " + localTime(h.Began) + " may be missing: the audit log was off")
	}
	for _, s := range now.Sources {
		if s.Dropped > 0 && s.DroppedUntil >= since {
			p.tell(fmt.Sprintf("the audit log was full, and has evicted %s of %s, up to %s", terminal.Count(s.Dropped, "record"), terminal.Printable(sourceName(s)), localTime(s.DroppedUntil)))
		}
	}
	for _, r := range rebuilds {
		if r.At >= since {
			p.tell(fmt.Sprintf("the cluster was rebuilt at %s from a backup of %s: changes in between are missing, also from the files", localTime(r.At), localTime(r.Backup)))
		}
	}
}
