package fsservice

import (
	"bfsd/internal/fsop"
	"bfsd/replica"
)

var _ replica.WorkService = (*Service)(nil)

// Work implements replica.WorkService.
func (s *Service) Work(op []byte) int { return fsop.EncodedWork(op, fsop.Rules(s.Rules())) }
