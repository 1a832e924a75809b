package diff

import (
	"slices"
	"sort"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
)

// summedMax bounds the records that one SumUsage reads, and so its result. It finishes its last
// inode, which has at most fsop.LayersMax versions.
const summedMax = 1024

// tally is a SumUsage in progress. Records carry their charges, so it reads no page or entry.
type tally struct {
	inodes.View
	layers    []*inodes.Layer // of the snapshots
	r         *fsop.SumUsageResult
	index     map[fsop.UsageKey]int // in r.Sums
	versioned uint64                // no inode from the current one to below this has a version
	budget    int
}

// SumUsage answers fsop.SumUsage.
func SumUsage(v inodes.View, a *fsop.SumUsage) *fsop.SumUsageResult {
	if a.After > fsop.InoLast {
		return &fsop.SumUsageResult{Head: fsop.Head{Status: fsop.EINVAL}}
	}
	r := &fsop.SumUsageResult{After: a.After}
	if a.After == 0 {
		r.Last = v.State.NextIno - 1
	}
	t := tally{View: v, r: r, index: map[fsop.UsageKey]int{}, budget: summedMax}
	v.State.Snapshots.Find(func(l *inodes.Layer) bool {
		t.layers = append(t.layers, l)
		return false
	})
	for ; t.budget > 0; t.budget-- {
		var n inodes.Inode
		ino := r.After + 1
		if ino%inodes.RunLength == 0 {
			v.ReadAhead(ino, 0, false, func() []uint64 { return inodes.Neighbors(ino) })
		}
		exists := v.AnyInode(ino, &n) // most numbers are in use, which spares the search
		if !exists {
			ino = v.NextInode(r.After)
			exists = v.AnyInode(ino, &n)
		}
		if ino > fsop.InoLast {
			r.Done = true
			break
		}
		t.count(ino, &n, exists)
		r.After = ino
	}
	return r
}

// count adds an inode with its versions. n is its present record if that exists.
func (t *tally) count(ino uint64, n *inodes.Inode, exists bool) {
	var u fsop.Usage
	versions := t.versions(ino)
	for i := range versions {
		u.Held += versions[i].Bytes
	}
	switch {
	case exists && !n.Removed:
		u.Files, u.Live = 1, n.Used
		t.add(t.place(nil, n), u)
	case len(versions) > 0:
		if exists {
			u.Held += layout.RemovalAt(t.Reader, n.Extra).Held
		}
		t.add(t.lastPlace(versions), u)
	}
}

// versions returns those of an inode. Calls come in the order of the numbers.
func (t *tally) versions(ino uint64) []inodes.Version {
	if t.versioned < ino {
		t.versioned = layout.InoMax
		for _, k := range t.FirstKeys(inodes.VersionKey(ino, 0), inodes.VersionKey(fsop.InoLast, ^uint64(0)), 1) {
			t.versioned = k.Hi & fsop.InoLast
		}
	}
	if t.versioned > ino {
		return nil
	}
	list := t.Versions(ino, 0, ^uint64(0))
	t.budget -= len(list)
	return list
}

// place returns the key for an inode of a snapshot, or with nil for a live one. It lists a
// directory in the result.
func (t *tally) place(l *inodes.Layer, n *inodes.Inode) fsop.UsageKey {
	if n.Type != fsop.TypeDirectory {
		if n.Parent == 0 {
			t.budget--
		}
		return fsop.UsageKey{Dir: t.Of(l).FirstParent(n), UID: n.UID}
	}
	dir := fsop.UsageDir{Ino: n.Ino, Parent: n.Parent}
	if l != nil {
		dir.Snapshot = l.Name
	}
	t.r.Dirs = append(t.r.Dirs, dir)
	return fsop.UsageKey{Dir: n.Ino, UID: n.UID}
}

// lastPlace is place in the newest snapshot that has a removed inode. A version's own snapshot may
// have been deleted, and its layer may then lack the names.
func (t *tally) lastPlace(versions []inodes.Version) fsop.UsageKey {
	var n inodes.Inode
	for _, w := range slices.Backward(versions) {
		later := sort.Search(len(t.layers), func(i int) bool { return t.layers[i].ID > w.Layer })
		if later > 0 && t.Of(t.layers[later-1]).Inode(w.Ino, &n) {
			return t.place(t.layers[later-1], &n)
		}
	}
	last := &versions[len(versions)-1]
	n.Decode(last.Ino, last.Record) // fsck reports a failure
	return fsop.UsageKey{Dir: layout.RootIno, UID: n.UID}
}

func (t *tally) add(k fsop.UsageKey, u fsop.Usage) {
	i, ok := t.index[k]
	if !ok {
		i = len(t.r.Sums)
		t.index[k] = i
		t.r.Sums = append(t.r.Sums, fsop.UsageSum{Key: k})
	}
	t.r.Sums[i].Usage = t.r.Sums[i].Usage.Plus(u)
}
