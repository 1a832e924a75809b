package inodes

import (
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// These bound the work for a page of a listing, and its size.
const (
	listedWaysMax  = 4096      // directories above those of the page, after which it ends
	listedBytesMax = 128 << 10 // of its paths, after which it ends
	entriesSoftMax = 1 << 16   // entries searched for names, after which no other directory is
	entriesHardMax = 1 << 21   // entries after which a path remains unknown
)

// ListDirQuotas answers fsop.ListDirQuotas.
func (v View) ListDirQuotas(a *fsop.ListDirQuotas) *fsop.ListDirQuotasResult {
	r := &fsop.ListDirQuotasResult{Version: v.State.quotas.version, Last: v.State.NextIno - 1}
	r.Counted = v.accountsCounted(r.Last)
	if a.Path != "" {
		r.Dirs, r.Status = v.quotaAt(a.Path)
	} else {
		r.Dirs, r.Next = v.quotasFrom(a.From)
	}
	if next := v.findPaths(r.Dirs); next < len(r.Dirs) {
		r.Dirs, r.Next = r.Dirs[:next], r.Dirs[next].Ino
	}
	return r
}

// accountsCounted returns how far the count has come. It is below last while the count goes on.
func (v View) accountsCounted(last uint64) uint64 {
	if !v.State.Accounts.Counting() {
		return last
	}
	return min(last-1, v.State.Accounts.Counted)
}

func (v View) quotaAt(path string) ([]fsop.DirUse, fsop.Status) {
	dir, s := v.liveDirectoryAt(path)
	if s != fsop.OK {
		return nil, s
	}
	a := v.accounts().Account(dir.Ino)
	f := v.Accounts()
	a.Terms = f.TermsOf(dir.node())
	if !a.HasQuota() {
		return nil, fsop.OK
	}
	return []fsop.DirUse{a.Describe(dir.Ino)}, fsop.OK
}

func (v View) quotasFrom(from uint64) (list []fsop.DirUse, next uint64) {
	dirs, next := v.accounts().Page(from)
	for _, dir := range dirs {
		a := v.accounts().Account(dir)
		list = append(list, a.Describe(dir))
	}
	return list, next
}

// pathFinder finds the paths of many directories. An inode does not know its name, so it searches
// each parent's entries, once for all its children.
type pathFinder struct {
	View
	parents  map[uint64]uint64 // of the directories whose names are wanted
	wanted   map[uint64]int    // by parent: how many names; 0 once it has been searched
	names    map[uint64]string
	searched int // entries
}

// findPaths sets the paths of the first directories of a list, at least one, and returns how many.
func (v View) findPaths(list []fsop.DirUse) (done int) {
	v.Each(len(list), func(i int) { v.Inode(list[i].Ino, new(Inode)) })
	f := pathFinder{View: v, parents: map[uint64]uint64{}, wanted: map[uint64]int{}, names: map[uint64]string{}}
	known := 0
	for ; known < len(list) && len(f.parents) < listedWaysMax; known++ {
		f.want(list[known].Ino)
	}
	for size := 0; done < known && size < listedBytesMax; done++ {
		path, ok := f.path(list[done].Ino, done == 0)
		if !ok {
			break
		}
		list[done].Quota.Path = path
		size += len(path)
	}
	return done
}

// want notes the way up from a directory, as far as a path can be long.
func (f *pathFinder) want(ino uint64) {
	var n Inode
	for range fsop.PathMax / 2 {
		if ino == layout.RootIno || f.parents[ino] != 0 || !f.Inode(ino, &n) {
			return
		}
		f.parents[ino] = n.Parent
		f.wanted[n.Parent]++
		ino = n.Parent
	}
}

// path returns a wanted directory's path, or "". It reports false if that is left to the next page,
// which the first of a page never is.
func (f *pathFinder) path(ino uint64, first bool) (path string, ok bool) {
	var names []string
	for size := 0; ino != layout.RootIno; ino = f.parents[ino] {
		if parent := f.parents[ino]; f.wanted[parent] > 0 {
			if !first && f.searched > entriesSoftMax {
				return "", false
			}
			f.search(parent)
		}
		name := f.names[ino]
		size += 1 + len(name)
		if name == "" || size > fsop.PathMax {
			return "", true
		}
		names = append(names, name)
	}
	slices.Reverse(names)
	return "/" + strings.Join(names, "/"), true
}

func (f *pathFinder) search(dir uint64) {
	missing := f.wanted[dir]
	delete(f.wanted, dir)
	f.Entries(dir, 0, func(name []byte, _, ino uint64) bool {
		if f.parents[ino] == dir {
			f.names[ino] = string(name)
			missing--
		}
		f.searched++
		return missing > 0 && f.searched < entriesHardMax
	})
}
