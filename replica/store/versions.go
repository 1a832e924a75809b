package store

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"bfsd/replica/wire"
)

// versions are the checkpoints before the stored one that somebody still reads. Pebble keeps their pages until they are dropped.
type versions struct {
	on   bool
	mu   sync.Mutex // not held while a disk is read: see write
	kept []*version // the newest last
}

type version struct {
	of       wire.Seq
	pages    *pebble.Snapshot
	space    *space
	shadowed uint64 // of the store, when it was kept
	readers  int
	dropped  bool
}

func (v *version) close() error {
	v.space.release(v)
	return v.pages.Close()
}

// KeepVersions makes the store keep the pages of earlier checkpoints until DropVersions. It comes before the first Checkpoint.
func (s *Store) KeepVersions() { s.versions.on = true }

// keep keeps the stored checkpoint, because a newer one is about to replace it.
func (v *versions) keep(s *Store) error {
	if !v.on {
		return nil
	}
	meta, ok, err := s.Meta()
	if err != nil || !ok {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if last := len(v.kept) - 1; last < 0 || v.kept[last].of != meta.Seq { // a transfer that failed has kept it already
		v.kept = append(v.kept, &version{of: meta.Seq, shadowed: s.shadowed, pages: s.db.NewSnapshot(), space: &s.blocks.space})
		s.blocks.keep(v.kept[last+1])
	}
	return nil
}

// DropVersions drops the earlier checkpoints for which needed returns false. It is for the goroutine that writes checkpoints.
func (s *Store) DropVersions(needed func(wire.Seq) bool) error {
	err := s.dropVersions(needed)
	if !time.Now().Before(s.blocks.rested) {
		s.blocks.trim()
	}
	return err
}

func (s *Store) dropVersions(needed func(wire.Seq) bool) error {
	v := &s.versions
	v.mu.Lock()
	var idle []*version
	v.kept = slices.DeleteFunc(v.kept, func(old *version) bool {
		if needed(old.of) {
			return false
		}
		if old.dropped = true; old.readers == 0 {
			idle = append(idle, old)
		}
		return true
	})
	v.mu.Unlock()
	var errs []error
	for _, old := range idle {
		errs = append(errs, old.close())
	}
	return errors.Join(errs...)
}

// before returns the newest kept version before a checkpoint; nil if there is none.
func (v *versions) before(of wire.Seq) *version {
	for _, old := range slices.Backward(v.kept) {
		if old.of < of {
			return old
		}
	}
	return nil
}

// use returns the kept version of a checkpoint, or if that was dropped the one before; nil if there is none. The caller must call unuse.
func (v *versions) use(of wire.Seq) *version {
	v.mu.Lock()
	defer v.mu.Unlock()
	old := v.before(of + 1)
	if old != nil {
		old.readers++
	}
	return old
}

// older returns the checkpoint of the newest kept version before another; 0 if there is none.
func (v *versions) older(than wire.Seq) wire.Seq {
	v.mu.Lock()
	defer v.mu.Unlock()
	if old := v.before(than); old != nil {
		return old.of
	}
	return 0
}

func (v *versions) unuse(old *version) error {
	v.mu.Lock()
	old.readers--
	last := old.dropped && old.readers == 0
	v.mu.Unlock()
	if !last {
		return nil
	}
	return old.close()
}

// PagesOf calls yield for the pages of a checkpoint from one key to another, both included, in key order, until it returns false.
// Version 0 is the stored checkpoint; older is the kept one before, 0 if there is none. If the first page is missing, there may be no
// pages at all, and those that lie elsewhere than the first one are left out. It is safe on any goroutine.
func (s *Store) PagesOf(version uint64, from, to []byte, yield func(key, value []byte) bool) (older uint64, err error) {
	return s.read(version, func(source pebble.Reader) error {
		if found, err := s.blockPagesOf(source, from, to, yield); err != nil || found {
			return err
		}
		span := spanOf(prefixState, from, to)
		return iterate(source, span, func(iter *pebble.Iterator) error {
			// Without the limit, a search for a page of a large file that was deleted since would visit all its deleted pages.
			for ok := iter.SeekGEWithLimit(span.Start, append(span.Start, 0)) == pebble.IterValid; ok && yield(iter.Key()[1:], iter.Value()); ok = iter.Next() {
			}
			return nil
		})
	})
}

// read lets a function read a version, if that is kept, and returns the one before.
func (s *Store) read(version uint64, from func(pebble.Reader) error) (older uint64, err error) {
	if err := s.beginRead(); err != nil {
		return 0, err
	}
	defer s.readers.Done()
	var source pebble.Reader = s.db
	of := wire.Seq(math.MaxUint64)
	if version > 0 {
		old := s.versions.use(wire.Seq(version))
		if old == nil {
			return 0, nil
		}
		source, of = old.pages, old.of
		defer func() { err = errors.Join(err, s.versions.unuse(old)) }()
	}
	if at := s.emptied.Load(); at == nil || time.Since(*at) > cacheAge {
		s.emptyCache()
	}
	if err := from(source); err != nil {
		s.emptyCache() // a repair must see what else the disk has lost
		return 0, fmt.Errorf("reading pages of the state: %w", err)
	}
	return uint64(s.versions.older(of)), nil
}

// beginRead keeps the store open until the caller tells readers that it is done.
func (s *Store) beginRead() error {
	s.closing.RLock()
	defer s.closing.RUnlock()
	if s.closed {
		return fmt.Errorf("reading pages of the state: %w", os.ErrClosed)
	}
	s.readers.Add(1)
	return nil
}

// Kept versions may hold keptLeast bytes that the stored state does not need, and one for keptPart that it does. The advised size of a disk
// has room for that.
const (
	keptLeast = 512 << 20
	keptPart  = 16
)

// KeepsTooMuch reports whether the kept versions exceed their budget. The caller should then give up the oldest.
func (s *Store) KeepsTooMuch() bool {
	inBlocks, inTables := s.blocks.keptOnly()*blockSize, uint64(0)
	s.versions.mu.Lock()
	if len(s.versions.kept) > 0 {
		inTables = s.shadowed - s.versions.kept[0].shadowed
	}
	s.versions.mu.Unlock()
	if inBlocks+inTables <= keptLeast {
		return false
	}
	tables := s.pairsInTables()
	return inBlocks+min(inTables, tables) > keptLeast+(s.blocks.storedBlocks()*blockSize+tables)/keptPart
}
