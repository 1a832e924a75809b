package store

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// Origin returns what KeepOrigin has stored last, or nil. Releases up to 0.11 ignore and keep it.
func (s *Store) Origin() ([]byte, error) { return s.get(prefixOrigin) }

// KeepOrigin records which history the store belongs to. It syncs whatever the durability.
func (s *Store) KeepOrigin(record []byte) error {
	err := s.change(func(b *pebble.Batch) error { return b.Set([]byte{prefixOrigin}, record, nil) })
	if err == nil {
		err = s.harden()
	}
	if err != nil {
		return fmt.Errorf("recording the cluster's beginning: %w", err)
	}
	return nil
}
