package store

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// Finding the blocks of a large file takes as long as the file is. So a checkpoint removes their places as a range, and the blocks stay in use until Tidy has
// read the places as they were. A key says that the bitmap may have blocks without a place. If a crash or a damaged table has made the store
// forget which, Tidy compares the whole bitmap with all places.

// tidyStep is how many places a checkpoint or a Tidy reads to free their blocks: those of 256 MiB, in some 10 ms.
const tidyStep = 1 << 16

// untidy is the blocks without a place. It belongs to the goroutine that writes checkpoints.
type untidy struct {
	searches []*search
	unknown  bool // there may be others
	stuck    bool // the last search for those has failed
}

// search reads places as they were at some time.
type search struct {
	places *pebble.Iterator
	spans  []pebble.KeyRange // still to be read
	begun  bool              // the iterator is within the first
	found  bitmap            // blocks without a place
	among  bitmap            // if set, the places are all there were, and this is the bitmap of that time
}

// mark returns the value of the key prefixLeak.
func (u *untidy) mark(more bool) []byte {
	if more || u.unknown || u.stuck || len(u.searches) > 0 {
		return []byte{1}
	}
	return []byte{0}
}

// forget ends all searches.
func (u *untidy) forget() {
	for _, job := range u.searches {
		_ = job.places.Close() // Tidy has dealt with its error
	}
	*u = untidy{}
}

// noteLeak comes before places are removed unread.
func (s *Store) noteLeak() error {
	if !s.blocks.on.Load() {
		return nil
	}
	s.untidy.unknown = true
	return s.change(func(b *pebble.Batch) error { return b.Set([]byte{prefixLeak}, s.untidy.mark(true), nil) })
}

// drop removes the places of a range of pages, and frees their blocks or leaves that to Tidy.
func (p *placer) drop(from, to []byte) error {
	if p.old == nil {
		return nil
	}
	span := spanOf(prefixPlace, from, to)
	if p.old.Error() != nil || p.old.Valid() && bytes.Compare(p.old.Key(), span.Start) < 0 {
		p.old.SeekGE(span.Start)
	}
	for ; p.old.Valid() && bytes.Compare(p.old.Key(), span.End) < 0; p.old.Next() {
		if p.dropped++; p.dropped > tidyStep {
			p.later, p.freed = append(p.later, pebble.KeyRange{Start: bytes.Clone(p.old.Key()), End: span.End}), true
			break
		}
		p.release()
	}
	p.leaks = p.leaks || p.old.Error() != nil
	return p.out.drop(from, to)
}

// Tidy does a bounded part of freeing the blocks of removed pages and giving them back to the host, and reports whether there is more to do. It is for the goroutine that writes
// checkpoints.
func (s *Store) Tidy() (more bool, err error) {
	u := &s.untidy
	if len(u.searches) == 0 {
		if !u.unknown {
			return s.blocks.trim(), nil
		}
		all := under(prefixPlace, nil)
		iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: all.Start, UpperBound: all.End})
		if err != nil {
			return false, fmt.Errorf("looking for free blocks: %w", err)
		}
		stored := append(bitmap{}, s.blocks.checkpoint()...)
		u.searches, u.unknown, u.stuck = []*search{{places: iter, spans: []pebble.KeyRange{all}, found: stored.edit(), among: stored}}, false, false
	}
	job := u.searches[0]
	if job.step(); len(job.spans) > 0 && job.places.Error() == nil {
		return true, nil
	}
	u.searches = u.searches[1:]
	if job.places.Close() != nil { // the damaged table is written again, and then there is another search
		u.stuck = true
	} else if err := s.free(job.found); err != nil {
		return false, fmt.Errorf("freeing the blocks of removed pages: %w", err)
	}
	return true, nil
}

// TidyPause is how long the caller should wait before the next Tidy. Finding free blocks needs no
// pause, because writes may be waiting for them; giving them back to the host does.
func (s *Store) TidyPause() time.Duration {
	if len(s.untidy.searches) > 0 || s.untidy.unknown {
		return 0
	}
	return max(0, time.Until(s.blocks.rested))
}

func (j *search) step() {
	for read := 0; read < tidyStep && len(j.spans) > 0; read++ {
		if j.begun {
			j.places.Next()
		} else {
			j.places.SeekGE(j.spans[0].Start)
		}
		if j.places.Error() != nil {
			return
		}
		if j.begun = j.places.Valid() && bytes.Compare(j.places.Key(), j.spans[0].End) < 0; !j.begun {
			j.spans = j.spans[1:]
		} else if at, ok := parsePlace(j.places.Value()); ok {
			j.found.set(at.block, j.among == nil, j.among)
		}
	}
}

// free takes blocks out of the stored checkpoint.
func (s *Store) free(blocks bitmap) error {
	p := s.newPlacer()
	for i, gone := range blocks {
		if was := p.before.chunk(i); gone != nil && was != nil && *gone != (chunk{}) {
			is := *was
			for word := range is {
				is[word] &^= gone[word]
			}
			p.after[i] = &is
		}
	}
	err := p.commit()
	p.close(err == nil)
	return errors.Join(err, p.out.abandon())
}
