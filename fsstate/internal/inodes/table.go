package inodes

import (
	"crypto/sha256"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/accounts"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// State is what the files keep in memory beside the tree. It is comparable, and what it points to
// is immutable between operations, so a copy of it and a frozen tree are a whole state.
type State struct {
	layout.Super
	Policy       *Policy // nil: there is none. Package export owns its pairs
	Snapshots    *snapshots
	quotas       quotas
	exportQuotas exportQuotas
	Accounts     accounts.Head
	heldRule     heldRule
	Removed      layout.RemovedFiles
}

// Load reads quotas, removed files and snapshots from a tree. The superblock must be set.
func (s *State) Load(r tree.Reader) (err error) {
	v := View{Reader: r, State: s}
	s.quotas, s.exportQuotas = v.loadQuotas(), v.loadExportQuotas()
	rule, _ := v.Number(layout.HeldRuleKey)
	s.Accounts, s.heldRule = v.accounts().Head(), heldRule(rule)
	layout.GetNumbers(v.Reader, layout.RemovedKey, s.Removed.Fields()...)
	s.Snapshots, s.Held, err = v.loadSnapshots()
	return err
}

// Table changes files. Its writers keep old values for snapshots, charge the space, update quotas
// and tell gateways' caches. They check no permission and no limit: the caller has done so, and a
// change cannot fail.
//
// A method that takes an Inode changes it in memory, too. Unless the method says that it stores it,
// the caller must Put it before the operation ends.
type Table struct {
	State        *State
	tree         *tree.Tree
	book         accounts.Book
	effects      *layout.Effects
	onErase      func(ino uint64, kept bool)
	arrival      *fsop.Arrival // of the current operation, if it came with one
	firstOfBatch bool          // no change before the current one had the same agreed time

	// Buffers for values on their way to the tree. Local ones would escape to the heap.
	page        [fsop.PageSize]byte
	inodeBuffer [InodeLenMax]byte
	entryBuffer [EntryHead + fsop.NameMax]byte
}

// NewTable returns the table in a tree. It calls onErase before an inode goes, and with kept
// when a file loses its last name but stays.
func NewTable(t *tree.Tree, s *State, e *layout.Effects, onErase func(ino uint64, kept bool)) *Table {
	book := accounts.NewBook(layout.AccountsPart(t), &s.Accounts, (*accountFiles)(s))
	return &Table{State: s, tree: t, book: book, effects: e, onErase: onErase}
}

// View reads the live files. It is valid until the next change.
func (t *Table) View() View { return View{Reader: t.tree.Reader(), State: t.State} }

// Begin precedes every change, whichever table it is for. It advances the clocks, and returns the
// time for files. arrival may be nil.
func (t *Table) Begin(arrival *fsop.Arrival, agreed fsop.Time) fsop.Time {
	t.arrival, t.firstOfBatch = arrival, agreed != t.State.WallTime()-t.State.Ahead
	now := t.State.Tick(agreed)
	t.ageRemoved()
	t.beginSchedule()
	if t.State.FeatureLevel < fsop.LevelReach {
		t.countFiles(CountedAtOnce)
	}
	return now
}

// End follows every change. Removed files give way to what it has added. Expired ones go faster
// than changes can remove files, even on a server without Upkeep.
func (t *Table) End() {
	t.eraseRemoved(View.inTheWay, 2*copyPagesMax, Reach{unbounded: true})
	t.eraseRemoved(View.expired, 2, Reach{})
	t.sweepIfFull()
}

// Create gives a new inode its number, and stores it with its name at a free slot of a directory.
// target is a symbolic link's.
func (t *Table) Create(dir *Inode, slot uint64, name string, n *Inode, target []byte) {
	n.Ino = t.State.NextIno
	n.Gen = t.newGeneration(n.Ino)
	n.Parent = dir.Ino
	t.effects.Made(n.Ino)
	t.noteRegion(n)
	t.State.NextIno++
	t.State.Inodes++
	t.charge(n, n.Lists.Size())
	if target != nil {
		t.tree.Put(layout.PageKey(n.Ino, 0), target)
		t.effects.Note(layout.PageKey(n.Ino, 0))
		t.charge(n, uint64(len(target)))
	}
	t.Put(n)
	t.AddEntry(dir, slot, name, n.Ino)
	if n.Type == fsop.TypeDirectory {
		dir.Nlink++
	}
}

// Put stores an inode's record, whose Used and Nlink must match its pairs and names when the
// operation ends.
func (t *Table) Put(n *Inode) {
	if n.Removed {
		t.Renew(n) // somebody has it open
		return
	}
	t.preserveInode(n.Ino)
	t.recount(n.Ino, n)
	t.noteGuard(n)
	t.putRecord(n)
	t.effects.Note(layout.InodeKey(n.Ino))
}

func (t *Table) putRecord(n *Inode) {
	t.tree.Put(layout.InodeKey(n.Ino), t.State.MaskRecord(n.Ino, n.Encode(&t.inodeBuffer)))
}

// newGeneration returns the generation of a new inode's number. It is derived from the names (Conn)
// of all connections by which files were created. Front ends keep these secret, so no client can
// compute it.
func (t *Table) newGeneration(ino uint64) uint64 {
	s := t.State
	if t.arrival != nil {
		secret := append(make([]byte, 0, sha256.BlockSize), s.Secret[:]...)
		s.Secret = sha256.Sum256(append(secret, t.arrival.Conn[:]...))
	}
	if s.Secret == (fsop.Seed{}) {
		return layout.Generation(&s.Seed, ino)
	}
	return layout.Generation(&s.Secret, ino)
}

// Unlink removes a non-directory's name, which was in dir, and with the last name the inode.
func (t *Table) Unlink(n *Inode, dir uint64, now fsop.Time) {
	if n.Nlink == 1 && n.Type == fsop.TypeRegular && t.State.FeatureLevel >= fsop.LevelXattrs {
		t.keepRemoved(n, now)
		return
	}
	if n.Nlink == 1 {
		t.Erase(n)
		return
	}
	n.Nlink--
	n.Ctime = now
	t.RemoveName(n, dir)
	t.Put(n)
	t.Reaccount(n)
	t.noteRegion(n)
}

// noteRegion tells caches the export root of an inode, if that has a single name.
func (t *Table) noteRegion(n *Inode) {
	if n.Parent == 0 || !t.State.NotesRegions() {
		return
	}
	if region, ok := t.View().Region(n); ok {
		t.effects.Within(n.Ino, region)
	}
}

// Erase removes an inode with everything it holds, even if a client has it open.
func (t *Table) Erase(n *Inode) {
	t.onErase(n.Ino, false)
	t.erasePairs(n)
}

// erasePairs is Erase, but leaves the inode's locks.
func (t *Table) erasePairs(n *Inode) {
	t.recount(n.Ino, nil)
	if t.State.FeatureLevel < fsop.LevelRestore {
		t.tree.DeleteRange(t.preserveErased(n), tree.Key{Hi: n.Ino, Lo: ^uint64(0)})
	} else { // an inode with one name, or an empty directory, has no other pairs than these
		t.dropXattrs(n)
		t.tree.DeleteRange(extentKeys(n.Ino))
		t.cut(n, 0)
	}
	t.tree.Delete(layout.InodeKey(n.Ino))
	if n.Removed {
		t.dequeue(n)
		if t.State.Accounts.On {
			t.book.Erase(n.Ino)
		}
		t.putRemovedFiles()
	} else {
		t.uncount(n)
	}
}

// uncount takes an inode out of the file system's totals and the gateways' caches.
func (t *Table) uncount(n *Inode) {
	t.effects.Note(layout.InodeKey(n.Ino))
	t.noteGuardGone(n)
	t.State.Bytes -= n.Used
	t.State.Inodes--
}
