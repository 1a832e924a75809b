package tree

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
)

// ErrNotInLog says that the log does not give a page which no checkpoint has yet.
var ErrNotInLog = errors.New("the log does not give it as it was")

// RunError is ErrNotInLog with its cause.
type RunError struct {
	Run Run   // the one that PutPages got with the page
	Err error // the disk's
}

func (e *RunError) Error() string { return fmt.Sprintf("%v: %v", ErrNotInLog, e.Err) }

// Unwrap returns ErrNotInLog and the cause.
func (e *RunError) Unwrap() []error { return []error{ErrNotInLog, e.Err} }

var errOtherDigest = errors.New("it has another digest")

// readAlone reads one page from its run. Unlike a read of many pages, it tells why this one is lost.
func (r Reader) readAlone(n *node, run *keyedRun) (*[ValueMax]byte, error) {
	page := new([ValueMax]byte)
	err := run.Read(int(n.key.Lo-run.first), page[:])
	if err != nil || sha256.Sum256(append(AppendPageHead(nil, n.key), page[:]...)) != n.digest {
		return nil, &RunError{run.Run, cmp.Or(err, errOtherDigest)}
	}
	if n.page.CompareAndSwap(nil, page) {
		r.pages.admit([]*node{n})
	}
	return page, nil
}

// replaceRun keeps a repaired page of a run in memory until it is stored, even if the cache evicts
// it. The checkpoint then writes the page, and does not take over the damaged block.
func (n *node) replaceRun(page *[ValueMax]byte) {
	if damaged := n.run.Load(); damaged != nil {
		n.run.CompareAndSwap(damaged, &keyedRun{(*repairedPage)(page), n.key.Lo})
	}
}

// repairedPage is a Run of one page.
type repairedPage [ValueMax]byte

func (p *repairedPage) Read(_ int, page []byte) error {
	copy(page, p[:])
	return nil
}
