package audit

import "bfsd/fsstate/fsop"

// NoticeKind says what a Notice is about. Scripts read the values.
type NoticeKind string

// The kinds of notices.
const (
	Started  NoticeKind = "started"  // all changes from now on will be reported
	Evicted  NoticeKind = "evicted"  // unread records of Source, up to Until, have gone for lack of space
	Expired  NoticeKind = "expired"  // unread records up to Until have expired
	Off      NoticeKind = "off"      // the cluster records no changes
	Gap      NoticeKind = "gap"      // the log was off up to Until, or the cluster was rebuilt from a backup then
	Restored NoticeKind = "restored" // Command restores a snapshot; without one, the state is older than the cursor
	Refused  NoticeKind = "refused"  // the replicas refuse the follower's key, so it ends
)

// Notice is what a Follower says beside the changes.
type Notice struct {
	Kind    NoticeKind
	Until   fsop.Time
	Source  fsop.AuditLogSource
	Command string
}

// losses returns what has happened to the records after a cursor between two heads. before is nil
// at the first poll. began is the present lastBreak.
func losses(at Cursor, began fsop.Time, before, now *fsop.GetAuditLogResult) (notices []Notice) {
	h := &now.AuditLog
	if before == nil {
		before = new(fsop.GetAuditLogResult)
	}
	done := at.time
	if at.part > 0 { // the rest of that operation's records has the same time
		done--
	}
	if h.Settings.On && began != at.began {
		notices = append(notices, Notice{Kind: Gap, Until: began})
	}
	if h.Expired != before.AuditLog.Expired && h.Expired > done {
		notices = append(notices, Notice{Kind: Expired, Until: h.Expired})
	}
	for _, s := range now.Sources {
		if s.Dropped != sourceOf(before, s.ID).Dropped && s.DroppedUntil > done {
			notices = append(notices, Notice{Kind: Evicted, Until: s.DroppedUntil, Source: s})
		}
	}
	return notices
}
