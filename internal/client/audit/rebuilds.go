package audit

import (
	"time"

	"bfsd/fsstate/fsop"
)

const rebuildLayout = "backup restore at " + time.RFC3339Nano

// Rebuild is the making of a cluster from a backup. The old cluster's changes in between are
// neither in the files nor in the audit log.
type Rebuild struct {
	Backup fsop.Time // of the last change in the backup
	At     fsop.Time // by the clock of the operator's machine
}

// RebuildText returns the command that the record of a rebuild has.
func RebuildText(at time.Time) string { return at.UTC().Format(rebuildLayout) }

// ReadRebuilds returns the rebuilds whose records have not expired, the first one first.
func ReadRebuilds(with Ask) (all []Rebuild, err error) {
	_, err = readSource(with, fsop.SourceCommands, func(r *fsop.Record) {
		if r.Name != fsop.RebuildAuthor {
			return
		}
		rebuild := Rebuild{Backup: r.Time, At: r.Time}
		if at, err := time.Parse(rebuildLayout, r.ToName); err == nil {
			rebuild.At = max(r.Time, fsop.Time(at.UnixNano()))
		}
		all = append(all, rebuild)
	})
	return all, err
}

// lastBreak returns when the audit log was last turned on, or the cluster rebuilt.
func lastBreak(h *fsop.AuditLogHead, rebuilds []Rebuild) fsop.Time {
	if len(rebuilds) == 0 || rebuilds[len(rebuilds)-1].Backup < h.Began {
		return h.Began
	}
	return rebuilds[len(rebuilds)-1].At
}
