package fsstate

import (
	"fmt"

	"bfsd/fsstate/internal/auditlog"
	"bfsd/fsstate/internal/export"
	"bfsd/fsstate/internal/fsck"
	"bfsd/fsstate/internal/lock"
	"bfsd/fsstate/internal/member"
	"bfsd/fsstate/internal/replay"
)

// findingsMax limits what Check reports about a badly corrupted state.
const findingsMax = 100

// Check verifies every invariant of the state that the tree itself does not guarantee: link counts, parents and reachability,
// orphan pages and entries, sizes, quotas and counters, the reply table, the lock table, snapshots. It returns its findings table by table,
// none for a sound state. It takes 32 bytes of memory for each inode, and reads no contents of files.
func Check(s *Snapshot) []error {
	var findings []error
	report := func(format string, args ...any) {
		if len(findings) < findingsMax {
			findings = append(findings, fmt.Errorf(format, args...))
		}
	}
	v := s.state.reader(s.sealed().Reader())
	v.State.Check(v.Reader, report)
	fsck.Check(v.View, report)
	replay.Check(v.Reader, &v.State.Super, report)
	auditlog.Check(v.auditLog(), report)
	lock.Check(v.locks(), report)
	member.Check(v.Reader, report)
	export.Check(v.Reader, report)
	return findings
}
