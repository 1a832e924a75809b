package store

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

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
	p := &pageWriter{store: s, prefix: prefixState}
	if wholly {
		p.replaces = prefixState
	}
	err := s.versions.keep(s)
	if err == nil {
		err = diff(p.add)
	}
	if err == nil && meta.Size == 0 { // a transfer does not know the size before; a start only needs it to show its progress
		var before Meta
		if !wholly {
			before, _, err = s.Meta()
		}
		meta.Size = before.Size + p.total
	}
	if err == nil && summaries != nil {
		err = p.summarize(meta, summaries)
	}
	if err == nil {
		err = p.closeGap()
	}
	markStable := func(synced bool) error {
		return s.high.update(synced, func(m *mark) { m.stable = max(m.stable, meta.Seq) })
	}
	switch {
	case err != nil:
		err = errors.Join(err, p.abandon())
	case p.large():
		err = p.ingest(meta)
		if err == nil { // Pebble may put the tables into a log file of their own, whose loss only the mark reveals
			err = markStable(true)
		}
		if err == nil {
			err = s.dropRecords(meta, nil)
		}
	default:
		err = s.dropRecords(meta, func(b *pebble.Batch) error { return p.fill(b, meta) })
		if err == nil {
			err = markStable(false)
		}
	}
	if err == nil { // a repair stores the same checkpoint again, and the version that was kept of it is the damaged one
		err = s.DropVersions(func(of wire.Seq) bool { return of != meta.Seq })
	}
	if err != nil {
		return fmt.Errorf("writing the checkpoint of batch %d: %w", meta.Seq, err)
	}
	return nil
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

// pageWriter collects the pages of a checkpoint in memory, and moves to tables when there are many.
type pageWriter struct {
	store    *Store
	prefix   byte // of the keys that come
	replaces byte // the first prefix of which the checkpoint replaces everything, with those after it; 0: none

	held  []page
	size  int    // of what is held; then of what is in the current table
	total uint64 // of everything
	last  []byte // key
	gone  gap

	tables []string // finished, or being written
	writer *sstable.Writer
	run    run
}

// run is the last keys that were written to tables, as far as they are consecutive.
type run struct {
	next []byte // the key that would continue it
	size int    // bytes
}

// add notes a page, and reports whether a long run begins or ends before it.
func (r *run) add(g page) (cut bool) {
	long := r.size > runLeast
	if !bytes.Equal(g.key, r.next) {
		r.size = 0
	}
	r.size += len(g.value)
	r.next = append(r.next[:0], g.key...)
	for i := len(r.next) - 1; i >= 0; i-- {
		if r.next[i]++; r.next[i] != 0 {
			break
		}
	}
	return long != (r.size > runLeast)
}

type page struct {
	key   []byte // with its prefix
	value []byte // nil: the page is gone
	end   []byte // if set, so are all pages up to this key
}

func (p *pageWriter) large() bool { return len(p.tables) > 0 }

func (p *pageWriter) add(key, value []byte) error {
	k := append([]byte{p.prefix}, key...)
	if bytes.Compare(k, p.last) <= 0 { // a table needs them in order; who breaks that must hear of it with few pages, too
		return fmt.Errorf("page %x comes after page %x", key, p.last[1:])
	}
	p.last, p.total = k, p.total+uint64(len(key)+len(value))
	if value == nil && bytes.Equal(k, p.gone.end) {
		increment(p.gone.end)
		p.gone.pages++
		return nil
	}
	if err := p.closeGap(); err != nil {
		return err
	}
	if value == nil {
		p.gone = gap{k, bytes.Clone(k), 1}
		increment(p.gone.end)
		return nil
	}
	return p.put(page{key: k, value: value})
}

// gap is the last deleted pages, whose keys are consecutive.
type gap struct {
	first, end []byte
	pages      int
}

// gapLeast is how many consecutive pages are deleted as a range. So a large file needs no tombstone for each page, and Pebble drops its tables
// unread. Many short ranges would slow every read.
const gapLeast = 256

// closeGap deletes the pages of the gap. It must come before the next page, and after the last.
func (p *pageWriter) closeGap() error {
	g := p.gone
	if p.gone = (gap{}); g.pages >= gapLeast {
		return p.put(page{key: g.first, end: g.end})
	}
	for range g.pages {
		if err := p.put(page{key: bytes.Clone(g.first)}); err != nil {
			return err
		}
		increment(g.first)
	}
	return nil
}

// put holds a page or writes it. Its value is valid during the call.
func (p *pageWriter) put(g page) error {
	if p.large() {
		return p.write(g)
	}
	p.held = append(p.held, page{g.key, slices.Clone(g.value), g.end})
	if p.size += len(g.key) + len(g.value); p.size < p.store.spillAt {
		return nil
	}
	if err := p.begin(); err != nil {
		return err
	}
	for _, held := range p.held {
		if err := p.write(held); err != nil {
			return err
		}
	}
	p.held = nil
	return nil
}

// summarize adds the summaries of a checkpoint's pages.
func (p *pageWriter) summarize(meta Meta, summaries Summaries) error {
	before, _, err := p.store.Meta()
	if err != nil {
		return err
	}
	known, err := p.store.summarized(before)
	if err != nil {
		return err
	}
	all := p.replaces != 0 || !known
	if all && p.replaces == 0 {
		p.replaces = prefixSummary
	}
	p.prefix = prefixSummary
	if err := p.add(nil, summariesOf(meta)); err != nil {
		return err
	}
	return summaries(all, p.add)
}

func (p *pageWriter) begin() error {
	if !p.large() {
		if err := p.store.fs.MkdirAll(p.store.spillDir(), 0o700); err != nil {
			return err
		}
	}
	path := p.store.fs.PathJoin(p.store.spillDir(), fmt.Sprintf("%06d.sst", len(p.tables)))
	f, err := p.store.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	p.tables, p.size = append(p.tables, path), 0
	p.writer = sstable.NewWriter(newTableFile(f), p.store.options.MakeWriterOptions(0, p.store.db.TableFormat()))
	return nil
}

// end finishes and syncs the current table.
func (p *pageWriter) end() error {
	if p.writer == nil {
		return nil
	}
	w := p.writer
	p.writer = nil
	return w.Close()
}

func (p *pageWriter) write(g page) error {
	// Tables that replace the whole state overlap nothing, so their runs need none of their own.
	if p.replaces != prefixState && p.run.add(g) || p.size >= tableSize {
		if err := errors.Join(p.end(), p.begin()); err != nil {
			return err
		}
	}
	p.size += len(g.key) + len(g.value)
	switch {
	case g.end != nil:
		return p.writer.DeleteRange(g.key, g.end)
	case g.value == nil:
		return p.writer.Delete(g.key)
	}
	return p.writer.Set(g.key, g.value)
}

// fill adds a small checkpoint's pages to a batch.
func (p *pageWriter) fill(b *pebble.Batch, meta Meta) error {
	if p.replaces != 0 {
		if err := b.DeleteRange([]byte{p.replaces}, []byte{prefixSummary + 1}, nil); err != nil {
			return err
		}
	}
	for _, g := range p.held {
		var err error
		switch {
		case g.end != nil:
			err = b.DeleteRange(g.key, g.end, nil)
		case g.value == nil:
			err = b.Delete(g.key, nil)
		default:
			err = b.Set(g.key, g.value, nil)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(b.Set([]byte{prefixMeta}, encodeMeta(meta), nil), b.Set([]byte{prefixSize}, encodeSize(meta), nil))
}

// ingest adds the tables to the database. The metadata get a table of their own: a table spanning them and the pages
// would overlap the log's records in the memtable and force a flush.
func (p *pageWriter) ingest(meta Meta) error {
	err := errors.Join(p.end(), p.begin())
	if err == nil {
		err = errors.Join(p.writer.Set([]byte{prefixMeta}, encodeMeta(meta)), p.writer.Set([]byte{prefixSize}, encodeSize(meta)), p.end())
	}
	if err != nil {
		return errors.Join(err, p.abandon())
	}
	if p.replaces != 0 {
		err = p.store.replace(pebble.KeyRange{Start: []byte{p.replaces}, End: []byte{prefixSummary + 1}}, p.tables)
	} else {
		err = p.store.db.Ingest(context.Background(), p.tables)
	}
	return errors.Join(err, p.abandon())
}

// abandon removes the spill directory after a failure, or after the database has linked the tables into its own.
func (p *pageWriter) abandon() error {
	if !p.large() {
		return nil
	}
	return errors.Join(p.end(), p.store.fs.RemoveAll(p.store.spillDir()))
}

// tableFile buffers writes to a table. Pebble's own writer (objstorageprovider.NewFileWritable) writes unaligned pieces
// and leaves the whole table to the final sync, which took a third more time (BenchmarkCheckpoint).
type tableFile struct {
	file vfs.File
	out  *bufio.Writer
}

const (
	tableBuffer = 256 << 10 // bytes given to the operating system at a time
	tableAhead  = 1 << 20   // bytes that it may hold before it is told to write them out
)

func newTableFile(f vfs.File) *tableFile {
	f = vfs.NewSyncingFile(f, vfs.SyncingFileOptions{BytesPerSync: tableAhead, NoSyncOnClose: true})
	return &tableFile{f, bufio.NewWriterSize(f, tableBuffer)}
}

func (t *tableFile) Write(b []byte) error {
	_, err := t.out.Write(b)
	return err
}

// Finish implements objstorage.Writable. It syncs the file.
func (t *tableFile) Finish() error {
	err := t.out.Flush()
	if err == nil {
		err = t.file.Sync()
	}
	return errors.Join(err, t.file.Close())
}

// Abort implements objstorage.Writable. The caller removes the file.
func (t *tableFile) Abort() { _ = t.file.Close() }
