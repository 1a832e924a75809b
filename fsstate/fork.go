package fsstate

import (
	"slices"

	"bfsd/fsstate/internal/member"
	"bfsd/internal/core/tree"
)

// Only an operation itself knows which nodes and pages it needs. So a caller that must not wait for
// a disk tries it, and if something is missing runs it on a fork in the background. Forks share
// their nodes with the state, which thus has all that they have read.

// Try runs a function that uses the file system, and stops it at the first node or page that is not
// in memory. If a change was stopped, the caller must roll back to an earlier Snapshot.
func (fs *FS) Try(use func()) (done bool) { return fs.tree.Try(use) }

// Fork returns a copy of the file system for another goroutine, in O(1). Unless repair is set, the
// copy does not call PageStore.Mend: it may outlive the stored version of its pages.
func (fs *FS) Fork(repair bool) *FS { return fs.Snapshot().fork(fs.members.Config, repair) }

func (s *Snapshot) fork(members member.Config, repair bool) *FS {
	fork := &FS{state: s.state, stored: s.stored}
	fork.use(s.tree.Fork(), members)
	fork.tree.Background(repair)
	return fork
}

// Away reports whether an encoded operation needs pages or nodes that are not in memory. Unless
// whole is set, the digest of a large result is enough. It costs as much as the operation.
func (fs *FS) Away(op []byte, whole bool) bool {
	if fs.tree.Reader().AllPages() {
		return false
	}
	fork := fs.Fork(false)
	return !fork.Try(func() { fork.rehearse(op, whole) })
}

// Fetch reads the pages that an operation needs into memory. If that fails, the operation will find
// out.
func (s *Snapshot) Fetch(op []byte) { s.fork(member.Config{}, true).rehearse(op, true) }

// FetchDigests is Fetch if the digest of a large result is enough.
func (s *Snapshot) FetchDigests(op []byte) { s.fork(member.Config{}, true).rehearse(op, false) }

// rehearse runs an operation on a fork as the server's own, because its front end is not known.
func (fs *FS) rehearse(op []byte, whole bool) {
	defer tree.CatchLoss(new(error))
	if bundle, ok := fs.view().bundleIn(op); ok {
		for head, data := range bundle.All() {
			fs.rehearseOne(slices.Concat(head, data), whole)
		}
		return
	}
	fs.rehearseOne(op, whole)
}

func (fs *FS) rehearseOne(op []byte, whole bool) {
	c := call{via: LocalFrontEnd}
	if c.decode(fs.view().arrived(op)); c.err != nil || fs.view().unwanted(c.via, c.op) != nil {
		return
	}
	if !whole && c.op.Args.Kind() == KindRead {
		fs.QueryPaged(c.via, op, false, nil)
		return
	}
	fs.Apply(c.op, fs.state.WallTime()+1)
}
