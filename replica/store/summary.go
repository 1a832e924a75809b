package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// Summaries are what release 0.3 has in place of the index (index.go). Replicas no longer use them; they remain for other programs.
//
// A start need not read the pages that the service can do without. For these the store keeps summaries, with which the service finds and
// verifies a page when it needs it. Releases up to 0.2 know no summaries, and a replica may go back to them for a time. So the summaries
// say to which checkpoint they belong. If the stored one is another, a start reads all pages, and the next checkpoint writes all summaries.

// Summaries emits the summaries that changed since the stored checkpoint, in key order, with nil for a deleted one; or all, if all is set.
//
// Deprecated: the index has replaced summaries.
type Summaries func(all bool, emit func(key, summary []byte) error) error

// summarized reports whether there are the summaries of a checkpoint.
func (s *Store) summarized(meta Meta) (bool, error) {
	of, err := s.get(prefixSummary)
	return err == nil && bytes.Equal(of, summariesOf(meta)), err
}

func summariesOf(meta Meta) []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(meta.Seq)), meta.Root[:]...)
}

// EachSummary calls yield for each summary of a page of the checkpoint, in key order; there may be none. The slices are valid only during
// the call.
//
// Deprecated: the index has replaced summaries.
func (s *Store) EachSummary(yield func(key, summary []byte) error) error {
	if s.blocks.cut {
		return s.unreadable(fmt.Errorf("the file %s is gone, or has lost its end", blocksName))
	}
	meta, ok, err := s.Meta()
	if err == nil && ok {
		ok, err = s.summarized(meta)
	}
	if err != nil || !ok {
		return err
	}
	return s.scan(prefixSummary, "the summaries of pages", func(key, summary []byte) error {
		if len(key) == 1 {
			return nil
		}
		return yield(key[1:], summary)
	})
}

// seekFrom is how many pages in a row it takes to pass them by a search instead of one by one.
const seekFrom = 16

// Unsummarized is Pages without those that EachSummary tells of, in any order.
//
// Deprecated: the index has replaced summaries.
func (s *Store) Unsummarized(yield func(key, value []byte) error) error {
	meta, _, err := s.Meta()
	if err != nil {
		return err
	}
	if ok, err := s.summarized(meta); err != nil {
		return err
	} else if !ok {
		return s.Pages(yield)
	}
	pages, err1 := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{prefixState}, UpperBound: []byte{prefixState + 1}})
	summaries, err2 := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{prefixSummary, 0}, UpperBound: []byte{prefixSummary + 1}})
	if err := errors.Join(err1, err2); err != nil {
		return s.unreadable(fmt.Errorf("reading the checkpoint's pages: %w", err))
	}
	defer pages.Close()
	defer summaries.Close()
	known := summaries.First()
	for ok := pages.First(); ok; {
		for known && bytes.Compare(summaries.Key()[1:], pages.Key()[1:]) < 0 {
			known = summaries.Next() // the page is missing, which its reader will find out
		}
		if !known || !bytes.Equal(summaries.Key()[1:], pages.Key()[1:]) {
			if err := yield(pages.Key()[1:], pages.Value()); err != nil {
				return err
			}
			ok = pages.Next()
			continue
		}
		next, run := bytes.Clone(pages.Key()), 0
		for known && bytes.Equal(summaries.Key()[1:], next[1:]) {
			increment(next)
			known, run = summaries.Next(), run+1
		}
		if run >= seekFrom {
			ok = pages.SeekGE(next)
			continue
		}
		for ok && bytes.Compare(pages.Key(), next) < 0 {
			ok = pages.Next()
		}
	}
	if err := errors.Join(pages.Error(), summaries.Error()); err != nil {
		return s.unreadable(fmt.Errorf("reading the checkpoint's pages: %w", err))
	}
	return s.unsummarizedBlocks(summaries, yield)
}

// unsummarizedBlocks is Unsummarized for the pages in blocks.
func (s *Store) unsummarizedBlocks(summaries *pebble.Iterator, yield func(key, value []byte) error) (refused error) {
	summaries.First()
	err := s.scanBlocks(nil, func(key []byte) bool {
		for summaries.Valid() && bytes.Compare(summaries.Key()[1:], key) < 0 {
			summaries.Next()
		}
		return summaries.Error() == nil && (!summaries.Valid() || !bytes.Equal(summaries.Key()[1:], key))
	}, func(key, page []byte) bool {
		refused = yield(key, page)
		return refused == nil
	})
	if err = errors.Join(err, summaries.Error()); err != nil {
		return s.unreadable(fmt.Errorf("reading the checkpoint's pages: %w", err))
	}
	return refused
}

// increment makes a key the next one of its length.
func increment(key []byte) {
	for i := len(key) - 1; i >= 0; i-- {
		if key[i]++; key[i] != 0 {
			return
		}
	}
}
