package lock

import (
	"cmp"
	"slices"
	"sort"

	"bfsd/fsstate/fsop"
)

// lockFilesMax bounds the cache of fileLocks. When it is full, it is cleared. The table itself
// bounds their records.
const lockFilesMax = 64

// fileLocks caches the locks on a file and the requests for more, so that an operation finds the
// few that matter without scanning thousands. It is read from the tree, changes with it, and is
// dropped when the state is replaced (ClearCache). No result and no byte of the state depends on
// whether it was cached.
type fileLocks struct {
	held      records[*heldLock]
	requests  records[*lockRequest]
	exclusive spans
	shared    spans
	covers    int               // among held
	level     fsop.FeatureLevel // in force when it was read
	heard     fsop.Time         // no client with locks here was last heard from before this; 0 if that is unknown
}

// file returns the locks on a file.
func (l *locking) file(ino uint64) *fileLocks {
	if f := l.knownFile(ino); f != nil {
		return f
	}
	f := l.view().fileLocks(ino)
	if l.lockFiles == nil || len(l.lockFiles) >= lockFilesMax {
		l.lockFiles = make(map[uint64]*fileLocks)
	}
	l.lockFiles[ino] = f
	return f
}

// knownFile returns the cached locks on a file, else nil.
func (l *locking) knownFile(ino uint64) *fileLocks {
	if f := l.lockFiles[ino]; f != nil && f.level == l.state.FeatureLevel {
		return f
	}
	return nil
}

// fileLocks reads the locks on a file from the tree.
func (v View) fileLocks(ino uint64) *fileLocks {
	return v.fileLocksIf(ino, func(*heldLock) bool { return true })
}

// fileLocksOf is fileLocks for one process of a client.
func (v View) fileLocksOf(ino, client uint64, svid uint32) *fileLocks {
	if _, found := v.Get(IndexKey(client, ino)); !found {
		return &fileLocks{level: v.State.FeatureLevel}
	}
	return v.fileLocksIf(ino, func(h *heldLock) bool { return h.owner.client == client && h.owner.svid == svid })
}

// fileLocksIf reads the locks whose fixed part satisfies a condition.
func (v View) fileLocksIf(ino uint64, wanted func(*heldLock) bool) *fileLocks {
	f := &fileLocks{level: v.State.FeatureLevel}
	var fixed heldLock
	for id, b := range v.recordsOn(ino, lockHeld) {
		if !fixed.decodeFixed(id, b) || !wanted(&fixed) {
			continue
		}
		if h := new(heldLock); h.decode(id, b) {
			h.owner = identity(v.State, h.owner)
			f.addHeld(h)
		}
	}
	for id, b := range v.recordsOn(ino, lockWanted) {
		if !fixed.decodeFixed(id, b) || !wanted(&fixed) {
			continue
		}
		if r := new(lockRequest); r.decode(id, b) {
			r.owner = identity(v.State, r.owner)
			f.requests.add(r)
		}
	}
	return f
}

// ClearCache clears the cache, because the state was replaced.
func (table *Table) ClearCache() { table.lockFiles = nil }

// addHeld adds a lock, whose id must be the highest.
func (f *fileLocks) addHeld(h *heldLock) {
	f.held.add(h)
	f.spansOf(h).add(h)
	f.covers += int(fsop.Flag(h.owner.cover))
}

func (f *fileLocks) dropHeld(h *heldLock) {
	h.gone = true
	f.held.drop(h)
	f.spansOf(h).drop(h)
	f.covers -= int(fsop.Flag(h.owner.cover))
}

// size is what counts towards PerFileMax.
func (f *fileLocks) size() int { return len(f.held.all) + f.covers*coverRoom }

func (f *fileLocks) spansOf(h *heldLock) *spans {
	if h.exclusive {
		return &f.exclusive
	}
	return &f.shared
}

// conflict returns a lock that conflicts with the wanted one, nil if there is none.
func (f *fileLocks) conflict(want *heldLock) *heldLock {
	if h := f.exclusive.conflicting(want); h != nil || !want.exclusive {
		return h
	}
	return f.shared.conflicting(want)
}

// blocked reports whether a lock conflicts with a request. It searches only when the lock that it
// found last is gone.
func (f *fileLocks) blocked(r *lockRequest) bool {
	if r.conflict == nil || r.conflict.gone {
		r.conflict = f.conflict(&r.heldLock)
	}
	return r.conflict != nil
}

type record interface{ lock() *heldLock }

// records are the locks or the requests on a file.
type records[R record] struct {
	all     []R               // by id, which is the order of arrival
	byOwner map[lockOwner][]R // nil until of is called: most files only ever have one lock
}

// of returns an owner's records, by id.
func (s *records[R]) of(owner lockOwner) []R {
	if s.byOwner == nil {
		s.byOwner = make(map[lockOwner][]R)
		for _, r := range s.all {
			s.byOwner[r.lock().owner] = append(s.byOwner[r.lock().owner], r)
		}
	}
	return s.byOwner[owner]
}

// add adds a record, whose id must be the highest.
func (s *records[R]) add(r R) {
	s.all = append(s.all, r)
	if owner := r.lock().owner; s.byOwner != nil {
		s.byOwner[owner] = append(s.byOwner[owner], r)
	}
}

func (s *records[R]) drop(r R) {
	owner, id := r.lock().owner, r.lock().id
	s.all = without(s.all, id)
	if left := without(s.byOwner[owner], id); len(left) > 0 {
		s.byOwner[owner] = left
	} else {
		delete(s.byOwner, owner)
	}
}

// find returns the record with an id, nil if there is none.
func (s *records[R]) find(id uint64) (r R) {
	if i, found := slices.BinarySearchFunc(s.all, id, byID); found {
		r = s.all[i]
	}
	return r
}

// without removes a record from a list that is sorted by id.
func without[R record](list []R, id uint64) []R {
	if i, found := slices.BinarySearchFunc(list, id, byID); found {
		return slices.Delete(list, i, i+1)
	}
	return list
}

func byID[R record](r R, id uint64) int { return cmp.Compare(r.lock().id, id) }

// spans are locks of one mode, sorted by first byte. For each, reach has the highest last byte of
// it and all before it.
type spans struct {
	locks []*heldLock
	reach []uint64
}

func (s *spans) find(h *heldLock) (i int, found bool) {
	return slices.BinarySearchFunc(s.locks, h, func(a, b *heldLock) int {
		return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.id, b.id))
	})
}

func (s *spans) add(h *heldLock) {
	i, _ := s.find(h)
	s.locks, s.reach = slices.Insert(s.locks, i, h), slices.Insert(s.reach, i, 0)
	s.updateReach(i)
}

func (s *spans) drop(h *heldLock) {
	if i, found := s.find(h); found {
		s.locks, s.reach = slices.Delete(s.locks, i, i+1), slices.Delete(s.reach, i, i+1)
		s.updateReach(i)
	}
}

// updateReach recomputes reach from i on, up to where it no longer changes.
func (s *spans) updateReach(i int) {
	var reach uint64
	if i > 0 {
		reach = s.reach[i-1]
	}
	for ; i < len(s.locks); i++ {
		reach = max(reach, s.locks[i].last)
		if s.reach[i] == reach {
			return
		}
		s.reach[i] = reach
	}
}

// conflicting returns another owner's lock that overlaps the wanted one.
func (s *spans) conflicting(want *heldLock) *heldLock {
	i := sort.Search(len(s.locks), func(i int) bool { return s.locks[i].first > want.last })
	for i--; i >= 0 && s.reach[i] >= want.first; i-- {
		if h := s.locks[i]; h.last >= want.first && h.owner != want.owner {
			return h
		}
	}
	return nil
}
