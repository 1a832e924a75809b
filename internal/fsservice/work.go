package fsservice

import (
	"bfsd/internal/fsop"
	"bfsd/replica"
)

var _ replica.WorkService = (*Service)(nil)

// Work implements replica.WorkService. Earlier rules refuse a copy, and a primary of an earlier
// release fills its batches without knowing of work.
func (s *Service) Work(op []byte) int {
	if fsop.Rules(s.Rules()) < fsop.RulesXattrs {
		return 0
	}
	return fsop.EncodedWork(op)
}
