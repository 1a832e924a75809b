package store

import (
	"maps"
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
	from    []int  // by chunk: no word before this one has a free block
	full    int    // no chunk before this one has
}

// taken returns the blocks of a word that are not free. The caller holds mu.
func (s *space) taken(i, word int) (set uint64) {
	add := func(m bitmap) {
		if c := m.chunk(i); c != nil {
			set |= c[word]
		}
	}
	add(s.stored)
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

// allocate adds the lowest free blocks to one of s's own bitmaps, and returns them. So the file is no longer than the most blocks that
// were in use at a time.
func (s *space) allocate(to *bitmap, count int) (list []uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := s.full; count > 0; i = s.full {
		if i == len(s.from) {
			s.from = append(s.from, 0)
		}
		if s.from[i] == chunkWords {
			s.full++
			continue
		}
		free := ^s.taken(i, s.from[i])
		for ; free != 0 && count > 0; free, count = free&(free-1), count-1 {
			block := uint64(i*chunkBlocks + s.from[i]*64 + bits.TrailingZeros64(free))
			to.set(block, true, nil)
			s.backed.set(block, true, nil)
			list = append(list, block)
		}
		if free == 0 {
			s.from[i]++
		}
	}
	return list
}

// mark adds blocks to one of s's own bitmaps, or removes them.
func (s *space) mark(in *bitmap, member bool, blocks ...uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, block := range blocks {
		if in.set(block, member, nil); !member {
			s.search(int(block / chunkBlocks))
		}
	}
}

// search makes allocate look at a chunk again. The caller holds mu.
func (s *space) search(i int) {
	if i < len(s.from) {
		s.from[i], s.full = 0, min(s.full, i)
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
	differing(s.stored, stored, s.search)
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

// surplus takes some of the free blocks that should go back to the host. They are in use until commit.
func (s *space) surplus() (list []extent, more bool) {
	stored, spare, blocks := s.checkpoint(), spareBlocks, 0
	for i := 0; !more; i++ {
		s.mu.Lock()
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
			for c[word] &^= free; free != 0; free, blocks = free&(free-1), blocks+1 {
				block := uint64(i*chunkBlocks + 64*word + bits.TrailingZeros64(free))
				s.writing.set(block, true, nil)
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
