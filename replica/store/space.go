package store

import (
	"maps"
	"math"
	"math/bits"
	"slices"
	"sync"
)

// space knows which blocks are free: those that neither the stored checkpoint, a kept version, a record of the log nor a read or write in
// progress names. Only the first of these is stored as a bitmap, in the checkpoint's own commit, so a crash leaks no block. Its methods are safe on any
// goroutine, and wait for no disk.
type space struct {
	mu      sync.Mutex
	stored  bitmap
	kept    map[*version]bitmap
	readers map[*[]bitmap]bool // each has the checkpoints that were replaced while it read
	logged  bitmap
	writing bitmap // by a checkpoint or a repair, or being given back to the host
	backed  bitmap // the host may have given them room
	narrow  cursor // for any free block
	wide    cursor // for 64 in a row
	reach   uint64 // no wide gap from this block on is preferred to a narrow one

	// The counts of three bitmaps. With them, no job reads a chunk that has not changed.
	storedCount, loggedCount, backedCount blockCounts
}

// cursor says where a search for some kind of gap continues.
type cursor struct {
	from []int // by chunk: no such gap begins before this word
	full int   // nor before this chunk
}

// find returns the first block of the lowest gap. It skips the chunks for which mayBegin is false.
// begins returns the gap's bit in a word, or 64.
func (c *cursor) find(mayBegin func(i int) bool, begins func(i, word int) int) uint64 {
	for ; ; c.full++ {
		if c.full == len(c.from) {
			c.from = append(c.from, 0)
		}
		if !mayBegin(c.full) {
			continue
		}
		for word := &c.from[c.full]; *word < chunkWords; *word++ {
			if bit := begins(c.full, *word); bit < 64 {
				return uint64(c.full*chunkBlocks + *word*64 + bit)
			}
		}
	}
}

// taken returns the blocks of a word that are not free. The caller holds mu.
func (s *space) taken(i, word int) (set uint64) {
	add := func(m bitmap) {
		if c := m.chunk(i); c != nil {
			set |= c[word]
		}
	}
	add(s.stored)
	if set == math.MaxUint64 { // as in nearly all words of a large store
		return set
	}
	add(s.logged)
	add(s.writing)
	for _, m := range s.kept {
		add(m)
	}
	for replaced := range s.readers {
		for _, m := range *replaced {
			add(m)
		}
	}
	return set
}

// unstored returns the most blocks that can be free in a chunk.
func (s *space) unstored(i int) uint64 { return chunkBlocks - s.storedCount.in(i) }

func (s *space) mayHaveGap(i int) bool { return s.unstored(i) > 0 }

// mayHaveWideGap counts the next chunk, too, because the gap may end there.
func (s *space) mayHaveWideGap(i int) bool {
	return s.unstored(i) > 0 && s.unstored(i)+s.unstored(i+1) >= 64
}

func (s *space) anyGap(i, word int) int { return bits.TrailingZeros64(^s.taken(i, word)) }

func (s *space) wideGap(i, word int) int {
	if c := s.stored.chunk(i); c != nil && c[word]>>63 == 1 {
		return 64
	}
	bit := bits.Len64(s.taken(i, word))
	if next := word + 1; bit < 64 && bits.TrailingZeros64(s.taken(i+next/chunkWords, next%chunkWords)) >= bit {
		return bit
	}
	return 64
}

// longRun is how many pages of one write are kept out of the gaps that small files have left.
const longRun = 16

// allocate adds the lowest free blocks to one of s's own bitmaps, and returns them. A long run takes
// the lowest wide gaps instead, while there are any within reach.
func (s *space) allocate(to *bitmap, count int) (list []uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for block := uint64(0); len(list) < count; block++ {
		if list == nil || s.taken(int(block/chunkBlocks), int(block%chunkBlocks/64))>>(block%64)&1 == 1 {
			if count >= longRun {
				block = s.wide.find(s.mayHaveWideGap, s.wideGap)
			}
			if count < longRun || block >= s.reach {
				block = s.narrow.find(s.mayHaveGap, s.anyGap)
			}
		}
		s.set(to, block, true)
		s.set(&s.backed, block, true)
		list = append(list, block)
	}
	return list
}

// set changes one of s's own bitmaps, and its count. The caller holds mu.
func (s *space) set(in *bitmap, block uint64, member bool) {
	if in.has(block) == member {
		return
	}
	in.set(block, member, nil)
	i, change := int(block/chunkBlocks), 1
	if !member {
		change = -1
	}
	switch in {
	case &s.logged:
		s.loggedCount.add(i, change)
	case &s.backed:
		s.backedCount.add(i, change)
	}
}

// back notes that the host may have given room to all blocks of a file.
func (s *space) back(blocks uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for first := uint64(0); first < min(blocks, chunksMax*chunkBlocks); first += 64 {
		s.backed.set(first, true, nil)
		s.backed[first/chunkBlocks][first%chunkBlocks/64] = math.MaxUint64
	}
	for i, c := range s.backed {
		s.backedCount.recount(i, c)
	}
}

// storedBlocks counts the blocks of the stored checkpoint.
func (s *space) storedBlocks() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.storedCount.all
}

// setReach bounds what skipped gaps cost, given the blocks that the file takes of the disk. They may
// double its length. But they are filled first if the host has not taken them back: the advised
// size of a disk has space for spareBlocks, and for one in gapsPart.
func (s *space) setReach(onDisk uint64) {
	const gapsPart, reachMost = 64, 15 << 40 / blockSize // a file on ext4 ends at 16 TiB
	stored, kept := s.storedBlocks(), s.keptOnly()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reach = min(2*stored, reachMost)
	if onDisk > stored+kept+s.loggedCount.all+spareBlocks+stored/gapsPart {
		s.reach = 0
	}
}

// mark adds blocks to one of s's own bitmaps, or removes them.
func (s *space) mark(in *bitmap, member bool, blocks ...uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, block := range blocks {
		s.set(in, block, member)
		if !member {
			s.search(int(block / chunkBlocks))
		}
	}
}

// search makes allocate look at a chunk again. The caller holds mu.
func (s *space) search(i int) {
	for _, c := range []*cursor{&s.narrow, &s.wide} {
		if i < len(c.from) {
			c.from[i], c.full = 0, min(c.full, i)
		}
	}
}

// checkpoint returns the blocks of the stored checkpoint, which nobody changes.
func (s *space) checkpoint() bitmap {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stored
}

// commit ends a write in progress. stored is the blocks of the checkpoint that is durable now.
func (s *space) commit(stored bitmap) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for replaced := range s.readers {
		*replaced = append(*replaced, s.stored)
	}
	differing(s.stored, stored, func(i int) {
		s.search(i)
		s.storedCount.recount(i, stored.chunk(i))
	})
	differing(s.writing, nil, s.search)
	s.stored, s.writing = stored, nil
}

// hold keeps every block whose place can be read from the database from now until done. Otherwise a slow reader would find another page there, and
// blame the disk.
func (s *space) hold() (done func()) {
	replaced := new([]bitmap)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readers == nil {
		s.readers = map[*[]bitmap]bool{}
	}
	s.readers[replaced] = true
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.readers, replaced)
		for _, m := range *replaced {
			differing(m, s.stored, s.search)
		}
	}
}

// keep keeps the blocks of the stored checkpoint for a version.
func (s *space) keep(v *version) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.kept == nil {
		s.kept = map[*version]bitmap{}
	}
	s.kept[v] = s.stored
}

func (s *space) release(v *version) {
	s.mu.Lock()
	defer s.mu.Unlock()
	differing(s.kept[v], s.stored, s.search)
	delete(s.kept, v)
}

// keptOnly counts the blocks that kept versions have, and the stored checkpoint has not.
func (s *space) keptOnly() (count uint64) {
	s.mu.Lock()
	stored, kept := s.stored, slices.Collect(maps.Values(s.kept))
	s.mu.Unlock()
	only := map[int]*chunk{}
	for _, m := range kept {
		differing(m, stored, func(i int) {
			if only[i] == nil {
				only[i] = new(chunk)
			}
			for word := 0; m.chunk(i) != nil && word < chunkWords; word++ {
				only[i][word] |= m[i][word]
				if c := stored.chunk(i); c != nil {
					only[i][word] &^= c[word]
				}
			}
		})
	}
	return bitmap(slices.Collect(maps.Values(only))).count()
}

// extent is a run of blocks.
type extent struct{ first, count uint64 }

// spareBlocks is how many free blocks stay with the store: 256 MiB. Writing to a block that has its room already needs no commit of
// the host's journal, and a busy replica frees and takes about that much with each checkpoint.
const spareBlocks = 2 * chunkBlocks

// holesMost is how many holes are made at a time: each is a transaction of the host's file system.
const holesMost = 256

// mayHaveSurplus relies on that all blocks in use are backed.
func (s *space) mayHaveSurplus() bool {
	s.mu.Lock()
	backed, needed := s.backedCount.all, s.storedCount.all+spareBlocks
	s.mu.Unlock()
	return backed > needed && backed > needed+s.keptOnly()
}

// surplus takes some of the free blocks that should go back to the host. They are in use until commit.
func (s *space) surplus() (list []extent, more bool) {
	if !s.mayHaveSurplus() {
		return nil, false
	}
	stored, spare, blocks := s.checkpoint(), spareBlocks, 0
	for i := 0; !more; i++ {
		s.mu.Lock()
		for i < len(s.backed) && s.backedCount.in(i) <= s.storedCount.in(i) {
			i++
		}
		if i >= len(s.backed) {
			s.mu.Unlock()
			break
		}
		used := stored.chunk(i)
		for c, word := s.backed[i], 0; c != nil && word < chunkWords && !more; word++ {
			if c[word] == 0 || used != nil && c[word] == used[word] {
				continue
			}
			free := c[word] &^ s.taken(i, word)
			if spare -= bits.OnesCount64(free); spare >= 0 {
				continue
			}
			for ; free != 0; free, blocks = free&(free-1), blocks+1 {
				block := uint64(i*chunkBlocks + 64*word + bits.TrailingZeros64(free))
				s.set(&s.backed, block, false)
				s.set(&s.writing, block, true)
				if last := len(list) - 1; last >= 0 && list[last].first+list[last].count == block {
					list[last].count++
				} else {
					list = append(list, extent{block, 1})
				}
			}
			more = len(list) >= holesMost || blocks >= tidyStep
		}
		s.mu.Unlock()
	}
	return list, more
}
