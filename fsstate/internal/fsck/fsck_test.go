package fsck

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/posix"
	"bfsd/internal/base/tree"
)

type files struct {
	*inodes.Table
	tree *tree.Tree
}

func soundFiles() files {
	state, pairs := &inodes.State{Super: layout.Super{FeatureLevel: fsop.LevelFirst, Last: 1, NextIno: 2, Inodes: 1, BytesMax: 1 << 20, InodesMax: 9}}, tree.New()
	t, c := inodes.NewTable(pairs, state, new(layout.Effects), func(uint64, bool) {}), new(fsop.Cred)
	root := inodes.Inode{Ino: layout.RootIno, Gen: layout.Generation(&state.Seed, layout.RootIno), Type: fsop.TypeDirectory, Nlink: 2, Parent: layout.RootIno}
	t.Put(&root)
	d := posix.Mkdir(t, c, &fsop.Mkdir{Dir: root.Handle(), Name: "d"}, 1).Object
	f := posix.Create(t, c, &fsop.Create{Dir: d, Name: "f"}, 1).Object
	posix.Write(t, new(fsop.Op), &fsop.Write{Object: f, Data: bytes.Repeat([]byte("x"), 3*fsop.PageSize)}, 1)
	posix.Mkdir(t, c, &fsop.Mkdir{Dir: d, Name: "sub"}, 1)
	posix.Symlink(t, c, &fsop.Symlink{Dir: d, Name: "s", Target: "target"}, 1)
	posix.Mknod(t, c, &fsop.Mknod{Dir: root.Handle(), Name: "fifo", Type: fsop.TypeFIFO}, 1)
	return files{t, pairs}
}

// TestCheckFinds corrupts a sound state in every way that Check detects.
func TestCheckFinds(t *testing.T) {
	inodeEdit := func(edit func(n *inodes.Inode)) func(fs files, h fsop.Handle) {
		return func(fs files, h fsop.Handle) {
			var n inodes.Inode
			fs.View().Inode(h.Ino, &n)
			edit(&n)
			fs.Put(&n)
		}
	}
	lists := func(level fsop.FeatureLevel, access, inherited fsop.ACL) func(fs files, h fsop.Handle) {
		return func(fs files, h fsop.Handle) {
			fs.State.FeatureLevel = level
			inodeEdit(func(n *inodes.Inode) { fs.SetLists(n, fsop.ACLs{Access: access, Default: inherited}) })(fs, h)
		}
	}
	minimal := fsop.ACL("").WithMode(0)
	list := fsop.NewACL(append(slices.Collect(minimal.All()), fsop.ACLEntry{Tag: fsop.ACLMask})...)
	for name, c := range map[string]struct {
		of    string
		spoil func(fs files, h fsop.Handle)
		want  string
	}{
		"link count":        {"/d/f", inodeEdit(func(n *inodes.Inode) { n.Nlink++ }), "nlink 2, but 1 names"},
		"directory's count": {"/d", inodeEdit(func(n *inodes.Inode) { n.Nlink++ }), "nlink 4 with 1 directories"},
		"parent":            {"/d/sub", inodeEdit(func(n *inodes.Inode) { n.Parent = 1 }), "but its parent is 1"},
		"used":              {"/d/f", inodeEdit(func(n *inodes.Inode) { n.Used += fsop.PageSize }), "with 3 pages"},
		"reserved":          {"/d/f", inodeEdit(func(n *inodes.Inode) { n.Reserved = fsop.PageSize }), "its extents have 0 in holes"},
		"extent": {"/d/f", func(fs files, h fsop.Handle) {
			fs.tree.Put(layout.EntryKey(h.Ino, layout.SlotExtent+99), make([]byte, 8))
		}, "misplaced extent"},
		"size below a page": {"/d/f", inodeEdit(func(n *inodes.Inode) { n.Size = 100 }), "but its size is 100"},
		"directory's size":  {"/d", inodeEdit(func(n *inodes.Inode) { n.Size++ }), "its entries are charged"},
		"generation":        {"/d/f", inodeEdit(func(n *inodes.Inode) { n.Gen++ }), "wrong generation"},
		"type":              {"/d/f", inodeEdit(func(n *inodes.Inode) { n.Type = 9 }), "type 9"},
		"time":              {"/d/f", inodeEdit(func(n *inodes.Inode) { n.Ctime = 1 << 50 }), "after the last change"},
		"link target":       {"/d/s", inodeEdit(func(n *inodes.Inode) { n.Size++ }), "target of 6 bytes"},
		"record":            {"/d/f", func(fs files, h fsop.Handle) { fs.tree.Put(layout.InodeKey(h.Ino), []byte("short")) }, "invalid record"},
		"orphan inode": {"/d", func(fs files, h fsop.Handle) {
			slot, _, _ := fs.View().Find(h.Ino, "f")
			fs.tree.Delete(layout.EntryKey(h.Ino, slot))
		}, "nlink 1, but 0 names"},
		"dangling entry": {"/d/f", func(fs files, h fsop.Handle) { fs.Erase(&inodes.Inode{Ino: h.Ino}) }, "missing inode"},
		"orphan page":    {"/d/f", func(fs files, h fsop.Handle) { fs.tree.Put(layout.PageKey(h.Ino+100, 5), []byte("x")) }, "missing, but has a pair"},
		"entry's place": {"/d", func(fs files, h fsop.Handle) {
			fs.tree.Put(layout.EntryKey(h.Ino, layout.SlotEntry+5), append(make([]byte, 7), 1, 'x'))
		}, "instead of"},
		"entry twice": {"/d", func(fs files, h fsop.Handle) {
			slot, ino, _ := fs.View().Find(h.Ino, "f")
			fs.AddEntry(&inodes.Inode{Ino: h.Ino}, slot+1, "f", ino)
		}, "duplicate entry"},
		"malformed entry": {"/d", func(fs files, h fsop.Handle) {
			fs.tree.Put(layout.EntryKey(h.Ino, layout.SlotEntry+5), append(make([]byte, 8), "a/b"...))
		}, "is malformed"},
		"device with a page": {"/fifo", func(fs files, h fsop.Handle) { fs.tree.Put(layout.PageKey(h.Ino, 0), []byte("x")) }, "but a pair at"},
		"inode counter":      {"/", func(fs files, _ fsop.Handle) { fs.State.Inodes++ }, "counts 7 inodes, there are 6"},
		"byte counter":       {"/", func(fs files, _ fsop.Handle) { fs.State.Bytes-- }, "the inodes use"},
		"quota":              {"/", func(fs files, _ fsop.Handle) { fs.State.BytesMax = 10 }, "exceed the quota"},
		"next inode":         {"/", func(fs files, _ fsop.Handle) { fs.State.NextIno = 3 }, "not below the next"},
		"cycle": {"/d", func(fs files, h fsop.Handle) {
			var sub, root inodes.Inode
			_, ino, _ := fs.View().Find(h.Ino, "sub")
			fs.View().Inode(ino, &sub)
			fs.View().Inode(layout.RootIno, &root)
			slot, _, _ := fs.View().Find(layout.RootIno, "d")
			fs.RemoveEntry(&root, slot, "d")
			fs.Put(&root)
			slot, _, _ = fs.View().Find(ino, "d")
			fs.AddEntry(&sub, slot, "d", h.Ino)
			fs.Put(&sub)
			inodeEdit(func(n *inodes.Inode) { n.Parent = ino })(fs, h)
		}, "cannot be reached from the root"},
		"access list":         {"/d/f", lists(fsop.LevelACL, list[:fsop.ACLEntryLen]+list, ""), "invalid access control"},
		"default list":        {"/d", lists(fsop.LevelACL, list, list[fsop.ACLEntryLen:]), "invalid access control"},
		"needless list":       {"/d/f", lists(fsop.LevelACL, minimal, ""), "invalid access control"},
		"list with a mode":    {"/d/f", lists(fsop.LevelACL, list.WithMode(0o070), ""), "invalid access control"},
		"file's default list": {"/d/f", lists(fsop.LevelACL, "", list), "cannot have its access control"},
		"link's list":         {"/d/s", lists(fsop.LevelACL, list, ""), "cannot have its access control"},
		"list at a low level": {"/d/f", lists(fsop.LevelACL-1, list, ""), "cannot have its access control"},
		"uncharged list":      {"/fifo", inodeEdit(func(n *inodes.Inode) { n.Lists.Access = list }), "size 0, used 0"},
	} {
		fs, found := soundFiles(), ""
		report := func(format string, args ...any) { found += fmt.Sprintf(format+"; ", args...) }
		n, _, s := fs.View().Follow(c.of)
		if Check(fs.View(), report); found != "" || s != fsop.OK {
			t.Fatalf("%s: not sound to begin with: %s status %d", name, found, s)
		}
		c.spoil(fs, n.Handle())
		if Check(fs.View(), report); !strings.Contains(found, c.want) {
			t.Errorf("%s: found %v, want %q", name, found, c.want)
		}
	}
}
