package accounts

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// An inode belongs to the nearest account above it, up to its export.
//
// When accounts come or go, labels and chains are out of date, and Upkeep corrects them in order of
// inode numbers. For a directory that it has not reached, the way up decides. No rename takes a
// directory to another account (inodes.Table.MayMove), so a label that is right stays right, and one
// pass suffices.

// depthMax bounds the way up to a directory whose label is right, as posix.RenameDepthMax. Beyond
// it the label found there is a guess, and the count takes further passes.
const depthMax = 1 << 16

// Node is what accounts need to know of an inode.
type Node struct {
	Ino     uint64
	Parent  uint64 // 0 for a file with several names
	Used    uint64
	Dir     bool
	Empty   bool   // a directory without entries
	Subdirs uint64 // of a directory
}

func (n Node) use() Use { return Use{Bytes: n.Used, Files: 1} }

// Files tells accounts about the inodes, exports and snapshots of a state.
type Files interface {
	// Level returns the level in force.
	Level() fsop.FeatureLevel
	// Node reads a live inode.
	Node(r tree.Reader, ino uint64) (Node, bool)
	// DirsOf returns the first directories with names of a hard-linked file.
	DirsOf(r tree.Reader, ino uint64) []uint64
	// Held returns the bytes that only snapshots keep of an inode, which may have gone.
	Held(r tree.Reader, ino uint64) uint64
	// Export returns an exported directory's first place in the policy, or fsop.ExportsMax without a policy.
	Export(dir uint64) (place int, exported bool)
}

// Finder finds the accounts that inodes belong to, whatever their labels say. It serves one
// operation, during which no account may come or go.
type Finder struct {
	Visit func(dir uint64) // nil, or told where each way up begins

	files Files
	head  *Head
	book  *Book             // nil if it only reads
	read  View              // unless it has a book
	known map[uint64]uint64 // the accounts of directories that the count has not reached
	fixed map[uint64]bool   // those among them whose chains it has corrected

	guessed bool // a way up was longer than depthMax
	changed bool // it has changed a directory's label
}

// Finder returns one that only reads.
func (v View) Finder(head *Head, files Files) Finder {
	return Finder{files: files, head: head, read: v}
}

// Finder returns one that can correct labels.
func (b *Book) Finder() Finder { return Finder{files: b.files, head: b.head, book: b} }

func (f *Finder) view() View {
	if f.book != nil {
		return f.book.view()
	}
	return f.read
}

func (f *Finder) node(ino uint64) (Node, bool) { return f.files.Node(f.view().Reader, ino) }

func (f *Finder) isExported(dir uint64) bool {
	_, exported := f.files.Export(dir)
	return exported
}

// endsChain reports whether no quota above a directory applies to it.
func (f *Finder) endsChain(dir uint64) bool { return dir == layout.RootIno || f.isExported(dir) }

// defaultLimits returns the limits that a directory's parent has for each subdirectory.
func (f *Finder) defaultLimits(dir Node) Limits {
	if dir.Ino == layout.RootIno {
		return Limits{}
	}
	return f.view().Account(dir.Parent).Each
}

// isAccount reports whether a directory must have an account.
func (f *Finder) isAccount(dir Node) bool {
	a := f.view().Account(dir.Ino)
	return a.IsConfigured() || f.defaultLimits(dir).IsSet() || (f.head.Exports && f.isExported(dir.Ino))
}

// TermsOf returns the terms that a live directory's account must have.
func (f *Finder) TermsOf(dir Node) Terms {
	terms := f.view().Account(dir.Ino).Terms
	if terms.Gone { // a restore before fsop.LevelHeld has brought its number back
		terms = Terms{}
	}
	terms.Default = f.defaultLimits(dir)
	return terms
}

// OfDirectory returns the account that a live directory is, or is in; 0 if there is none.
func (f *Finder) OfDirectory(dir uint64) uint64 {
	if dir <= f.head.Counted || f.head.OnlyTerms {
		return f.view().Label(dir)
	}
	if f.known == nil {
		f.known = map[uint64]uint64{}
	}
	way, account := f.walkUp(dir)
	for _, ino := range way {
		f.known[ino] = account
	}
	return account
}

// walkUp is OfDirectory for one that the count has not reached. It also returns the directories
// that it has read.
func (f *Finder) walkUp(dir uint64) (way []uint64, account uint64) {
	for dir > f.head.Counted && len(way) < depthMax {
		if account, ok := f.known[dir]; ok {
			return way, account
		}
		if f.Visit != nil && len(way) == 0 {
			f.Visit(dir)
		}
		way = append(way, dir)
		at, exists := f.node(dir)
		switch {
		case !exists:
			return way, 0
		case f.isAccount(at):
			return way, dir
		case f.endsChain(dir):
			return way, 0
		}
		dir = at.Parent
	}
	f.guessed = f.guessed || dir > f.head.Counted
	return way, f.view().Label(dir)
}

// around returns the account that an inode's one name counts for, unless an export begins there.
func (f *Finder) around(n Node) uint64 {
	if f.endsChain(n.Ino) {
		return 0
	}
	return f.OfDirectory(n.Parent)
}

// Account reads an account with the terms and the link that the count will give it.
func (f *Finder) Account(dir uint64) Account {
	a := f.view().Account(dir)
	if dir <= f.head.Counted {
		return a
	}
	n, exists := f.node(dir)
	switch {
	case exists && f.isAccount(n):
		a.Terms, a.Above = f.TermsOf(n), f.around(n)
	case exists && f.files.Level() >= fsop.LevelHeld:
		a.Terms = Terms{}
	}
	return a
}

// ofFile returns the account of a live inode that is no directory. A file that had several names
// before they came to be in different accounts counts once: for the export that it belongs to, and
// there for the most deeply nested account. Among equals it keeps its label.
func (f *Finder) ofFile(n Node) (best uint64) {
	if n.Parent != 0 {
		return f.OfDirectory(n.Parent)
	}
	label := f.view().Label(n.Ino)
	bestExport, bestDepth := fsop.ExportsMax, 0
	for _, dir := range f.files.DirsOf(f.view().Reader, n.Ino) {
		account := f.OfDirectory(dir)
		if account == best {
			continue
		}
		export, depth := f.rank(account)
		deeper := depth > bestDepth || (depth == bestDepth && account == label)
		if export < bestExport || (export == bestExport && deeper) {
			best, bestExport, bestDepth = account, export, depth
		}
	}
	return best
}

// rank returns the place in the policy of the export that an account counts for, fsop.ExportsMax
// for none, and the length of its chain.
func (f *Finder) rank(account uint64) (export, depth int) {
	export = fsop.ExportsMax
	for ; account != 0 && depth < ChainMax; account = f.Account(account).Above {
		depth++
		if place, exported := f.files.Export(account); f.head.Exports && exported {
			export = place
		}
	}
	return export, depth
}

// OfRemoved returns the account of a removed file, whose last directory may have gone, too.
func (f *Finder) OfRemoved(r *layout.Removal, parent uint64) uint64 {
	if f.view().Has(layout.InodeKey(parent)) {
		return f.OfDirectory(parent)
	}
	if label := f.view().Label(r.Ino); label != 0 || r.Export == 0 {
		return label
	}
	return f.OfDirectory(r.Export)
}
