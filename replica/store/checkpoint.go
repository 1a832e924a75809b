package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"bfsd/replica/wire"
)

// A checkpoint becomes visible atomically, whatever its size, and needs bounded memory. A small one, the common case,
// is a single batch. A large one is written to its own tables beside the database as its pages arrive; the database
// then ingests them all with one manifest edit. So its pages are written to disk once and bypass the write-ahead log,
// the memtable and its flush. The next start removes unfinished tables left by a crash.
const (
	// checkpointMemory is the size from which a checkpoint counts as large. BenchmarkCheckpoint: at 8 MiB a batch is
	// faster and writes less, because ingesting tables flushes the memtable with the log early. At 32 MiB they are
	// equal, except for the memory: 560 MiB of heap against 22.
	checkpointMemory = 16 << 20
	tableSize        = 64 << 20     // bytes of pages in one table of a large one
	spillName        = "checkpoint" // the directory
	// runLeast is after how many bytes a run of consecutive keys, such as new pages of a large file, goes on in tables of its own. A
	// table with other changes spans most of the state, so compactions write it again and again. A run overlaps nothing, and stays
	// where it is put: BenchmarkLargeFile. Shorter runs would make many small tables, each with a sync.
	runLeast = 8 << 20
)

func (s *Store) spillDir() string { return s.fs.PathJoin(s.dir, spillName) }

// Checkpoint replaces the checkpoint atomically by a newer one. diff emits the pages that changed since the stored one,
// in key order, with a nil value for a deleted page (all keys must then have one length); if wholly is set, it emits all pages instead. summaries may be nil; it is called
// after diff. After an error or a crash the older checkpoint remains. Records of batches up to meta.Seq are deleted, and all but
// the newest record of batch 0.
func (s *Store) Checkpoint(meta Meta, wholly bool, diff func(emit func(key, value []byte) error) error, summaries Summaries) error {
	if err := s.checkpoint(meta, wholly, diff, summaries); err != nil {
		return fmt.Errorf("writing the checkpoint of batch %d: %w", meta.Seq, err)
	}
	// A repair stores the same checkpoint again, and the version that was kept of it is the damaged one.
	return s.DropVersions(func(of wire.Seq) bool { return of != meta.Seq })
}

func (s *Store) checkpoint(meta Meta, wholly bool, diff func(emit func(key, value []byte) error) error, summaries Summaries) (err error) {
	c := change{pages: &pageWriter{store: s, prefix: prefixState}, places: s.newPlacer()}
	committing := false
	defer func() {
		if err == nil || !committing { // else nobody knows which blocks the database names, so all stay in use
			c.places.close(err == nil)
		}
		err = errors.Join(err, c.pages.abandon(), c.places.out.abandon())
	}()
	if err := s.versions.keep(s); err != nil {
		return err
	}
	if err := c.gather(&meta, wholly, diff, summaries); err != nil {
		return err
	}
	committing = true
	large, logged := c.pages.large() || c.places.out.large(), s.blocks.takeLogged(meta.Seq)
	markStable := func() error { return s.high.update(large, func(m *mark) { m.stable = max(m.stable, meta.Seq) }) }
	if large {
		if err = c.ingest(meta); err == nil { // Pebble may put the tables into a log file of their own, whose loss only the mark reveals
			err = markStable()
		}
		if err == nil {
			err = s.dropRecords(meta, nil)
		}
	} else if err = s.dropRecords(meta, func(b *pebble.Batch) error { return c.fill(b, meta) }); err == nil {
		err = markStable()
	}
	if err == nil && c.places.freed { // a power cut must not bring back a checkpoint whose blocks have been used again
		err = s.harden()
	}
	if err == nil {
		s.blocks.mark(&s.blocks.logged, false, logged...)
	}
	return err
}

// change is a checkpoint that is being written.
type change struct {
	pages  *pageWriter // those in the database, and the summaries
	places *placer
}

// gather takes the pages and summaries of a checkpoint, and sets its size if that is not known.
func (c change) gather(meta *Meta, wholly bool, diff func(emit func(key, value []byte) error) error, summaries Summaries) (err error) {
	s, emit := c.pages.store, c.pages.add
	if wholly {
		c.pages.replaces, c.places.after, c.places.freed = prefixState, nil, len(c.places.before) > 0
	}
	if s.blocks.on.Load() {
		emit = func(key, value []byte) error {
			rest, err := c.places.replace(key, value)
			if err != nil || rest == nil && wholly {
				return err
			}
			return c.pages.add(key, rest)
		}
		if !wholly {
			if c.places.old, err = s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{prefixPlace}, UpperBound: []byte{prefixPlace + 1}}); err != nil {
				return err
			}
			c.places.old.First()
		}
	}
	if err := diff(emit); err != nil {
		return err
	}
	if meta.Size == 0 { // a transfer does not know the size before; a start only needs it to show its progress
		var before Meta
		if !wholly {
			if before, _, err = s.Meta(); err != nil {
				return err
			}
		}
		meta.Size = before.Size + c.pages.total + c.places.total
	}
	if summaries != nil {
		if err := c.pages.summarize(*meta, summaries); err != nil {
			return err
		}
	}
	return errors.Join(c.pages.closeGap(), c.places.finish())
}

// replaced returns the keys of which the checkpoint replaces all. Its Start is nil if there are none.
func (c change) replaced() pebble.KeyRange {
	switch c.pages.replaces {
	case prefixState:
		return pebble.KeyRange{Start: []byte{prefixState}, End: []byte{prefixPlace + 1}}
	case prefixSummary:
		return pebble.KeyRange{Start: []byte{prefixSummary}, End: []byte{prefixSummary + 1}}
	}
	return pebble.KeyRange{}
}

// describe calls set for the checkpoint's bitmap and metadata, in key order.
func (c change) describe(meta Meta, set func(key, value []byte) error) error {
	return errors.Join(c.places.eachChunk(set), set([]byte{prefixMeta}, encodeMeta(meta)), set([]byte{prefixSize}, encodeSize(meta)))
}

// fill adds a small checkpoint to a batch.
func (c change) fill(b *pebble.Batch, meta Meta) (err error) {
	if span := c.replaced(); span.Start != nil {
		err = b.DeleteRange(span.Start, span.End, nil)
	}
	return errors.Join(err, c.pages.fill(b), c.places.out.fill(b), c.describe(meta, func(key, value []byte) error { return b.Set(key, value, nil) }))
}

// ingest adds a large checkpoint's tables to the database. The metadata get a table of their own: a table spanning them and the pages
// would overlap the log's records in the memtable and force a flush.
func (c change) ingest(meta Meta) error {
	p, places := c.pages, c.places.out
	err := errors.Join(p.spill(), places.spill(), p.end(), places.end())
	if err == nil {
		err = p.begin()
	}
	if err == nil {
		err = errors.Join(c.describe(meta, p.writer.Set), p.end())
	}
	if err != nil {
		return err
	}
	tables := slices.Concat(p.tables, places.tables)
	if span := c.replaced(); span.Start != nil {
		return p.store.replace(span, tables)
	}
	return p.store.db.Ingest(context.Background(), tables)
}

// dropRecords deletes the records that a checkpoint makes obsolete, in the same batch as the changes made by fill.
func (s *Store) dropRecords(meta Meta, fill func(*pebble.Batch) error) error {
	b := s.db.NewBatch()
	defer b.Close()
	if fill != nil {
		if err := fill(b); err != nil {
			return err
		}
	}
	// Only the newest durable record of batch 0 matters.
	if err := b.DeleteRange(recordKey(0, 0), recordKey(0, s.viewKept.Load()), nil); err != nil {
		return err
	}
	if err := b.DeleteRange(recordKey(1, 0), recordKey(meta.Seq+1, 0), nil); err != nil {
		return err
	}
	return s.write(b, pebble.Sync)
}
