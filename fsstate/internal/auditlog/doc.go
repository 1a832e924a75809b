// Package auditlog keeps the records of who has changed what. It owns these pairs:
//
//	Hi                       Lo      value
//	AuditLogTag               0       the head
//	AuditLogTag               1       the notice: which day expires next, and when
//	AuditLogTag + 1           source  the source's name, chunks and losses
//	AuditLogTag + 2 + source  index   a chunk: records of one day, the newest first
//
// They never leave memory and count for no quota, so a record makes no change wait or fail. A
// record never changes, so replicas agree on an answer while users work. Package audit finds
// the paths. Start reading at table.go, then at changes.go and bounds.go.
package auditlog
