package fsstate

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"bfsd/internal/tree"
)

// A backup holds a state in two parts: the contents of regular files, page by page, and the skeleton, which is everything else.
// Both together restore exactly the same state, with the same root.
//
// The state may store a page short, up to the last byte ever written. In the contents a page always reaches up to its end or the
// file's, so short pages are in the skeleton too.

// clientKeys is the first key that belongs to the clients of one cluster rather than to the files: replies, the duplicate-request
// cache.
var (
	lastKey    = tree.Key{Hi: ^uint64(0), Lo: ^uint64(0)}
	clientKeys = tree.Key{Hi: sessionTag}
)

// Usage returns how many bytes of the quota are in use, by files and snapshots, and how many inodes.
func (s *Snapshot) Usage() (bytes, inodes uint64) { return s.super.used(), s.super.inodes }

// Limits returns the maximum number of bytes and inodes.
func (s *Snapshot) Limits() (bytes, inodes uint64) { return s.super.bytesMax, s.super.inodesMax }

// Exports returns the exports in force.
func (s *Snapshot) Exports() []Export { return view{super: &s.super}.policy().Exports }

// Seed returns the seed that the state was created with.
func (s *Snapshot) Seed() Seed { return s.super.seed }

// Skeleton calls emit for every pair, in key order, except pages of regular files that Pages gives unchanged. FS.Load accepts
// these pairs.
func (s *Snapshot) Skeleton(emit func(key, value []byte) error) error {
	var err error
	var file inode // the latest one, whose pages follow
	var buf [tree.KeyLen]byte
	unchanged := func(k tree.Key, size int) bool {
		return k.Hi == file.ino && file.typ == TypeRegular && k.Lo >= slotPage && k.Lo < slotEntry && uint64(size) == file.pageLen((k.Lo-slotPage)*pageSize)
	}
	s.sealed().Reader().ScanBut(tree.Key{}, lastKey, unchanged, func(k tree.Key, value []byte) bool {
		switch {
		case k.Hi == 0 || k.Hi > inoLast:
		case k.Lo == 0:
			if !file.decode(k.Hi, value) {
				file = inode{}
			}
		case unchanged(k, len(value)):
			return true
		}
		err = emit(k.Append(buf[:0]), value)
		return err == nil
	})
	return err
}

// pageLen returns how many bytes of a file lie in the page at an offset.
func (n *inode) pageLen(offset uint64) uint64 {
	if offset >= n.size {
		return 0
	}
	return min(pageSize, n.size-offset)
}

// Object is a name in the tree, as Walk visits it.
type Object struct {
	Attr
	Name   string // "" for the directory that the walk began with
	Depth  int    // 0 for that directory, 1 for its entries, and so on
	Target string // of a symbolic link
}

// ErrSkip skips the entries of a directory if the function that Walk calls for it returns it.
var ErrSkip = errors.New("skip this directory")

// Walk visits every name from a directory downwards, each directory before its entries, and these by name. A dir of 0 means the
// root. Walk does not trust the state: dangling entries and directories with several names are errors, so it always terminates,
// and so do walks from all the directories that it skipped.
func (s *Snapshot) Walk(dir uint64, visit func(*Object) error) error {
	w := walker{view: s.view(), visit: visit, seen: make(map[uint64]bool)}
	return w.from(dir)
}

// Walk is that of a Snapshot, for a visitor that calls PutPage.
func (fs *FS) Walk(dir uint64, visit func(*Object) error) error {
	w := walker{view: fs.view(), seen: make(map[uint64]bool)}
	w.visit = func(o *Object) error {
		defer func() { w.view = fs.view() }()
		return visit(o)
	}
	return w.from(dir)
}

func (w *walker) from(dir uint64) error {
	var top inode
	if dir == 0 {
		dir = rootIno
	}
	if !w.inode(dir, &top) || top.typ != TypeDirectory {
		return fmt.Errorf("fsstate: walk: %w: inode %d is not a directory", errWalk, dir)
	}
	if err := w.enter(top.parent, dir, ""); err != nil {
		return err
	}
	for len(w.levels) > 0 {
		l := &w.levels[len(w.levels)-1]
		if len(l.entries) == 0 {
			w.levels = w.levels[:len(w.levels)-1]
			continue
		}
		e := l.entries[0]
		l.entries = l.entries[1:]
		if err := w.enter(l.dir, e.ino, e.name); err != nil {
			return err
		}
	}
	return nil
}

// walker is a Walk in progress. It has its own stack, because a tree may be deeper than a goroutine's stack allows.
type walker struct {
	view

	visit  func(*Object) error
	levels []walkLevel     // the directories from the first to the current one
	seen   map[uint64]bool // directories visited
}

type walkLevel struct {
	dir     uint64
	entries []walkEntry // still to be visited
}

type walkEntry struct {
	name string
	ino  uint64
}

var errWalk = errors.New("the tree is broken")

// enter visits one name and, if it is a directory, descends into it.
func (w *walker) enter(dir, ino uint64, name string) error {
	var n inode
	if !w.inode(ino, &n) || ino == rootIno && len(w.levels) > 0 {
		return fmt.Errorf("fsstate: walk: %w: the entry %q of directory %d leads to inode %d", errWalk, name, dir, ino)
	}
	o := Object{Attr: *n.attr(), Name: name, Depth: len(w.levels)}
	if n.typ == TypeSymlink {
		target, _ := w.Get(pageKey(ino, 0))
		o.Target = string(target)
	}
	if n.typ != TypeDirectory {
		return w.visit(&o)
	}
	if n.parent != dir || w.seen[ino] {
		return fmt.Errorf("fsstate: walk: %w: directory %d has another name than %q in directory %d", errWalk, ino, name, dir)
	}
	w.seen[ino] = true
	switch err := w.visit(&o); {
	case errors.Is(err, ErrSkip):
		return nil
	case err != nil:
		return err
	}
	return w.descend(ino)
}

// descend pushes the entries of a directory.
func (w *walker) descend(dir uint64) error {
	l := walkLevel{dir: dir}
	var err error
	lo, hi := entryRange(dir, 0)
	w.Scan(lo, hi, func(_ tree.Key, b []byte) bool {
		ino, name, ok := parseEntry(b)
		if !ok || isDot(string(name)) || checkName(string(name)) != nil {
			err = fmt.Errorf("fsstate: walk: %w: directory %d has the malformed entry %q", errWalk, dir, b)
			return false
		}
		l.entries = append(l.entries, walkEntry{string(name), ino})
		return true
	})
	slices.SortFunc(l.entries, func(a, b walkEntry) int { return cmp.Compare(a.name, b.name) })
	w.levels = append(w.levels, l)
	return err
}

// PageSize is the unit of file storage: a page begins at a multiple of it and is at most that long.
const PageSize = pageSize

// Pages calls yield for every stored page of a regular file, by offset. A page reaches up to its end or the file's; gaps between
// pages are holes. The bytes are valid during the call.
func (s *Snapshot) Pages(ino uint64, yield func(offset uint64, data []byte) error) error {
	n, err := s.regular(ino)
	if err != nil {
		return err
	}
	var buf [pageSize]byte
	lo, hi := pageRange(ino, 0, pagesOf(n.size)) // further pages are snapshots', and in the skeleton
	s.view().Scan(lo, hi, func(k tree.Key, data []byte) bool {
		var offset, size uint64
		if offset, size, err = n.stored(k, len(data)); err != nil {
			return false
		}
		if len(data) < int(size) {
			clear(buf[copy(buf[:], data):])
			data = buf[:size]
		}
		err = yield(offset, data)
		return err == nil
	})
	return err
}

// PageSizes calls yield for the offset and length of every page that Pages gives. It does not read them.
func (s *Snapshot) PageSizes(ino uint64, yield func(offset, size uint64)) error {
	n, err := s.regular(ino)
	if err != nil {
		return err
	}
	note := func(k tree.Key, length int) bool {
		if err == nil {
			var offset, size uint64
			if offset, size, err = n.stored(k, length); err == nil {
				yield(offset, size)
			}
		}
		return true
	}
	lo, hi := pageRange(ino, 0, pagesOf(n.size))
	s.view().ScanBut(lo, hi, note, func(k tree.Key, data []byte) bool { return note(k, len(data)) })
	return err
}

func (s *Snapshot) regular(ino uint64) (n inode, err error) {
	if !s.view().inode(ino, &n) || n.typ != TypeRegular {
		return n, fmt.Errorf("fsstate: read pages: inode %d is not a regular file", ino)
	}
	return n, nil
}

// stored returns the offset of a stored page, and how many bytes of the file it stands for.
func (n *inode) stored(k tree.Key, length int) (offset, size uint64, err error) {
	offset = (k.Lo - slotPage) * pageSize
	if size = n.pageLen(offset); uint64(length) > size || size == 0 {
		err = fmt.Errorf("fsstate: read pages: file %d of %d bytes has a page of %d at %d", n.ino, n.size, length, offset)
	}
	return offset, size, err
}

// PageKey is the key of the pair that has the page at an offset of a regular file.
func PageKey(ino, offset uint64) []byte { return pageKey(ino, offset/pageSize).Append(nil) }

// HasPage reports whether the state has the page at an offset of a file, perhaps a short one from the skeleton.
func (fs *FS) HasPage(ino, offset uint64) bool { return fs.view().Has(pageKey(ino, offset/pageSize)) }

// PutPage stores a page from Pages in a state that was loaded from the skeleton. It charges nothing, because the file's record
// and the superblock already count the page; Check reports it if they do not. With CachePages, the PageStore must have it.
func (fs *FS) PutPage(ino, offset uint64, data []byte) error {
	var n inode
	if !fs.view().inode(ino, &n) || n.typ != TypeRegular {
		return fmt.Errorf("fsstate: put page: inode %d is not a regular file", ino)
	}
	if size := uint64(len(data)); n.size > sizeMax || size == 0 || offset%pageSize != 0 || size != n.pageLen(offset) {
		return fmt.Errorf("fsstate: put page: %d bytes at %d of file %d, which has %d", size, offset, ino, n.size)
	}
	key := pageKey(ino, offset/pageSize)
	stored, ok := fs.tree.Get(key)
	if !ok {
		fs.tree.PutStored(key, data)
		return nil
	}
	if !bytes.HasPrefix(data, stored) || len(bytes.TrimRight(data[len(stored):], "\x00")) != 0 {
		return fmt.Errorf("fsstate: put page: the skeleton has another page at %d of file %d", offset, ino)
	}
	return nil
}

// Refound makes a state the first one of another cluster. The files stay, with their inode numbers and the seed. So does the
// export policy, so nothing that was closed becomes open, and so do quotas and snapshots. The data of the old cluster's clients are removed, the limits are
// cfg's, and the rules are at least cfg's. The policy refers to front ends by their numbers in the old cluster: called returns the number in the new one,
// NoFrontEnd if there is none.
func (fs *FS) Refound(cfg Config, called func(FrontEnd) FrontEnd) error {
	cfg.setDefaults()
	if min(fs.super.used(), fs.super.bytesMax) > cfg.MaxBytes || fs.super.inodes > cfg.MaxInodes { // removals take snapshots a little beyond the limit
		return fmt.Errorf("fsstate: the files take %d bytes and %d inodes; there is room for %d and %d only",
			fs.super.used(), fs.super.inodes, cfg.MaxBytes, cfg.MaxInodes)
	}
	before, rights := fs.super, fs.view().rights()
	fs.tree.DeleteRange(clientKeys, tree.Key{Hi: snapshotTag - 1, Lo: ^uint64(0)})
	fs.tree.DeleteRange(tree.Key{Hi: snapshotTag + 1}, lastKey)
	fs.super = before.alone()
	fs.super.snapshots, fs.super.held = before.snapshots, before.held
	fs.super.dupMax, fs.super.rules = uint64(max(0, cfg.Duplicates)), max(before.rules, cfg.Rules)
	fs.limit(cfg.MaxBytes, cfg.MaxInodes)
	fs.renumberFormerPolicies(called)
	return fs.adopt(rights, called)
}

// renumbered returns a copy of a policy for another cluster. called is as for Refound.
func (p *policy) renumbered(called func(FrontEnd) FrontEnd) Policy {
	exports := slices.Clone(p.Exports)
	for i := range exports {
		e := &exports[i]
		e.FrontEnds = slices.Clone(e.FrontEnds)
		for j, id := range e.FrontEnds {
			e.FrontEnds[j] = called(id)
		}
	}
	return Policy{Version: p.Version, Exports: exports}
}

// rights is what another state takes over beside the files.
type rights struct {
	policy       *policy
	quotaVersion uint64
	users        []UserQuota
	exports      []ExportUse
}

func (v view) rights() rights {
	return rights{v.super.policy, v.super.quotas.version, v.quotaList(), v.exportUse()}
}

// adopt puts another state's rights in force. called is as for Refound.
func (fs *FS) adopt(r rights, called func(FrontEnd) FrontEnd) error {
	if r.policy != nil {
		if s := fs.storePolicy(r.policy.renumbered(called)); s != OK {
			return fmt.Errorf("fsstate: keep the export policy: status %d", s)
		}
	}
	if len(r.users) > 0 {
		fs.limitUsers(quotas{version: r.quotaVersion}, r.users)
	}
	fs.restartExportQuotas(r.exports)
	fs.countFiles(countedByOrder)
	fs.flush()
	return nil
}
