package store

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// ErrLevel is returned by Open for a store that needs a newer feature level than the caller supports.
var ErrLevel = errors.New("its group uses newer rules")

// Require durably records the feature level that builds must support to open this store. Builds
// without levels see an unknown format and refuse it as well. With the caller's own level, no earlier build can open the store any more,
// and it begins to use blocks.
func (s *Store) Require(level uint32) error {
	s.requiring <- struct{}{}
	defer func() { <-s.requiring }()
	if level <= s.required.Load() {
		return nil
	}
	value := binary.BigEndian.AppendUint32([]byte{format}, level)
	begins := !s.blocks.on.Load() && s.level > 0 && level >= s.level
	if begins || s.blocks.on.Load() {
		value[0] = formatBlocks
	}
	if err := s.change(func(b *pebble.Batch) error { return b.Set([]byte{prefixFormat}, value, nil) }); err != nil {
		return fmt.Errorf("recording the rules that the store needs: %w", err)
	}
	s.required.Store(level)
	if !begins {
		return nil
	}
	if err := s.harden(); err != nil {
		return fmt.Errorf("recording the rules that the store needs: %w", err)
	}
	return s.openBlocks(false)
}

// Required returns the recorded level; 0: none.
func (s *Store) Required() uint32 { return s.required.Load() }

// readFormat decodes the value of prefixFormat; false if the format is not this build's.
func readFormat(b []byte) (required uint32, ok bool) {
	switch {
	case len(b) == 0 || b[0] != format && b[0] != formatBlocks:
		return 0, false
	case len(b) == 1:
		return 0, true
	case len(b) == 5:
		return binary.BigEndian.Uint32(b[1:]), true
	}
	return 0, false
}
