package store

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/replica/wire"
)

// Options configure a store.
type Options struct {
	Dir        string
	Durability Durability // OS or Disk; a replica in memory has no store
	// Owner identifies the replica; a store made for another owner is refused. nil: not checked.
	Owner    []byte
	Log      *slog.Logger
	ReadOnly bool   // look only; there must be a store
	FS       vfs.FS // nil: the operating system's; tests give one that crashes
	// FeatureLevel is the newest level that the caller supports. A store that requires a newer one is
	// refused (Require). 0: not checked.
	FeatureLevel uint32
	// Epoch is the caller's. A store of an earlier one enters it (EnterEpoch), and one of a later one
	// is refused. ReadOnly ignores it.
	Epoch uint64
	// LeavesEpoch is called before Open drops the log of an earlier epoch. It may only read the store.
	// Its error ends Open. nil: nobody objects.
	LeavesEpoch func(*Store) error
	// Lost is the damage of the store that this one replaces; nil: it replaces none.
	Lost *DamageError
	// Fatal is called when the disk no longer accepts writes, because the replica's votes would not be durable. It must
	// not return before the store is about to be closed. nil: panic. Explain gives advice for the operator.
	Fatal func(error)
	// Damaged is called when a table turns out to be damaged while the store is in use, with an error for Rewrite. It must not use the
	// store before it returns. nil: the store is condemned, which is fatal.
	Damaged func(error)
	// Salvage makes a ReadOnly store read past bad blocks. Records leaves their records out. Their
	// pages read as zeros, and Salvage gets the key of each, once. It must not use the store.
	Salvage func(key []byte)

	blockSize int // of tables, for tests: Pebble takes a second to look what is wrong with a damaged one of the usual size
}

// Store is the durable storage of one replica. Three goroutines may use it concurrently: one for Append and Cut, one
// for Commit, and one for Checkpoint and Settle.
type Store struct {
	dir        string
	durability Durability
	level      uint32 // Options.FeatureLevel
	epoch      uint64 // of the log
	blocks     blocks
	fs         vfs.FS
	db         *pebble.DB
	options    *pebble.Options
	spillAt    int // bytes of changes that a checkpoint keeps in memory
	high       *highWater
	faults     *faults
	condition  Condition
	found      *findings       // by Open, before it changed anything
	kept       map[byte][]byte // what Open found under the keys that stand alone
	required   atomic.Uint32   // see Require

	batch *pebble.Batch
	runs  []*loggedRun // of the batch
	paged []byte       // scratch, for the value of a record with runs
	next  uint64       // the next record's place in the log
	view  wire.View    // the highest view that a record in the batch, or an earlier one, is about

	viewRecord uint64        // the place of the newest record of batch 0 that was appended
	viewKept   atomic.Uint64 // the place of the newest one that is durable: older ones are superfluous

	writing   chan struct{}             // holds a token while a batch goes into the database: see write
	tally     tally                     // used with that token
	failed    atomic.Pointer[error]     // the first that Fatal got
	emptied   atomic.Pointer[time.Time] // see emptyCache
	versions  versions
	untidy    untidy
	queued    []byte         // the buffer of one placer after the other
	shadowed  uint64         // see shadow
	flushedAt uint64         // its value at the last flushDeletions
	requiring chan struct{}  // holds a token during a Require
	closing   sync.RWMutex   // held while somebody measures the database
	doubted   atomic.Bool    // see DoubtIndex
	readers   sync.WaitGroup // of pages and records; none begins once closed is set
	closed    bool
}

// Meta describes the stored checkpoint.
type Meta struct {
	Seq         wire.Seq
	Root        wire.Digest
	Certificate []byte // what proves Root to others; opaque here
	Size        uint64 // about how many bytes the pages have, for showing progress; 0: not known
}

// No key comes after the pages, their summaries and their places. Otherwise each memtable would span them, and a checkpoint that replaces all pages
// would cancel the writing of its table.
const (
	prefixBeginning = 'b'
	prefixTally     = 'c'
	prefixDoubt     = 'd'
	prefixEnd       = 'e'
	prefixFormat    = 'f'
	prefixEpoch     = 'g'
	prefixOrigin    = 'h'
	prefixIdentity  = 'i'
	prefixLeak      = 'k'
	prefixBitmap    = 'l'
	prefixMeta      = 'm'
	prefixSize      = 'n'
	prefixOwner     = 'o'
	prefixRecord    = 'r'
	prefixState     = 's'
	prefixSummary   = 't'
	prefixPlace     = 'u'
)

// format is the version of the encoding of log records and pages. Raise it with every change to either: a replica that
// cannot read its votes must not continue as if it had sent none.
const (
	format       = 2
	formatBlocks = 3 // format, and whole pages may lie in blocks
)

// databaseFormat is Pebble's format. It is fixed instead of FormatNewest, because opening a store raises its format for
// good, and earlier releases cannot open it after that. A library update alone must not cause this.
const databaseFormat = pebble.FormatValueSeparation

// Append adds a copy of a record to the current group.
func (s *Store) Append(seq wire.Seq, record []byte) error {
	return s.append(seq, recordKey(seq, s.next), record)
}

func (s *Store) append(seq wire.Seq, key, record []byte) error {
	if s.batch == nil {
		s.batch = s.db.NewBatch()
	}
	if err := s.batch.Set(key, record, nil); err != nil {
		return fmt.Errorf("adding a record of batch %d to the log: %w", seq, err)
	}
	if seq == 0 {
		s.viewRecord = s.next
	}
	s.next++
	return nil
}

// AppendView adds a record about a view instead of a batch. Only the newest such record matters.
func (s *Store) AppendView(v wire.View, record []byte) error {
	s.view = max(s.view, v)
	return s.Append(0, record)
}

// Group is a run of records that become durable together.
type Group struct {
	batch      *pebble.Batch
	viewRecord uint64 // of Store, when the group was cut
	next       uint64
	view       wire.View
	runs       *[]*loggedRun // a pointer, so that a Group stays comparable
}

// Size is about how many bytes the group takes in memory.
func (g *Group) Size() int {
	size := g.batch.Len()
	for _, run := range *g.runs {
		size += len(run.places) * blockSize
	}
	return size
}

// Cut ends the current group and returns it; nil if it is empty. Groups must be committed in the order in which they
// were cut, on any goroutine.
func (s *Store) Cut() (*Group, error) {
	if s.batch == nil {
		return nil, nil
	}
	if err := s.batch.Set([]byte{prefixEnd}, binary.BigEndian.AppendUint64(nil, s.next), nil); err != nil {
		return nil, fmt.Errorf("ending a group of records: %w", err)
	}
	runs := s.runs
	g := &Group{s.batch, s.viewRecord, s.next, s.view, &runs}
	s.batch, s.runs = nil, nil
	return g, nil
}

// Commit makes groups as durable as the setting promises, with one sync, and one before it if they have pages. The groups must not be used
// again, except for Uncache.
func (s *Store) Commit(groups ...*Group) error {
	if err := s.writeRuns(groups); err != nil {
		return fmt.Errorf("writing the log: %w", err)
	}
	for i, g := range groups {
		// The write-ahead log is sequential, so syncing the last group syncs all.
		how := pebble.NoSync
		if i == len(groups)-1 {
			how = pebble.Sync
		}
		if err := errors.Join(s.write(g.batch, how), g.batch.Close()); err != nil {
			return fmt.Errorf("writing the log: %w", err)
		}
		for _, run := range *g.runs {
			s.blocks.log.add(run)
		}
	}
	if len(groups) == 0 {
		return nil
	}
	last := groups[len(groups)-1]
	s.viewKept.Store(last.viewRecord)
	return s.high.update(last.view > s.high.view(), func(m *mark) { m.end, m.view = last.next, max(m.view, last.view) })
}

// failure returns an error if a write has failed, with the reason: the replica reports whichever failure it notices first.
func (s *Store) failure() error {
	if first := s.failed.Load(); first != nil {
		return fmt.Errorf("an earlier write has failed: %w", *first)
	}
	return nil
}

// write commits a batch. After a failed write Pebble would panic or wait for ever.
//
// Pebble lets one batch after the other into the database, too, but by a mutex that it holds while it changes the log
// file. Simulated time (package world) would stand still while another goroutine waits for that, and it passes while one
// waits for a channel. The sync is outside: several batches share one.
func (s *Store) write(b *pebble.Batch, how *pebble.WriteOptions) error {
	s.writing <- struct{}{}
	err := s.failure()
	if err == nil {
		err = s.startFile() // a checkpoint's tables may have ended one
	}
	if err == nil {
		err = s.tally.count(b)
	}
	switch {
	case err != nil:
	case how.Sync:
		err = s.db.ApplyNoSyncWait(b, how)
	default:
		err = s.db.Apply(b, how)
	}
	if err == nil {
		err = s.startFile()
	}
	<-s.writing
	if err == nil && how.Sync {
		err = b.SyncWait()
	}
	if err == nil {
		err = s.failure() // Fatal has returned
	}
	return err
}

// change makes one durable change.
func (s *Store) change(fill func(*pebble.Batch) error) error {
	return s.changeIn(s.db.NewBatch(), fill)
}

func (s *Store) changeIn(b *pebble.Batch, fill func(*pebble.Batch) error) error {
	defer b.Close()
	if err := fill(b); err != nil {
		return err
	}
	return s.write(b, pebble.Sync)
}

// Meta returns the stored checkpoint's description; ok is false if there is none yet.
func (s *Store) Meta() (meta Meta, ok bool, err error) {
	value, closer, err := s.db.Get([]byte{prefixMeta})
	if errors.Is(err, pebble.ErrNotFound) {
		return Meta{}, false, nil
	}
	if err != nil {
		return Meta{}, false, s.unreadable(fmt.Errorf("reading the checkpoint's description: %w", err))
	}
	defer closer.Close()
	if meta, err = decodeMeta(value); err != nil {
		return Meta{}, false, s.unreadable(err)
	}
	size, err := s.get(prefixSize)
	if err != nil {
		return Meta{}, false, err
	}
	if len(size) == 8 {
		meta.Size = binary.BigEndian.Uint64(size)
	}
	return meta, true, nil
}

// Records returns the log's records in the order of writing, without those made obsolete by the checkpoint.
func (s *Store) Records() ([][]byte, error) {
	records, _, err := s.RecordsAndRuns()
	return records, err
}

// RecordsAndRuns is Records, and also returns for each what AppendRuns did.
func (s *Store) RecordsAndRuns() ([][]byte, [][]wire.Run, error) {
	meta, _, err := s.Meta()
	if err != nil {
		return nil, nil, err
	}
	type record struct {
		n    uint64
		data []byte
		runs [][]place
	}
	var records []record
	err = s.eachRecord(func(seq wire.Seq, n uint64, data []byte, paged bool) (err error) {
		r := record{n: n}
		switch {
		case seq != 0 && seq <= meta.Seq:
			return nil
		case !paged:
			r.data = slices.Clone(data)
		default:
			r.data, r.runs, err = s.blocks.readPaged(data)
		}
		if err == nil {
			records = append(records, r)
		} else if s.blocks.salvage.tell == nil {
			return s.unreadable(fmt.Errorf("reading the log: %w", err))
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	slices.SortFunc(records, func(a, b record) int { return cmp.Compare(a.n, b.n) })
	out, runs := make([][]byte, len(records)), make([][]wire.Run, len(records))
	for i, r := range records {
		out[i] = r.data
		for _, places := range r.runs {
			if run := s.blocks.log.find(places[0].block); run != nil {
				runs[i] = append(runs[i], run)
			}
		}
	}
	return out, runs, nil
}

// cacheName is a file in which earlier releases have kept the nodes of a state transfer. Open removes it.
const cacheName = "state-transfer"

// Close closes the store. Uncommitted records are lost.
func (s *Store) Close() error {
	if s.batch != nil {
		s.batch.Close()
		s.batch = nil
	}
	s.closing.Lock()
	s.closed = true
	s.closing.Unlock()
	s.readers.Wait()
	s.untidy.forget()
	err := errors.Join(s.dropVersions(func(wire.Seq) bool { return false }), s.db.Close(), s.blocks.close())
	if s.high != nil {
		err = errors.Join(err, s.high.close())
	}
	return err
}

func (s *Store) eachRecord(yield func(seq wire.Seq, n uint64, data []byte, paged bool) error) error {
	return s.scan(prefixRecord, "the log", func(key, value []byte) error {
		paged := len(key) == 18 && key[17] == pagedMark
		if len(key) != 17 && !paged {
			return s.unreadable(fmt.Errorf("reading the log: a key of %d bytes, want 17", len(key)))
		}
		return yield(wire.Seq(binary.BigEndian.Uint64(key[1:])), binary.BigEndian.Uint64(key[9:]), value, paged)
	})
}

func recordKey(seq wire.Seq, n uint64) []byte {
	key := make([]byte, 0, 18)
	key = append(key, prefixRecord)
	key = binary.BigEndian.AppendUint64(key, uint64(seq))
	return binary.BigEndian.AppendUint64(key, n)
}

func encodeMeta(m Meta) []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(m.Seq))
	b = append(b, m.Root[:]...)
	return append(b, m.Certificate...)
}

func encodeSize(m Meta) []byte { return binary.BigEndian.AppendUint64(nil, m.Size) }

func decodeMeta(b []byte) (Meta, error) {
	const fixed = 8 + len(wire.Digest{})
	if len(b) < fixed {
		return Meta{}, fmt.Errorf("reading the checkpoint's description: %d bytes, want %d at least", len(b), fixed)
	}
	return Meta{
		Seq:         wire.Seq(binary.BigEndian.Uint64(b)),
		Root:        wire.Digest(b[8:fixed]),
		Certificate: slices.Clone(b[fixed:]),
	}, nil
}

// pebbleLog passes on Pebble's errors, and its information only at debug level.
type pebbleLog struct {
	log   *slog.Logger
	fatal func(error)
}

func (l pebbleLog) Infof(format string, args ...any) {
	if l.log != nil && l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug("store: " + fmt.Sprintf(format, args...))
	}
}

func (l pebbleLog) Errorf(format string, args ...any) {
	if l.log != nil {
		l.log.Error("store: " + fmt.Sprintf(format, args...))
	}
}

func (l pebbleLog) Fatalf(format string, args ...any) {
	err := &fatalError{text: "store: " + fmt.Sprintf(format, args...)}
	for _, arg := range args {
		if cause, ok := arg.(error); ok {
			err.cause = cause
		}
	}
	if l.fatal == nil {
		panic(err.text)
	}
	l.fatal(err)
}

// fatalError is an error message from Pebble with its cause.
type fatalError struct {
	text  string
	cause error
}

func (e *fatalError) Error() string { return e.text }
func (e *fatalError) Unwrap() error { return e.cause }
