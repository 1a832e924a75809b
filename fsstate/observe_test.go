package fsstate

import (
	"fmt"
	"testing"
)

// A directory that is too large for a gateway's cache costs no reads of its inodes, and one that just fits is sent.
func TestOnlyADirectoryThatFitsIsRead(t *testing.T) {
	w := newWorld(t, Config{Rules: RulesNewest})
	handle := w.mkdir(alice, w.root(), "dir", 0o755)
	const files, each = 100, 2*factHead + entryHead + len("000") + inodeLen
	for i := range files {
		w.create(alice, handle, fmt.Sprintf("%03d", i), 0o644)
	}
	// The last entry may exceed the limit.
	for limit, want := range map[int]int{(files - 1) * each: files, (files-1)*each - 1: 0} {
		var dir inode
		v := w.fs.view()
		v.inode(handle.Ino, &dir)
		v.needed = new(needed)
		if _, whole := v.observeEntries(FirstGateway, &dir, nil, limit); whole != (want > 0) || len(v.needed.read) != want {
			t.Errorf("within %d bytes: whole is %v after %d inodes, want %d", limit, whole, len(v.needed.read), want)
		}
	}
}
