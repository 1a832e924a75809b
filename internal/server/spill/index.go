package spill

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/base/tree"
)

// index is a temporary database, which its first Commit makes. It has the records of a tree, and
// what its owner puts beside them.
type index struct {
	disk  tables
	db    *pebble.DB
	batch pebble.Batch
	key   []byte
	idle  map[byte]*pebble.Iterator // of the last scan with each prefix: the next one is mostly nearby

	commits uint64 // an iterator does not see later ones
}

const (
	prefixPair   = 'p'
	prefixRecord = 'r'

	tableSize = 2 << 20 // a table is in memory until it is finished
	cacheSize = 4 * tableSize
)

func newIndex(place Place) *index {
	return &index{disk: tables{FS: vfs.NewMem(), files: place.indexFiles(), warn: place.Warn, moved: map[string]piece{}}, idle: map[byte]*pebble.Iterator{}}
}

// set changes a value, or removes it if it is nil.
func (x *index) set(prefix byte, key, value []byte) error {
	if x.key = append(append(x.key[:0], prefix), key...); value == nil {
		return x.batch.Delete(x.key, nil)
	}
	return x.batch.Set(x.key, value, nil)
}

// span returns the bounds of the keys from one to another, both included.
func span(prefix byte, from, to []byte) (start, end []byte) {
	return slices.Concat([]byte{prefix}, from), slices.Concat([]byte{prefix}, to, []byte{0})
}

func (x *index) drop(prefix byte, from, to []byte) error {
	start, end := span(prefix, from, to)
	return x.batch.DeleteRange(start, end, nil)
}

// scan calls yield for the committed values from one key to another, until it returns false.
func (x *index) scan(prefix byte, from, to []byte, yield func(key, value []byte) bool) (err error) {
	if x.db == nil {
		return nil
	}
	iter, commits := x.idle[prefix], x.commits
	delete(x.idle, prefix) // yield may scan, too
	if iter == nil {
		if iter, err = x.db.NewIter(nil); err != nil {
			return err
		}
	}
	start, end := span(prefix, from, to)
	iter.SetBounds(start, end)
	for ok := iter.SeekGE(start); ok && yield(iter.Key()[1:], iter.Value()); ok = iter.Next() {
	}
	if iter.Error() != nil || x.idle[prefix] != nil || commits != x.commits {
		return iter.Close()
	}
	x.idle[prefix] = iter
	return nil
}

// closeIdle ends the iterators that scan has kept.
func (x *index) closeIdle() {
	for _, iter := range x.idle {
		_ = iter.Close() // scan keeps none with an error
	}
	clear(x.idle)
}

// Adopt implements tree.Writer. A temporary store has no log.
func (*index) Adopt([]byte, tree.Run, int) (bool, error) { return false, nil }

// PutRecord implements tree.Writer.
func (x *index) PutRecord(key, record []byte) error { return x.set(prefixRecord, key, record) }

// DropRecords implements tree.Writer.
func (x *index) DropRecords(from, to []byte) error { return x.drop(prefixRecord, from, to) }

// Records implements tree.Index.
func (x *index) Records(_ uint64, from, to []byte, yield func(key, record []byte) bool) (uint64, error) {
	return 0, x.scan(prefixRecord, from, to, yield)
}

// Mend implements fsstate.PageStore. The pairs are nowhere else.
func (*index) Mend([]byte, [32]byte, error) (node []byte, again bool) { return nil, false }

// Commit implements tree.Scratch.
func (x *index) Commit() (err error) {
	if x.batch.Empty() {
		return nil
	}
	if x.db == nil {
		o := &pebble.Options{
			FS: &x.disk, DisableWAL: true, DisableTableStats: true, MemTableSize: tableSize, CacheSize: cacheSize, Logger: quiet{pebble.DefaultLogger},
			EventListener: &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}}, // the reader gets an error
		}
		for i := range o.TargetFileSizes {
			o.TargetFileSizes[i] = tableSize
		}
		if x.db, err = pebble.Open("", o); err != nil {
			return err
		}
	}
	x.closeIdle()
	x.commits++
	defer x.batch.Reset()
	return x.db.Apply(&x.batch, pebble.NoSync)
}

// Close frees the memory and the disk space.
func (x *index) Close() (err error) {
	x.closeIdle()
	if x.db != nil {
		err, x.db = x.db.Close(), nil
	}
	for _, file := range x.disk.files {
		err = errors.Join(err, file.close())
	}
	return err
}

type quiet struct{ pebble.Logger }

// Infof implements pebble.Logger.
func (quiet) Infof(string, ...any) {}
