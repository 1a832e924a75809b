package fsservice

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"bfsd/fsstate/fsop"
	"bfsd/internal/cluster/exports"
	"bfsd/replica"
)

// A choice is the time (8 bytes) and, if the batch raises the feature level, the new one (4 bytes), both big-endian.
const (
	choiceTime  = 8
	choiceRaise = 12
)

// parseChoice decodes a choice; ok is false if it is invalid. The only invalid choice is the empty one of a null
// request, which counts as the time 0 without a raise. A raise to level 1 is invalid, and stored logs are
// replayed so.
func parseChoice(choice []byte) (now uint64, raise fsop.FeatureLevel, ok bool) {
	switch len(choice) {
	case choiceTime:
		return binary.BigEndian.Uint64(choice), 0, true
	case choiceRaise:
		now, raise = binary.BigEndian.Uint64(choice), fsop.FeatureLevel(binary.BigEndian.Uint32(choice[choiceTime:]))
		if raise > fsop.LevelFirst {
			return now, raise, true
		}
	}
	return 0, 0, false
}

// levels are the feature levels that node and service agree on.
type levels struct {
	inForce  atomic.Uint32     // a copy of the state's, for other goroutines
	proposed atomic.Uint32     // AllowLevel
	voted    fsop.FeatureLevel // AllowLevel

	// An upgrade must not lock out a mount unasked. So the level stays below fsop.LevelClosed until an
	// operator has said whom the exports of earlier releases keep.
	undecided atomic.Bool
	policy    uint64 // the version of the export policy that undecided is about
}

// next is the level that this replica proposes. The oldest one needs no agreement, for every
// release beside which this one runs supports it. So old data open while a replica is missing.
func (r *levels) next() uint32 { return max(r.proposed.Load(), uint32(fsop.LevelOldest)) }

func (r *levels) propose(choice []byte) []byte {
	proposed := r.next()
	if proposed <= r.inForce.Load() {
		return choice
	}
	return binary.BigEndian.AppendUint32(choice, proposed)
}

func (r *levels) check(raise fsop.FeatureLevel) error {
	if raise > max(r.voted, fsop.LevelOldest) {
		return fmt.Errorf("checking the proposed feature level: it is %d, and the replicas have agreed on %d", raise, r.voted)
	}
	return nil
}

// noteLevel copies the level in force for goroutines that may not read the state.
func (s *Service) noteLevel() {
	policy := s.fs.Policy()
	s.levels.policy = policy.Version
	s.levels.undecided.Store(s.fs.FeatureLevel() < fsop.LevelClosed && exports.Undecided(policy.Exports))
	s.levels.inForce.Store(uint32(s.fs.FeatureLevel()))
}

// notePolicy is noteLevel after an operation, which seldom changes the export policy.
func (s *Service) notePolicy() {
	if s.fs.FeatureLevel() < fsop.LevelClosed && s.fs.PolicyVersion() != s.levels.policy {
		s.noteLevel()
	}
}

// FeatureLevel implements replica.Service.
func (s *Service) FeatureLevel() uint32 { return s.levels.inForce.Load() }

// SupportedLevel implements replica.Service.
func (*Service) SupportedLevel() uint32 { return uint32(fsop.LevelNewest) }

// ReadyLevel implements replica.Service.
func (s *Service) ReadyLevel() uint32 {
	if s.levels.undecided.Load() {
		return uint32(fsop.LevelClosed - 1)
	}
	return s.SupportedLevel()
}

// AllowLevel implements replica.Service.
func (s *Service) AllowLevel(propose, accept uint32) {
	s.levels.proposed.Store(propose)
	s.levels.voted = fsop.FeatureLevel(accept)
}

// LevelAwaitsBatch reports whether a newer level takes effect with the next batch. It is safe on any goroutine.
func (s *Service) LevelAwaitsBatch() bool { return s.levels.next() > s.levels.inForce.Load() }

// ChoiceLevel implements replica.Service.
func (*Service) ChoiceLevel(choice []byte) uint32 {
	_, raise, _ := parseChoice(choice)
	return uint32(raise)
}

// SkipsSlots implements replica.Service.
func (s *Service) SkipsSlots(choice []byte) bool { return s.levelOf(choice) < fsop.LevelAnySlot }

// StaysBelowFloor implements replica.Service.
func (s *Service) StaysBelowFloor(choice []byte) bool { return s.levelOf(choice) < fsop.LevelOldest }

// levelOf returns the level at which the next batch executes. A raise counts from its own batch on,
// so the answer is the same before and after that executes.
func (s *Service) levelOf(choice []byte) fsop.FeatureLevel {
	return fsop.FeatureLevel(max(s.FeatureLevel(), s.ChoiceLevel(choice)))
}

// levelError tells the node that a state's level is the reason why it cannot be used.
func levelError(err error) error {
	if _, unsupported := errors.AsType[*fsop.LevelError](err); unsupported {
		return fmt.Errorf("%w: %w", replica.ErrLevel, err)
	}
	return err
}
