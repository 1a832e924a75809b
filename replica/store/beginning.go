package store

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// Until there is a checkpoint, the store keeps the state that the log starts from: its root under the key
// prefixBeginning, its pairs under keys with that prefix.

// KeepBeginning stores the state that the log starts from, which is small.
func (s *Store) KeepBeginning(root [32]byte, pairs func(emit func(key, value []byte) error) error) error {
	err := s.change(func(b *pebble.Batch) error {
		set := func(key, value []byte) error { return b.Set(append([]byte{prefixBeginning}, key...), value, nil) }
		return errors.Join(set(nil, root[:]), pairs(set))
	})
	if err != nil {
		return fmt.Errorf("storing the state that the log begins with: %w", err)
	}
	return nil
}

// Beginning returns the root stored by KeepBeginning, or nil.
func (s *Store) Beginning() (root []byte, err error) {
	return s.get(prefixBeginning)
}

// BeginningPages calls yield for each pair stored by KeepBeginning.
func (s *Store) BeginningPages(yield func(key, value []byte) error) error {
	return s.scan(prefixBeginning, "the state that the log begins with", func(key, value []byte) error {
		if len(key) == 1 {
			return nil
		}
		return yield(key[1:], value)
	})
}
