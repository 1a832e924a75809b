package fsservice

import (
	"bfsd/fsstate"
	"bfsd/internal/core/lease"
	"bfsd/replica/promise"
)

// Effects implements replica.FollowedService.
func (s *Service) Effects(describe bool) (promise.Extent, []byte) {
	names, rules, what := s.fs.Effects(describe)
	switch {
	case rules:
		return promise.Rules, what
	case names:
		return promise.Objects, what
	}
	return promise.Nothing, what
}

// Changed tells the replica which watches the last operation concerns.
func (s *Service) Changed() (objects []lease.Object, made int) {
	s.changed, made = s.fs.Changed(s.changed[:0])
	return s.changed, made
}

// Watched tells the replica which watches a read sets.
func (*Service) Watched(op, result []byte) []lease.Object { return fsstate.Watched(op, result) }
