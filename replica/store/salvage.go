package store

import "sync"

// salvage reads past bad blocks: see Options.Salvage.
type salvage struct {
	tell func(key []byte) // nil: a bad block is an error
	mu   sync.Mutex
	lost bitmap // a weak sector may be readable later, but its page must not change
}

// Salvaged reports whether zeros have replaced a page so far. The checkpoint then has another root.
func (s *Store) Salvaged() bool {
	v := &s.blocks.salvage
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.lost != nil
}

// readPages is read for the pages of a checkpoint.
func (b *blocks) readPages(keys [][]byte, places []place, pages []byte) (good int, bad *blockError) {
	v := &b.salvage
	if good, bad = b.read(places, pages); v.tell == nil {
		return good, bad
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for i, at := range places {
		page := pages[i*blockSize:][:blockSize]
		if i >= good && !v.lost.has(at.block) {
			if _, bad := b.read(places[i:i+1], page); bad != nil {
				v.lost.set(at.block, true, nil)
				v.tell(keys[i])
			}
		}
		if v.lost.has(at.block) {
			clear(page)
		}
	}
	return len(places), nil
}
