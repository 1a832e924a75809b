package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"bfsd/internal/base/buffer"
	"bfsd/replica/wire"
)

// A record with whole pages has them in blocks. Its key has one more byte, and its value is, for each run of pages, the bytes before them and
// their places, and at last the bytes after the last run:
//
//	length (4)  bytes  count (4)  places   …   length (4)  bytes  0 (4)

// loggedRun is the pages of a request, with their places. It implements wire.Run.
type loggedRun struct {
	store  *Store
	seq    wire.Seq
	places []place
	logged atomic.Bool // its record is in the database, and its blocks are not free yet

	mu    sync.Mutex
	pages []byte         // until they are written
	in    *buffer.Buffer // has them
}

// Read implements wire.Run.
func (r *loggedRun) Read(first int, pages []byte) error {
	r.mu.Lock()
	unwritten := r.pages != nil
	if unwritten {
		copy(pages, r.pages[first*blockSize:])
	}
	r.mu.Unlock()
	if unwritten {
		return nil
	}
	if err := r.store.beginRead(); err != nil {
		return err
	}
	defer r.store.readers.Done()
	if _, bad := r.store.blocks.read(r.places[first:][:len(pages)/blockSize], pages); bad != nil {
		return bad
	}
	return nil
}

// write writes the pages, and gives up their memory.
func (r *loggedRun) write() error {
	if err := r.store.blocks.write(r.places, r.pages); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.in.Release()
	r.pages, r.in = nil, nil
	return nil
}

// blockLog knows the runs whose blocks are in use.
type blockLog struct {
	mu   sync.Mutex
	runs []*loggedRun
	kept atomic.Uint64 // see KeepRuns
}

// AppendPaged is Append for a record with whole pages. These must not change any more.
func (s *Store) AppendPaged(seq wire.Seq, record []byte, gaps []wire.Gap) error {
	_, err := s.AppendRuns(seq, record, gaps)
	return err
}

// AppendRuns is AppendPaged, and returns a run for each gap; none while the store has no blocks. A
// checkpoint can take over their blocks (Writer.Adopt). They can be read until a checkpoint drops
// the record, and KeepRuns no longer covers it.
func (s *Store) AppendRuns(seq wire.Seq, record []byte, gaps []wire.Gap) (runs []wire.Run, err error) {
	if len(gaps) == 0 || seq == 0 || !s.blocks.on.Load() {
		return nil, s.Append(seq, wire.FillGaps(record, gaps))
	}
	value, done := s.paged[:0], 0
	for _, g := range append(slices.Clip(gaps), wire.Gap{Offset: len(record)}) {
		count := len(g.Pages) / blockSize
		value = append(binary.BigEndian.AppendUint32(value, uint32(g.Offset-done)), record[done:g.Offset]...)
		value, done = binary.BigEndian.AppendUint32(value, uint32(count)), g.Offset
		if count == 0 {
			continue
		}
		run := &loggedRun{store: s, seq: seq, places: make([]place, count), pages: g.Pages, in: g.In.Hold()}
		for i, block := range s.blocks.allocate(&s.blocks.logged, count) {
			run.places[i] = place{block, sumOf(g.Pages[i*blockSize:][:blockSize])}
			value = run.places[i].append(value)
		}
		s.runs, runs = append(s.runs, run), append(runs, run)
	}
	s.paged = value
	return runs, s.append(seq, append(recordKey(seq, s.next), pagedMark), value)
}

const pagedMark = 1

// KeepRuns keeps the runs of the batches from one on readable after their records have gone; 0: none.
// It is safe on any goroutine, and takes effect with the next checkpoint.
func (s *Store) KeepRuns(from wire.Seq) { s.blocks.log.kept.Store(uint64(from)) }

// writeRuns writes the pages of some groups, as durably as their records will be.
func (s *Store) writeRuns(groups []*Group) error {
	wrote := false
	for _, g := range groups {
		for _, run := range *g.runs {
			if err := run.write(); err != nil {
				return err
			}
			wrote = true
		}
	}
	if !wrote || s.durability == OS {
		return nil
	}
	return s.blocks.syncLog()
}

// Uncache drops the kernel's copy of the pages of committed groups. Commit leaves that to its caller,
// who first sends what has waited for the commit.
func (s *Store) Uncache(groups ...*Group) {
	hasPages := slices.ContainsFunc(groups, func(g *Group) bool { return len(*g.runs) > 0 })
	if !hasPages || s.durability == OS {
		return
	}
	runtime.Gosched() // with a single processor, the links would wait for the system calls
	for _, g := range groups {
		for _, run := range *g.runs {
			s.blocks.uncache(run.places)
		}
	}
}

// add notes a run whose record is in the database.
func (l *blockLog) add(run *loggedRun) {
	l.mu.Lock()
	defer l.mu.Unlock()
	run.logged.Store(true)
	l.runs = append(l.runs, run)
}

// unkept returns the last batch whose runs may go with the records up to a checkpoint.
func (l *blockLog) unkept(checkpoint wire.Seq) wire.Seq {
	if from := wire.Seq(l.kept.Load()); from > 0 {
		return min(checkpoint, from-1)
	}
	return checkpoint
}

// takeLogged ends the runs of the batches up to one, and returns them. The caller deletes the records, and then frees the blocks. A
// record that comes later keeps its own until the next checkpoint.
func (b *blocks) takeLogged(upTo wire.Seq) (ended []*loggedRun) {
	l := &b.log
	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs = slices.DeleteFunc(l.runs, func(run *loggedRun) bool {
		if run.seq > upTo {
			return false
		}
		run.logged.Store(false)
		ended = append(ended, run)
		return true
	})
	return ended
}

// markRuns takes the blocks of some runs into use, or frees them.
func (b *blocks) markRuns(used bool, runs ...*loggedRun) {
	var list []uint64
	for _, run := range runs {
		list = list[:0]
		for _, p := range run.places {
			list = append(list, p.block)
		}
		b.mark(&b.logged, used, list...)
	}
}

// find returns the run that begins with a block; nil if there is none.
func (l *blockLog) find(block uint64) *loggedRun {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, run := range l.runs {
		if run.places[0].block == block {
			return run
		}
	}
	return nil
}

var errPagedRecord = errors.New("a record with pages is malformed")

// readPaged returns a record that has pages in blocks, and the places of its runs.
func (b *blocks) readPaged(value []byte) (record []byte, runs [][]place, err error) {
	number := func(size int) (int, bool) {
		if len(value) < 4 || int64(binary.BigEndian.Uint32(value))*int64(size) > int64(len(value)-4) {
			return 0, false
		}
		n := int(binary.BigEndian.Uint32(value))
		value = value[4:]
		return n, true
	}
	for b.on.Load() {
		length, ok := number(1)
		record, value = append(record, value[:length]...), value[length:]
		count, counted := number(placeLen)
		if !ok || !counted || len(record)+count*blockSize > recordMax {
			break
		}
		if count == 0 {
			return record, runs, nil
		}
		places := make([]place, count)
		for i := range places {
			if places[i], ok = parsePlace(value[:placeLen]); !ok {
				return nil, nil, errPagedRecord
			}
			value = value[placeLen:]
		}
		record = append(record, make([]byte, count*blockSize)...)
		if _, bad := b.read(places, record[len(record)-count*blockSize:]); bad != nil {
			return nil, nil, bad
		}
		runs = append(runs, places)
	}
	return nil, nil, errPagedRecord
}

// recordMax bounds a record that is read, far above any batch.
const recordMax = 1 << 30

// takeLogsBlocks checks the blocks of the records after a checkpoint, and takes them into use. It returns what is lost if one is damaged, as it
// may be after a power cut with durability os.
func (s *Store) takeLogsBlocks(stable wire.Seq) (lost string, err error) {
	var damage error
	err = s.eachRecord(func(seq wire.Seq, _ uint64, value []byte, paged bool) error {
		var runs [][]place
		if paged && seq > stable && damage == nil {
			_, runs, damage = s.blocks.readPaged(value)
		}
		for _, places := range runs {
			run := &loggedRun{store: s, seq: seq, places: places}
			s.blocks.markRuns(true, run)
			s.blocks.log.add(run)
		}
		return nil
	})
	switch {
	case err != nil || damage == nil:
		return "", err
	case passing(damage):
		return "", s.found.refused(damage)
	}
	return fmt.Sprintf("a request in the log is damaged: %v", damage), nil
}
