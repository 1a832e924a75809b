package fsservice

import (
	"bfsd/fsstate"
	"bfsd/replica/lease"
)

// Effects implements replica.Service.
func (s *Service) Effects(describe bool) (lease.Extent, []byte) {
	names, rules, what := s.fs.Effects(describe)
	switch {
	case rules:
		return lease.Rules, what
	case names:
		return lease.Objects, what
	}
	return lease.Nothing, what
}

// Changed tells the replica which watches the last operation concerns.
func (s *Service) Changed() (objects []lease.Object, made int) {
	s.changed, made = s.fs.Changed(s.changed[:0])
	return s.changed, made
}

// Watched tells the replica which watches a read sets.
func (*Service) Watched(op, result []byte) []lease.Object { return fsstate.Watched(op, result) }
