package accounts

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// The book follows inodes as they come, change and go. The methods of Finder here need one of a Book.

// fixChain corrects an account and those above it ahead of the count. Only such a chain may get
// another account below it: one that is out of date could lead back to that account.
func (f *Finder) fixChain(account uint64) {
	if account <= f.head.Counted || f.fixed[account] {
		return
	}
	if f.fixed == nil {
		f.fixed = map[uint64]bool{}
	}
	f.fixed[account] = true
	if dir, exists := f.node(account); exists {
		f.relabelDirectory(dir)
	}
}

// Relabel corrects the label of a live inode, whose Used is counted as it is in n, or not yet.
func (f *Finder) Relabel(n Node) {
	if n.Dir {
		f.relabelDirectory(n)
		return
	}
	account := f.ofFile(n)
	f.fixChain(account)
	f.book.relabel(n.Ino, account, n.use())
}

// relabelDirectory also begins, corrects or ends the directory's own account.
func (f *Finder) relabelDirectory(dir Node) {
	account := f.around(dir)
	f.fixChain(account)
	if f.isAccount(dir) {
		f.book.setTerms(dir.Ino, f.TermsOf(dir))
		f.book.relink(dir.Ino, account)
		if f.files.Level() >= fsop.LevelHeld {
			f.book.markNesting(account)
		}
		account = dir.Ino
	} else if !f.view().Account(dir.Ino).Gone {
		f.book.setTerms(dir.Ino, Terms{})
	}
	if f.book.relabel(dir.Ino, account, dir.use()) {
		f.changed = true
	}
}

// Count is Relabel in a step of the count, which also finds what snapshots kept before there was a label.
func (f *Finder) Count(n Node) {
	f.Relabel(n)
	f.book.Hold(n.Ino, 0)
}

// EndStep records how far a step of the count has come.
func (f *Finder) EndStep(counted uint64) {
	f.book.advance(counted, f.guessed, f.changed)
	f.book.CloseIfEmpty()
}

// Grow counts so many more bytes of a live inode, modulo 2^64.
func (b *Book) Grow(ino, bytes uint64) { b.Add(b.view().Label(ino), Use{Bytes: bytes}) }

// Leave takes a live inode out of its account, and ends a directory's quota. Snapshots that have the
// inode must have a version of it by now.
func (b *Book) Leave(n Node) {
	if n.Dir {
		b.endQuota(n.Ino)
	}
	b.retire(n.Ino, n.use())
}

func (b *Book) endQuota(dir uint64) {
	terms := b.view().Account(dir).Terms
	if !terms.HasQuota() {
		return
	}
	if b.files.Level() < fsop.LevelHeld {
		terms = Terms{Own: terms.InForce()}
	}
	terms.Gone = true
	b.setTerms(dir, terms)
}

// Return gives a directory that a restore is about to make the quota that its original has, or last
// had. The two have the same number unless the original still exists.
func (b *Book) Return(dir, original uint64) {
	was := b.view().Account(original).Terms
	terms := Terms{Each: was.Each}
	if was.Lasting { // otherwise it belongs to an export
		terms.Own, terms.Lasting = was.Own, true
	}
	b.setTerms(dir, terms)
}

// removedFile is what each removed file adds to its account, beside openUse.
var removedFile = Use{Removed: 1}

func openUse(r *layout.Removal) Use {
	if r.Place&layout.QueueRenewed == 0 {
		return Use{}
	}
	return Use{Open: r.Used}
}

// Enqueue counts a removed file that enters a queue. The count skips removed files, so this corrects
// its label.
func (b *Book) Enqueue(r *layout.Removal, parent uint64) {
	f := b.Finder()
	account := f.OfRemoved(r, parent)
	f.fixChain(account)
	b.relabel(r.Ino, account, removedFile)
	b.Add(account, openUse(r))
}

// Dequeue undoes Enqueue, but leaves the label, which keeps the account.
func (b *Book) Dequeue(r *layout.Removal) { b.Add(b.view().Label(r.Ino), openUse(r).Negated()) }

// Erase follows Dequeue for a file that is erased.
func (b *Book) Erase(ino uint64) { b.retire(ino, removedFile) }
