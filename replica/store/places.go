package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/bits"

	"github.com/cockroachdb/pebble/v2"

	"bfsd/internal/base/buffer"
)

// A page of the checkpoint is either in the database or in a block. Its place has a prefix of its own, so that finding the blocks of a removed
// file reads no page of the database.

// placer puts the whole pages of a checkpoint or a repair into blocks. Until space.commit, its blocks are in use by the write in progress.
type placer struct {
	store  *Store
	out    *pageWriter      // of the places
	old    *pebble.Iterator // of the stored places; nil: none count
	unread uint             // how many pages in a row have met an error of old
	key    []byte           // scratch, as is value
	value  [placeLen]byte
	before bitmap
	after  bitmap
	freed  bool // a block of before is not in after, or will be freed by Tidy

	dropped int               // places that drop has read
	later   []pebble.KeyRange // and those that it leaves to Tidy
	leaks   bool              // places were replaced unread

	queue    []place // with their pages in Store.queued, to be written
	unsynced []place
	total    uint64 // bytes of pages
	adopted  int    // pages
}

// placerBuffer is how many pages are written at a time.
const placerBuffer = 256

// newPlacer begins with the blocks of the stored checkpoint.
func (s *Store) newPlacer() *placer {
	stored := s.blocks.checkpoint()
	return &placer{store: s, out: &pageWriter{store: s, prefix: prefixPlace, name: "places"}, before: stored, after: stored.edit()}
}

// replace gives a page its place if it is whole, and frees the block that it had. It returns what the database must have under its key.
func (p *placer) replace(key, value []byte) (rest []byte, err error) {
	had := p.free(key)
	if len(value) == blockSize {
		return nil, p.put(key, value)
	}
	if had {
		err = p.out.add(key, nil)
	}
	return value, err
}

// retryAfter is about how many places one read of a table has.
const retryAfter = 1024

// free takes a page's block out of the checkpoint, and reports whether it may have had one. If the place cannot be read, the block stays in use
// until Tidy has compared all places with the bitmap.
func (p *placer) free(key []byte) bool {
	if p.old == nil {
		return false
	}
	p.key = append(append(p.key[:0], prefixPlace), key...)
	k := p.key
	if p.old.Valid() && bytes.Compare(p.old.Key(), k) < 0 {
		if p.old.Next() && bytes.Compare(p.old.Key(), k) < 0 {
			p.old.SeekGE(k)
		}
	}
	if p.old.Error() != nil {
		// The read may succeed now, and so may those beyond the damage. But Pebble takes long over each bad checksum, so the tries get rarer.
		if p.unread++; p.unread == 1 || p.unread >= retryAfter && bits.OnesCount(p.unread) == 1 {
			p.old.SeekGE(k)
		}
	}
	if p.old.Error() == nil {
		p.unread = 0
	}
	if !p.old.Valid() || !bytes.Equal(p.old.Key(), k) {
		p.leaks = p.leaks || p.old.Error() != nil
		return p.old.Error() != nil
	}
	p.release()
	return true
}

// release frees the block at whose place old is.
func (p *placer) release() {
	if at, ok := parsePlace(p.old.Value()); ok {
		p.after.set(at.block, false, p.before)
		p.freed = true
	}
}

// adopt gives a page a block of the log, unless the checkpoint has that already.
func (p *placer) adopt(key []byte, at place) (bool, error) {
	if p.after.has(at.block) {
		return false, nil
	}
	p.free(key)
	p.adopted++
	p.store.blocks.mark(&p.store.blocks.writing, true, at.block)
	return true, p.name(key, at)
}

// put gives a page a new block.
func (p *placer) put(key, page []byte) error {
	b := &p.store.blocks
	at := place{b.allocate(&b.writing, 1)[0], sumOf(page)}
	p.store.queued = append(p.store.queued[:len(p.queue)*blockSize], page...)
	p.queue = append(p.queue, at)
	if len(p.queue) == placerBuffer {
		if err := p.flush(); err != nil {
			return err
		}
	}
	return p.name(key, at)
}

// name adds a page's place to the checkpoint.
func (p *placer) name(key []byte, at place) error {
	p.after.set(at.block, true, p.before)
	p.total += blockSize
	return p.out.add(key, at.append(p.value[:0]))
}

// unsyncedMost bounds the pages that a checkpoint leaves to a later sync. The log's syncs wait for
// the same disk, and users for those.
const unsyncedMost = 4 << 20 / blockSize

func (p *placer) flush() error {
	err := p.store.blocks.write(p.queue, p.store.queued[:len(p.queue)*blockSize])
	if p.unsynced = append(p.unsynced, p.queue...); err == nil && len(p.unsynced) >= unsyncedMost {
		err = p.store.blocks.sync()
		p.store.blocks.uncache(p.unsynced)
		p.unsynced = p.unsynced[:0]
	}
	p.queue = p.queue[:0]
	return err
}

// finish makes the blocks durable. With durability os, that includes those of the log.
func (p *placer) finish() error {
	err := errors.Join(p.out.closeGap(), p.flush())
	if err == nil && p.total > 0 {
		err = p.store.blocks.sync()
	}
	return err
}

// eachChunk calls set for the changed chunks of the bitmap, in key order, after the key that says whether it is exact.
func (p *placer) eachChunk(set func(key, value []byte) error) (err error) {
	if p.store.blocks.on.Load() {
		err = set([]byte{prefixLeak}, p.store.untidy.mark(p.leaks || len(p.later) > 0))
	}
	differing(p.before, p.after, func(i int) { err = errors.Join(err, set(chunkKey(i), p.after.chunk(i).encode())) })
	return err
}

// commit stores the bitmap and the places that are held, outside a checkpoint.
func (p *placer) commit() error {
	err := p.store.change(func(b *pebble.Batch) error {
		return errors.Join(p.eachChunk(func(key, value []byte) error { return b.Set(key, value, nil) }), p.out.fill(b))
	})
	if err != nil {
		return err
	}
	return p.store.harden() // the bitmap must not be lost while tables name its blocks
}

// close ends the write. durable says that the database has its places and bitmap.
func (p *placer) close(durable bool) {
	u := &p.store.untidy
	if u.unknown = u.unknown || durable && p.leaks; durable && len(p.later) > 0 {
		u.searches = append(u.searches, &search{places: p.old, spans: p.later})
	} else if p.old != nil {
		_ = p.old.Close() // free has dealt with its error
	}
	if !durable {
		p.after = p.before
	}
	p.store.blocks.commit(p.after)
}

// placesAhead is how many blocks are read at a time.
const placesAhead = 64

// eachBlock calls yield for the pages at an iterator's places, from its position on, until it returns false. Unless wanted is nil, it selects the
// pages.
func (s *Store) eachBlock(iter *pebble.Iterator, wanted func(key []byte) bool, yield func(key, page []byte) bool) error {
	var keys [][]byte
	var places []place
	pages, in := buffer.Make(placesAhead * blockSize)
	defer in.Release()
	for iter.Valid() {
		for keys, places = keys[:0], places[:0]; iter.Valid() && len(keys) < placesAhead; iter.Next() {
			at, ok := parsePlace(iter.Value())
			if !ok || !s.blocks.on.Load() {
				return fmt.Errorf("the place of page %x is invalid", iter.Key()[1:])
			}
			if wanted == nil || wanted(iter.Key()[1:]) {
				keys, places = append(keys, bytes.Clone(iter.Key()[1:])), append(places, at)
			}
		}
		good, bad := s.blocks.readPages(keys, places, pages)
		for i := range good {
			if !yield(keys[i], pages[i*blockSize:][:blockSize]) {
				return nil
			}
		}
		if bad != nil {
			bad.key = keys[good]
			return bad
		}
	}
	return nil
}

// scanBlocks is eachBlock for the stored checkpoint's pages from a key on.
func (s *Store) scanBlocks(from []byte, wanted func(key []byte) bool, yield func(key, page []byte) bool) error {
	defer s.blocks.hold()()
	return iterate(s.db, under(prefixPlace, from), func(iter *pebble.Iterator) error {
		iter.First()
		return s.eachBlock(iter, wanted, yield)
	})
}

// Pages calls yield for each page of the checkpoint, in key order. The slices are valid only during the call.
func (s *Store) Pages(yield func(key, value []byte) error) error {
	return s.readAll("the checkpoint's pages", yield, func(give func(key, value []byte) bool) error {
		return iterate(s.db, under(prefixState, nil), func(small *pebble.Iterator) error {
			upTo := func(key []byte) bool { // nil: to the end
				for ; small.Valid() && (key == nil || bytes.Compare(small.Key()[1:], key) <= 0); small.Next() {
					// A repair may have left a page in both.
					if !bytes.Equal(small.Key()[1:], key) && !give(small.Key()[1:], small.Value()) {
						return false
					}
				}
				return small.Error() == nil
			}
			small.First()
			err := s.scanBlocks(nil, nil, func(key, page []byte) bool { return upTo(key) && give(key, page) })
			if err == nil {
				upTo(nil)
			}
			return err
		})
	})
}

// blockPagesOf is PagesOf for pages in blocks. found is false if the first one is not in a block.
func (s *Store) blockPagesOf(source pebble.Reader, from, to []byte, yield func(key, value []byte) bool) (found bool, err error) {
	if !s.blocks.on.Load() {
		return false, nil
	}
	defer s.blocks.hold()()
	first := append([]byte{prefixPlace}, from...)
	err = iterate(source, spanOf(prefixPlace, from, to), func(iter *pebble.Iterator) error {
		if found = iter.SeekGEWithLimit(first, append(first, 0)) == pebble.IterValid && bytes.Equal(iter.Key(), first); !found {
			return nil
		}
		return s.eachBlock(iter, nil, yield)
	})
	return found, err
}

// hasPlace reports whether the stored checkpoint has a page in a block.
func (s *Store) hasPlace(key []byte) bool {
	if !s.blocks.on.Load() {
		return false
	}
	_, closer, err := s.db.Get(append([]byte{prefixPlace}, key...))
	return err == nil && closer.Close() == nil
}

// mendBlocks writes the page with a key to a new block, and those after it whose blocks are bad too. The old blocks are never used again.
func (s *Store) mendBlocks(key []byte, pages pageSource) (wrote uint64, err error) {
	bad := [][]byte{key}
	for looked := 0; looked < placerBuffer; {
		var e *blockError
		after := append(bytes.Clone(bad[len(bad)-1]), 0)
		if !errors.As(s.scanBlocks(after, nil, func(_, _ []byte) bool { looked++; return looked < placesAhead }), &e) {
			break
		}
		bad, looked = append(bad, e.key), looked+1
	}
	return s.placeAgain(nil, func(emit func(key, value []byte) error) error {
		for _, key := range bad {
			if err := pages(key, key, emit); err != nil {
				return err
			}
		}
		return nil
	})
}

// placeAgain writes whole pages of the stored checkpoint to new blocks. Their places replace all those in a span, if one is given.
func (s *Store) placeAgain(span *pebble.KeyRange, pages func(emit func(key, value []byte) error) error) (wrote uint64, err error) {
	p, named := s.newPlacer(), false
	p.leaks = span != nil
	defer func() {
		p.close(named)
		err = errors.Join(err, p.out.abandon())
	}()
	if err = pages(func(key, value []byte) error {
		if len(value) != blockSize {
			return nil
		}
		return p.put(key, value)
	}); err == nil {
		err = p.finish()
	}
	if err == nil && (span != nil || p.out.large()) {
		err = errors.Join(p.out.spill(), p.out.end())
	}
	if err != nil {
		return 0, err
	}
	named = true // also after an error
	err = p.commit()
	switch {
	case err != nil:
	case span != nil:
		err = s.replace(nil, *span, p.out.tables)
	case p.out.large():
		err = s.db.Ingest(context.Background(), p.out.tables)
	}
	return p.total, err
}

// harden makes all changes so far outlive a power cut, which with durability os they otherwise need not.
func (s *Store) harden() error {
	if s.durability != OS {
		return nil
	}
	return s.flush()
}
