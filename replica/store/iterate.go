package store

import (
	"cmp"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// under returns the keys with a prefix, from one on.
func under(prefix byte, from []byte) pebble.KeyRange {
	return pebble.KeyRange{Start: append([]byte{prefix}, from...), End: []byte{prefix + 1}}
}

// spanOf returns the keys under a prefix from one to another, both included.
func spanOf(prefix byte, from, to []byte) pebble.KeyRange {
	return pebble.KeyRange{Start: append([]byte{prefix}, from...), End: append(append([]byte{prefix}, to...), 0)}
}

// iterate lends use an iterator. It closes that also if use panics, as a tree does that misses a
// node while it takes pages. With an iterator left open, closing the database would panic.
func iterate(source pebble.Reader, span pebble.KeyRange, use func(*pebble.Iterator) error) (err error) {
	iter, err := source.NewIter(&pebble.IterOptions{LowerBound: span.Start, UpperBound: span.End})
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, iter.Close()) }()
	return use(iter)
}

// readThrough calls yield for the pairs in a span, until it returns false.
func readThrough(source pebble.Reader, span pebble.KeyRange, yield func(key, value []byte) bool) error {
	return iterate(source, span, func(iter *pebble.Iterator) error {
		for ok := iter.First(); ok && yield(iter.Key(), iter.Value()); ok = iter.Next() {
		}
		return nil
	})
}

// readAll runs read until yield fails, and tells that error from one of the disk.
func (s *Store) readAll(what string, yield func(key, value []byte) error, read func(give func(key, value []byte) bool) error) (refused error) {
	err := read(func(key, value []byte) bool {
		if refused == nil {
			refused = yield(key, value)
		}
		return refused == nil
	})
	if err != nil && refused == nil {
		return s.unreadable(fmt.Errorf("reading %s: %w", what, err))
	}
	return refused
}

// scan calls yield for the pairs under a prefix.
func (s *Store) scan(prefix byte, what string, yield func(key, value []byte) error) error {
	return s.readAll(what, yield, func(give func(key, value []byte) bool) error {
		return readThrough(s.db, under(prefix, nil), give)
	})
}
