package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/replica/wire"
)

// ErrNoStore is returned by a read-only Open of a directory without a store.
var ErrNoStore = errors.New("there is none")

// Open opens or creates the store in a directory. The error is a *DamageError if the existing store is unusable;
// SetAside makes room for a new one. Condition says whether an opened store can be trusted.
func Open(o Options) (*Store, error) {
	if o.Durability != OS && o.Durability != Disk {
		return nil, fmt.Errorf("opening the store in %s: durability %q keeps no store", o.Dir, o.Durability)
	}
	o.FS = cmp.Or(o.FS, vfs.Default)
	if o.ReadOnly {
		o.FS = untouched{o.FS}
	} else {
		o.FS = private{o.FS}
	}
	o.FS = orderly{o.FS}
	if o.Durability == OS {
		o.FS = unsynced(o.FS)
	}
	s := &Store{dir: o.Dir, fs: o.FS, kept: map[byte][]byte{}, spillAt: checkpointMemory, writing: make(chan struct{}, 1)}
	s.requiring = make(chan struct{}, 1)
	s.durability, s.level = o.Durability, o.FeatureLevel
	s.faults = &faults{log: pebbleLog{log: o.Log}, fs: o.FS, dir: o.Dir, readOnly: o.ReadOnly, mend: o.Damaged}
	if o.Fatal != nil {
		s.faults.log.fatal = func(err error) {
			s.failed.CompareAndSwap(nil, &err)
			o.Fatal(err)
		}
	}
	if err := s.open(o); err != nil {
		if s.db != nil {
			err = errors.Join(err, s.Close())
		}
		return nil, fmt.Errorf("opening the store in %s: %w", o.Dir, withAdvice(err))
	}
	return s, nil
}

// Serve ends the reading phase of a start. It returns damage that Pebble found during that phase, unless another call
// did. After Serve, damage is fatal at once.
func (s *Store) Serve() error {
	f := s.faults
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.opening != nil {
		return s.found.refused(f.opening)
	}
	f.serving = true
	return nil
}

func (s *Store) open(o Options) error {
	if o.ReadOnly && isMoving(s.fs, s.dir) {
		return errors.New("a move of its files was interrupted: repeat that bfsd set-aside, or start the replica once")
	}
	if err := gather(s.fs, s.dir); err != nil {
		return (&findings{}).unread(err)
	}
	found, err := s.inspect(&o)
	if err != nil {
		return err
	}
	s.found = found
	if o.ReadOnly && !found.database && !found.marked {
		return ErrNoStore
	}
	if err := s.openDatabase(o, found); err != nil {
		return err
	}
	for _, key := range []byte{prefixFormat, prefixOwner, prefixIdentity, prefixEnd, prefixDoubt, prefixEpoch} {
		if s.kept[key], err = s.get(key); err != nil {
			return err
		}
	}
	if owner := s.kept[prefixOwner]; o.Owner != nil && owner != nil && !bytes.Equal(owner, o.Owner) {
		return fmt.Errorf("it is the store of %q, not of %q: nothing in it may be used here", owner, o.Owner)
	}
	if epoch := s.kept[prefixEpoch]; len(epoch) == 8 {
		s.epoch = binary.BigEndian.Uint64(epoch)
	}
	if err := o.checkEpoch(s.epoch); err != nil {
		return err
	}
	if err := s.readEnds(); err != nil {
		return err
	}
	meta, checkpointed, err := s.Meta()
	if err != nil {
		return err
	}
	// The format is stored together with the identity, so no damage can remove only one of them: a store with an
	// identity alone comes from an older build. It must not be set aside like a damaged store, because that would cost
	// a whole group its state at once.
	required, readable := readFormat(s.kept[prefixFormat])
	switch f, identified := s.kept[prefixFormat], s.kept[prefixIdentity] != nil; {
	case f == nil && !identified && (s.next > 0 || checkpointed):
		return found.damage("it does not say in which form it is written, nor which store it is")
	case f == nil && identified, f != nil && !readable:
		return errors.New("another build of bfsd wrote it, in a form that this one cannot read: run that one, or make a backup with it, and restore that with this one's bfsd backup restore")
	case o.FeatureLevel > 0 && required > o.FeatureLevel:
		return fmt.Errorf("%w: of version %d, this bfsd supports them up to version %d; start the release that wrote it", ErrLevel, required, o.FeatureLevel)
	}
	s.required.Store(required)
	if err := s.checkWitness(); err != nil {
		return found.refused(err)
	}
	if readable && s.kept[prefixFormat][0] == formatBlocks {
		if err := s.openBlocks(o.ReadOnly); err != nil {
			return err
		}
		leak, err := s.get(prefixLeak)
		if err != nil {
			return err
		}
		s.untidy.unknown = bytes.Equal(leak, s.untidy.mark(true))
	}
	if !o.ReadOnly {
		if err := s.fs.RemoveAll(s.spillDir()); err != nil {
			return fmt.Errorf("removing a checkpoint that was not finished: %w", err)
		}
		_ = s.fs.Remove(s.fs.PathJoin(s.dir, cacheName)) // it is rarely there, and only takes space
	}
	if s.kept[prefixIdentity] == nil {
		return s.adopt(o, found, meta.Seq, checkpointed)
	}
	if err := s.verify(o, found, meta.Seq); err != nil || o.ReadOnly {
		return err
	}
	if o.Epoch > s.epoch && o.LeavesEpoch != nil {
		if err := o.LeavesEpoch(s); err != nil {
			return err
		}
	}
	return s.EnterEpoch(o.Epoch)
}

// get reads a single key; nil: it does not exist.
func (s *Store) get(key byte) ([]byte, error) {
	value, closer, err := s.db.Get([]byte{key})
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, s.unreadable(fmt.Errorf("reading key %q: %w", key, err))
	}
	defer closer.Close()
	return append([]byte{}, value...), nil
}

// findings describe the directory before anything is changed.
type findings struct {
	database bool // Pebble finds a database
	tables   bool // there are tables or blocks, which only a database makes
	marked   bool // there is a file with a high-water mark
	markOK   bool // and it can be read
	whole    bool // both its slots can, and their view is of the caller's epoch
	mark     mark
	torn     bool // a log file was dropped (unsynced.go)
}

// viewKnown reports whether the mark's view is the highest that the replica ever sent anything in. A mark in doubt
// covers only what it has sent since the doubt began.
func (f *findings) viewKnown() bool { return f.whole && !f.mark.doubt }

func (f *findings) damage(format string, args ...any) *DamageError {
	return &DamageError{Kind: KindDatabase, What: fmt.Sprintf(format, args...), View: f.mark.view, ViewKnown: f.viewKnown()}
}

// inspect examines the directory without changing it. Pebble would treat a directory without its marker as empty, and
// delete unknown files.
func (s *Store) inspect(o *Options) (*findings, error) {
	f := &findings{}
	names, err := s.fs.List(s.dir)
	if errors.Is(err, os.ErrNotExist) {
		return f, nil
	}
	if err != nil {
		return nil, f.unread(fmt.Errorf("looking what is there: %w", err))
	}
	f.tables = slices.ContainsFunc(names, func(name string) bool { return filepath.Ext(name) == ".sst" || name == blocksName })
	f.marked = slices.Contains(names, markName)
	if f.marked {
		if f.mark, f.whole, f.markOK, err = readMark(s.fs, s.fs.PathJoin(s.dir, markName)); err != nil {
			return nil, f.unread(fmt.Errorf("reading the high-water mark: %w", err))
		}
	}
	if err := o.checkEpoch(f.mark.epoch); err != nil {
		return nil, err
	}
	if f.mark.epoch < o.Epoch {
		f.whole, f.mark.view = false, 0
	}
	desc, err := pebble.Peek(s.dir, s.fs)
	if err != nil {
		return nil, f.refused(err)
	}
	f.database = desc.Exists
	switch {
	case slices.Contains(names, condemnedName):
		return nil, f.damage("%s", readCondemned(s.fs, s.dir))
	case !f.database && (f.tables || f.markOK && !f.mark.empty()):
		return nil, f.damage("the database has no manifest any more")
	}
	return f, nil
}

// empty reports that nothing durable was promised under the mark.
func (m *mark) empty() bool { return m.end == 0 && m.stable == 0 && m.view == 0 }

// refused classifies an error from Pebble: the store is damaged, unless the machine is the cause.
func (f *findings) refused(err error) error {
	switch {
	case environmental(err), strings.Contains(err.Error(), "lock held by current process"):
		return err
	case strings.Contains(err.Error(), "unknown format major version"):
		return fmt.Errorf("%w: a newer bfsd wrote it; start that one", err)
	}
	damage := f.damage("%v", err)
	damage.Unread = passing(err)
	return damage
}

// unread is refused for errors that are no damage, except perhaps an unreadable disk.
func (f *findings) unread(err error) error {
	if passing(err) {
		return f.refused(err)
	}
	return err
}

// openDatabase opens Pebble, which may panic on damaged files.
func (s *Store) openDatabase(o Options, found *findings) (err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case error:
			err = found.refused(fmt.Errorf("the database cannot be read: %w", r))
		default:
			err = found.damage("the database cannot be read: %v", r)
		}
	}()
	s.options = &pebble.Options{
		FS:                 frugal(vital{readingAhead{s.fs}, s.faults}),
		FormatMajorVersion: databaseFormat,
		Logger:             s.faults.log,
		ReadOnly:           o.ReadOnly,
		ErrorIfNotExists:   found.database,
		EventListener: &pebble.EventListener{
			BackgroundError: s.faults.background, DataCorruption: s.faults.corruption,
			WALCreated: func(pebble.WALCreateInfo) { s.tally.began.Store(true) },
		},
		MemTableSize: s.memTableSize(),
	}
	memTables := 2 * int(s.options.MemTableSize) // of a busy store; Pebble takes them from the cache
	s.options.Cache = pebble.NewCache(cacheSize + int64(memTables))
	defer s.options.Cache.Unref() // the database has its own reference
	for i := range s.options.Levels {
		s.options.Levels[i].BlockSize = cmp.Or(o.blockSize, tableBlockSize)
	}
	s.options.EnsureDefaults()
	// A checkpoint written as one batch makes its log file that much longer, and Pebble reuses log files.
	s.spillAt = min(s.spillAt, int(s.options.MemTableSize/4))
	// The last run may have had durability os, whatever this one has.
	s.options.FS = strictLogs{s.options.FS}
	dropsTorn := o.Durability == OS && !o.ReadOnly
	for torn := 1; ; torn++ {
		if s.db, err = pebble.Open(s.dir, s.options); err == nil {
			if o.ReadOnly { // it will never have more memtables
				s.options.Cache.Reserve(max(0, memTables-int(s.db.Metrics().MemTable.Size)))
			}
			return nil
		}
		if !dropsTorn || !isTorn(err) {
			break
		}
		if dropped, err := s.dropLastLog(torn); err != nil {
			return err
		} else if !dropped {
			break
		}
		found.torn = true
	}
	s.db = nil
	if !found.database && !found.marked {
		return err // nothing was there that could be damaged
	}
	if !dropsTorn && isTorn(err) {
		err = fmt.Errorf("%w (after a power cut under durability os, only a start with os repairs the log)", err)
	}
	return found.refused(err)
}

// readEnds finds the end of the log and its newest view record.
func (s *Store) readEnds() error {
	if end := s.kept[prefixEnd]; len(end) == 8 {
		s.next = binary.BigEndian.Uint64(end)
	}
	return s.eachRecord(func(seq wire.Seq, n uint64, _ []byte, _ bool) error {
		s.next = max(s.next, n+1)
		if seq == 0 && n >= s.viewRecord {
			s.viewRecord = n
			s.viewKept.Store(n)
		}
		return nil
	})
}

// unreadable classifies a read error, and adds the file name if Pebble has reported it.
func (s *Store) unreadable(err error) error {
	s.faults.mu.Lock()
	defer s.faults.mu.Unlock()
	if s.faults.opening != nil {
		err = fmt.Errorf("%w (%w)", err, s.faults.opening)
	}
	return s.found.refused(err)
}

// Unusable returns the error for a store whose content is wrong although the disk reports no damage.
func (s *Store) Unusable(format string, args ...any) error {
	return &DamageError{Kind: KindCheckpoint, What: fmt.Errorf(format, args...).Error(), View: s.found.mark.view, ViewKnown: s.found.viewKnown()}
}
