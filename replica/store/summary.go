package store

import (
	"bytes"
	"encoding/binary"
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
	return s.readAll("the checkpoint's pages", yield, func(give func(key, value []byte) bool) error {
		return iterate(s.db, under(prefixSummary, []byte{0}), func(summaries *pebble.Iterator) error {
			return s.unsummarized(summaries, give)
		})
	})
}

// unsummarized gives the pages in the database that have no summary, and then those in blocks.
func (s *Store) unsummarized(summaries *pebble.Iterator, give func(key, value []byte) bool) error {
	known := func(key []byte) bool { // for ascending keys
		for summaries.Valid() && bytes.Compare(summaries.Key()[1:], key) < 0 {
			summaries.Next()
		}
		return summaries.Valid() && bytes.Equal(summaries.Key()[1:], key)
	}
	summaries.First()
	err := iterate(s.db, under(prefixState, nil), func(pages *pebble.Iterator) error {
		for ok := pages.First(); ok; {
			next := bytes.Clone(pages.Key())
			for known(next[1:]) {
				increment(next)
			}
			if bytes.Equal(next, pages.Key()) {
				ok = give(next[1:], pages.Value()) && pages.Next()
			} else {
				ok = pages.SeekGE(next)
			}
		}
		return summaries.Error()
	})
	if err != nil {
		return err
	}
	summaries.First()
	return s.scanBlocks(nil, func(key []byte) bool { return !known(key) && summaries.Error() == nil }, give)
}

// increment makes a key the next one of its length.
func increment(key []byte) {
	for i := len(key) - 1; i >= 0; i-- {
		if key[i]++; key[i] != 0 {
			return
		}
	}
}
