package lock

import (
	"encoding/binary"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/export"
	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/base/tree"
)

// lockMarkMax bounds Holding.OH, and so the size of a LockHeldResult. Records with a longer one are
// not listed.
const lockMarkMax = 16

// roams reports whether a client with a name is the same at every address.
func roams(s *inodes.State, name string) bool {
	return s.FeatureLevel >= fsop.LevelFences && leases(s, name)
}

// nameKey is the key of the numbers of the clients with a name.
func nameKey(s *inodes.State, machine string, c *fsop.LockClient) tree.Key {
	if roams(s, c.Name) {
		machine = ""
	}
	return lockNameKey(machine, c)
}

// roaming returns the table's entries for a client with a lease. There are several only if it has
// locked from several addresses at earlier levels.
func (v View) roaming(c *fsop.LockClient) []lockClient {
	if !roams(v.State, c.Name) {
		return nil
	}
	return v.lives("", c)
}

// UnbindAddresses moves the clients with a lease to the keys of LevelFences, which have just come
// into force.
func (table *Table) UnbindAddresses() {
	var all []lockClient
	table.view().Scan(lockClientKey(0), lockClientKey(^uint64(0)), func(k tree.Key, b []byte) bool {
		var c lockClient
		if c.decode(k.Lo, b) && roams(table.state, c.client.Name) {
			all = append(all, c)
		}
		return true
	})
	for i := range all {
		table.tree.Delete(lockNameKey(all[i].machine, &all[i].client))
	}
	for i := range all {
		table.listName(&all[i])
	}
}

// listName adds a client to those with its name.
func (table *Table) listName(c *lockClient) {
	key := nameKey(table.state, c.machine, &c.client)
	numbers, _ := table.tree.Get(key)
	if len(numbers)+8 <= tree.ValueMax { // a front end that lies could have given one name to any number of addresses
		table.tree.Put(key, binary.BigEndian.AppendUint64(slices.Clone(numbers), c.number))
		return
	}
	l := locking{Table: table, now: table.state.Last}
	l.dropClient(c.number)
}

// HoldsLock reports whether the owner that an arrival names holds any lock on a file, or may
// under the cover that it names.
func (table *Table) HoldsLock(a *fsop.Arrival, ino uint64) bool {
	l := locking{Table: table}
	return slices.ContainsFunc(table.view().roaming(&a.Client), func(c lockClient) bool {
		_, some := table.tree.Get(IndexKey(c.number, ino))
		if !some {
			return false
		}
		f := l.file(ino)
		return len(f.held.of(lockOwner{client: c.number, svid: a.Owner})) > 0 || f.coverOf(c.number, a.Cover) != nil
	})
}

// mark gives the mark of a lock that was asked for to its owner's locks in that range.
func (l *locking) mark(name string, ino uint64, want *heldLock) {
	if !roams(l.state, name) {
		return
	}
	for _, h := range slices.Clone(l.file(ino).held.of(want.owner)) {
		if h.oh != want.oh && h.overlaps(want.first, want.last) {
			l.addHeld(ino, &heldLock{owner: h.owner, oh: want.oh, exclusive: h.exclusive, first: h.first, last: h.last})
			l.dropHeld(ino, h)
		}
	}
}

// Held answers fsop.LockHeld.
func (v View) Held(via fsop.FrontEnd, a *fsop.LockHeld) *fsop.LockHeldResult {
	r := &fsop.LockHeldResult{}
	add := func(h fsop.Holding) {
		if len(h.OH) <= lockMarkMax && len(r.Holdings) < PerClientMax+2 { // a grant may exceed the limit by two
			r.Holdings = append(r.Holdings, h)
		}
	}
	for _, c := range v.roaming(&a.Client) {
		files, _ := v.servedFiles(via, c.number)
		if len(files) > 0 && lapsed(v.State, &c) {
			r.Lapsed = append(r.Lapsed, c.number)
		}
		for _, ino := range files {
			v.eachHeld(ino, 0, fsop.SizeMax, func(h *heldLock, record []byte) {
				if h.owner.client == c.number && h.decode(h.id, record) {
					add(h.holding(ino))
				}
			})
			for _, s := range v.sharesOn(ino) {
				if s.owner.client == c.number {
					add(fsop.Holding{Ino: ino, OH: s.owner.oh, Share: true})
				}
			}
		}
	}
	return r
}

func (h *heldLock) holding(ino uint64) fsop.Holding {
	span := rangeOf(h.first, h.last)
	if h.owner.cover {
		span.Offset = fsop.CoverMark
	}
	return fsop.Holding{Ino: ino, SVID: h.owner.svid, OH: h.oh, Range: span}
}

// Forget executes fsop.LockForget.
func (table *Table) Forget(via fsop.FrontEnd, a *fsop.LockForget, now fsop.Time) *fsop.LockResult {
	l := locking{Table: table, via: via, now: now}
	for _, c := range table.view().roaming(&a.Client) {
		for _, h := range a.Holdings {
			var n inodes.Inode
			if _, some := table.tree.Get(IndexKey(c.number, h.Ino)); some && table.view().AnyInode(h.Ino, &n) && export.ServedBy(table.view().View, via, &n) {
				l.dropHolding(c.number, h)
			}
		}
	}
	return l.result(fsop.OK)
}

func (l *locking) dropHolding(client uint64, h fsop.Holding) {
	if h.Share {
		for _, s := range l.view().sharesOn(h.Ino) {
			if s.owner == (lockOwner{client: client, oh: h.OH}) {
				l.dropRecord(h.Ino, client, lockShared, s.id)
			}
		}
		return
	}
	f := l.file(h.Ino)
	if cover := f.coverOf(client, uint16(h.SVID)); cover != nil && cover.holding(h.Ino) == h {
		l.endCover(h.Ino, cover)
		return
	}
	owner := lockOwner{client: client, svid: h.SVID}
	first, last, s := fsop.Bounds(h.Range)
	if s != fsop.OK {
		return
	}
	if f.splits(owner, first, last) && (f.size() >= PerFileMax || !l.room(client, 1)) {
		return
	}
	for _, held := range slices.Clone(l.file(h.Ino).held.of(owner)) {
		if held.oh == h.OH && held.overlaps(first, last) {
			l.subtract(h.Ino, held, first, last)
		}
	}
	l.grantAll(h.Ino)
}
