package fsservice

import (
	"bfsd/internal/core/fsop"
	"bfsd/replica"
)

var _ replica.WorkService = (*Service)(nil)

// Work implements replica.WorkService.
func (s *Service) Work(op []byte) int { return fsop.EncodedWork(op, fsop.Rules(s.Rules())) }

// Routine tells the replicas that renewals need no checkpoint of their own: they change no file that
// a backup restores.
func (*Service) Routine(op []byte) bool { return fsop.Renews(op) }
