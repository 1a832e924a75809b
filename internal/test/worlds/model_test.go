package worlds

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"path"
	"slices"

	"bfsd/nfs/nfs3"
)

// model is one version of the editor's files. It never changes once readers know it.
type model struct {
	inodes []inode       // the first is the root: the users' directory
	names  map[entry]int // indices into inodes
	// exported is a directory with an export of its own, in which everybody counts as root. With the
	// root there is no such export.
	exported  int
	nested    int  // the directory of layout.nested; the root: none
	restoring bool // a restore has several steps, so any answer is right
}

const rootDir = 0

// inode belongs to root.
type inode struct {
	handle  nfs3.FH
	number  uint64 // of a directory; 0: a file
	crowded bool   // a directory whose names stay, and of which readers list only the beginning
	mode    uint32
	content []byte
}

func (n inode) isDir() bool { return n.number != 0 }

type entry struct {
	dir  int
	name string
}

func (m *model) clone() *model {
	return &model{inodes: slices.Clone(m.inodes), names: maps.Clone(m.names), exported: m.exported, nested: m.nested}
}

// entries returns all names, in the same order each time.
func (m *model) entries() []entry {
	return slices.SortedFunc(maps.Keys(m.names), func(a, b entry) int { return cmp.Or(a.dir-b.dir, cmp.Compare(a.name, b.name)) })
}

func (m *model) namesOf(n int) []entry {
	return slices.DeleteFunc(m.entries(), func(e entry) bool { return m.names[e] != n })
}

func (m *model) links(n int) (count uint32) {
	for _, named := range m.names {
		if named == n {
			count++
		}
	}
	return count
}

func (m *model) path(n int) string {
	if n == rootDir {
		return "/"
	}
	return m.pathOf(m.namesOf(n)[0])
}

func (m *model) pathOf(e entry) string { return path.Join(m.path(e.dir), e.name) }

// inExport reports whether an inode has a name in or below an exported directory, or is that one.
func (m *model) inExport(n, dir int) bool {
	if n == rootDir || dir == rootDir {
		return false
	}
	for e, named := range m.names {
		if named == n && m.inExport(e.dir, dir) {
			return true
		}
	}
	return n == dir
}

// side is equal for two inodes if no border of an export lies between them.
func (m *model) side(n int) [2]bool {
	return [2]bool{m.inExport(n, m.exported), m.inExport(n, m.nested)}
}

// question is a call that a cache may answer.
type question struct {
	proc     nfs3.Proc
	inode    int
	name     string // of a lookup
	stranger bool   // the caller is not root
}

func (q question) String() string {
	return fmt.Sprintf("%v of inode %d %.20q (stranger: %v)", q.proc, q.inode, q.name, q.stranger)
}

// Answers are texts. These have a meaning of their own.
const (
	anything = "anything"
	removed  = "removed"
)

func describeDir(number uint64, mode uint32) string {
	return fmt.Sprintf("directory %d, mode %o", number, mode)
}

func describeFile(links, mode uint32, size uint64) string {
	if links == 0 {
		return removed
	}
	return fmt.Sprintf("%d links, mode %o, %d bytes", links, mode, size)
}

func describeContent(b []byte) string {
	return fmt.Sprintf("%d bytes, CRC %x", len(b), crc32.ChecksumIEEE(b))
}

func (m *model) describe(n int) string {
	i := m.inodes[n]
	if i.isDir() {
		return describeDir(i.number, i.mode)
	}
	return describeFile(m.links(n), i.mode, uint64(len(i.content)))
}

// answer returns the right one. Each mode gives strangers either all that they ask for, or nothing.
func (m *model) answer(q question) string {
	n := m.inodes[q.inode]
	permitted := !q.stranger || n.mode&0o004 != 0 || m.inExport(q.inode, m.exported)
	switch {
	case m.restoring:
		return anything
	case q.proc == nfs3.ProcGetAttr:
		return m.describe(q.inode)
	case q.inode != rootDir && m.links(q.inode) == 0: // its handle works for a while
		return anything
	case q.proc == nfs3.ProcAccess:
		return fmt.Sprint(permitted)
	case !permitted:
		return nfs3.ErrAcces.String()
	case q.proc == nfs3.ProcRead:
		return describeContent(n.content)
	case q.proc == nfs3.ProcLookup:
		return m.lookUp(entry{q.inode, q.name})
	}
	listing := map[string]string{}
	for e, named := range m.names {
		if e.dir == q.inode {
			listing[e.name] = m.describe(named)
		}
	}
	return fmt.Sprint(listing)
}

func (m *model) lookUp(e entry) string {
	if e.name == ".." {
		return m.describe(m.namesOf(e.dir)[0].dir)
	}
	n, exists := m.names[e]
	if !exists {
		return nfs3.ErrNoEnt.String()
	}
	return m.describe(n)
}

// changedIn returns the questions to which the next version has other answers.
func (m *model) changedIn(next *model) (changed []question) {
	add := func(q question) {
		for _, q.stranger = range []bool{false, true} {
			if then := next.answer(q); then != anything && then != m.answer(q) {
				changed = append(changed, q)
			}
		}
	}
	add(question{proc: nfs3.ProcReadDirPlus, inode: rootDir})
	for n := rootDir + 1; n < len(m.inodes); n++ {
		add(question{proc: nfs3.ProcGetAttr, inode: n})
		add(question{proc: nfs3.ProcAccess, inode: n})
		if !m.inodes[n].isDir() {
			add(question{proc: nfs3.ProcRead, inode: n})
			continue
		}
		add(question{proc: nfs3.ProcReadDirPlus, inode: n})
		add(question{proc: nfs3.ProcLookup, inode: n, name: ".."})
	}
	both := m.clone()
	maps.Copy(both.names, next.names)
	for _, e := range both.entries() {
		add(question{proc: nfs3.ProcLookup, inode: e.dir, name: e.name})
	}
	return changed
}
