package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"sync"

	"bfsd/replica/wire"
)

// A record with whole pages has them in blocks. Its key has one more byte, and its value is, for each run of pages, the bytes before them and
// their places, and at last the bytes after the last run:
//
//	length (4)  bytes  count (4)  places   …   length (4)  bytes  0 (4)

// loggedRun is a run with its places.
type loggedRun struct {
	seq    wire.Seq
	places []place
	pages  []byte
	hashes []uint64 // for their fingerprints
}

// blockLog knows the blocks of the log's records, and finds them by their content.
type blockLog struct {
	mu      sync.Mutex
	seed    maphash.Seed
	batches map[wire.Seq][]loggedPage
	// offered is the blocks that have been written, and that no checkpoint has taken over. Clients cannot know the seed, so they cannot make two
	// pages with one fingerprint.
	offered map[fingerprint][]uint64
}

// fingerprint identifies the bytes of a page.
type fingerprint struct {
	hash uint64
	sum  uint32
}

type loggedPage struct {
	fingerprint
	block uint64
}

func newBlockLog() blockLog {
	return blockLog{seed: maphash.MakeSeed(), batches: map[wire.Seq][]loggedPage{}, offered: map[fingerprint][]uint64{}}
}

// AppendPaged is Append for a record with whole pages, which a checkpoint may get later: they are then not written again. The pages must not
// change any more.
func (s *Store) AppendPaged(seq wire.Seq, record []byte, gaps []wire.Gap) error {
	if len(gaps) == 0 || seq == 0 || !s.blocks.on.Load() {
		return s.Append(seq, wire.FillGaps(record, gaps))
	}
	var value []byte
	done := 0
	for _, g := range append(slices.Clip(gaps), wire.Gap{Offset: len(record)}) {
		count := len(g.Pages) / blockSize
		value = append(binary.BigEndian.AppendUint32(value, uint32(g.Offset-done)), record[done:g.Offset]...)
		value, done = binary.BigEndian.AppendUint32(value, uint32(count)), g.Offset
		run := loggedRun{seq, make([]place, count), g.Pages, make([]uint64, count)}
		for i, block := range s.blocks.allocate(&s.blocks.logged, count) {
			page := g.Pages[i*blockSize:][:blockSize]
			run.places[i], run.hashes[i] = place{block, sumOf(page)}, maphash.Bytes(s.blocks.log.seed, page) // while the processor has it
			value = run.places[i].append(value)
		}
		if count > 0 {
			s.runs = append(s.runs, run)
		}
	}
	return s.append(seq, append(recordKey(seq, s.next), pagedMark), value)
}

const pagedMark = 1

// writeRuns writes the pages of some groups, as durably as their records will be.
func (s *Store) writeRuns(groups []*Group) error {
	wrote := false
	for _, g := range groups {
		for _, run := range *g.runs {
			if err := s.blocks.write(run.places, run.pages); err != nil {
				return err
			}
			wrote = true
		}
	}
	if !wrote || s.durability == OS {
		return nil
	}
	err := s.blocks.sync()
	for _, g := range groups {
		for _, run := range *g.runs {
			s.blocks.uncache(run.places)
		}
	}
	return err
}

// offer notes the blocks of a record that is in the database. They are free again when dropLogged says that it has gone.
func (b *blocks) offer(run loggedRun) {
	pages, stored := make([]loggedPage, len(run.places)), b.checkpoint()
	for i, p := range run.places {
		pages[i] = loggedPage{fingerprint{run.hashes[i], p.sum}, p.block}
	}
	l := &b.log
	l.mu.Lock()
	defer l.mu.Unlock()
	l.batches[run.seq] = append(l.batches[run.seq], pages...)
	for _, p := range pages {
		if !stored.has(p.block) { // as after a restart
			l.offered[p.fingerprint] = append(l.offered[p.fingerprint], p.block)
		}
	}
}

// adopt returns a block of the log that has a page, once, for the checkpoint in progress.
func (b *blocks) adopt(page []byte, sum uint32) (block uint64, ok bool) {
	l, c := &b.log, fingerprint{maphash.Bytes(b.log.seed, page), sum}
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.offered[c]
	if len(list) == 0 {
		return 0, false
	}
	if l.offered[c] = list[1:]; len(list) == 1 {
		delete(l.offered, c)
	}
	b.mark(&b.writing, true, list[0])
	return list[0], true
}

// takeLogged ends the offers of the batches up to one, and returns their blocks. The caller deletes the records, and then frees the blocks. A
// record that comes later keeps its own until the next checkpoint.
func (b *blocks) takeLogged(upTo wire.Seq) (list []uint64) {
	l := &b.log
	l.mu.Lock()
	defer l.mu.Unlock()
	gone, contents := map[uint64]bool{}, map[fingerprint]bool{}
	for seq, pages := range l.batches {
		if seq > upTo {
			continue
		}
		for _, p := range pages {
			if list = append(list, p.block); l.offered[p.fingerprint] != nil {
				gone[p.block], contents[p.fingerprint] = true, true
			}
		}
		delete(l.batches, seq)
	}
	for c := range contents {
		if l.offered[c] = slices.DeleteFunc(l.offered[c], func(block uint64) bool { return gone[block] }); len(l.offered[c]) == 0 {
			delete(l.offered, c)
		}
	}
	return list
}

var errPagedRecord = errors.New("a record with pages is malformed")

// readPaged returns a record that has pages in blocks. each is told its runs.
func (b *blocks) readPaged(seq wire.Seq, value []byte, each func(loggedRun)) (record []byte, err error) {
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
			return record, nil
		}
		run := loggedRun{seq: seq, places: make([]place, count)}
		for i := range run.places {
			if run.places[i], ok = parsePlace(value[:placeLen]); !ok {
				return nil, errPagedRecord
			}
			value = value[placeLen:]
		}
		record = append(record, make([]byte, count*blockSize)...)
		run.pages = record[len(record)-count*blockSize:]
		if _, bad := b.read(run.places, run.pages); bad != nil {
			return nil, bad
		}
		each(run)
	}
	return nil, errPagedRecord
}

// recordMax bounds a record that is read, far above any batch.
const recordMax = 1 << 30

// takeLogsBlocks checks the blocks of the records after a checkpoint, and takes them into use. It returns what is lost if one is damaged, as it
// may be after a power cut with durability os.
func (s *Store) takeLogsBlocks(stable wire.Seq) (lost string, err error) {
	var damage error
	err = s.eachRecord(func(seq wire.Seq, _ uint64, value []byte, paged bool) error {
		if paged && seq > stable && damage == nil {
			_, damage = s.blocks.readPaged(seq, value, func(run loggedRun) {
				for i, p := range run.places {
					run.hashes = append(run.hashes, maphash.Bytes(s.blocks.log.seed, run.pages[i*blockSize:][:blockSize]))
					s.blocks.mark(&s.blocks.logged, true, p.block)
				}
				s.blocks.offer(run)
			})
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
