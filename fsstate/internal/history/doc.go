// Package history keeps the records of who has changed what. It owns these pairs:
//
//	Hi                       Lo      value
//	HistoryTag               0       the head
//	HistoryTag               1       the notice: which day expires next, and when
//	HistoryTag + 1           source  the source's name, chunks and losses
//	HistoryTag + 2 + source  index   a chunk: records of one day, the newest first
//
// They never leave memory and count for no quota, so a record makes no change wait or fail. A
// record never changes, so replicas agree on an answer while users work. Package audit finds
// the paths. Start reading at table.go, then at changes.go and bounds.go.
package history
