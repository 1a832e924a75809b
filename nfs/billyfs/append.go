package billyfs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"bfsd/fsstate/fsop"
)

var errOverwrote = fmt.Errorf("%w: the append has overwritten another client's; raise the cluster's feature level to %d",
	syscall.EIO, fsop.LevelAppend)

// append adds p to the file, in pieces of at most fsop.IOMax bytes. Only appends through another
// Mount can come between them. It moves the offset to n bytes before the end of the last piece,
// because write adds n.
func (f *file) append(p []byte) (n int, err error) {
	if err := f.inode.appends.Acquire(f.fs.ctx(), 1); err != nil {
		return 0, err
	}
	defer f.inode.appends.Release(1)
	if err := f.fs.mount.barrier(f.fs.ctx()); err != nil { // an interrupted append comes first, or never
		return 0, err
	}
	for piece := range slices.Chunk(p, fsop.IOMax) {
		r, cut, err := fsop.WriteWhatFits(&fsop.Write{Object: f.handle, Offset: fsop.AtEnd, Data: piece}, f.writeAtEnd)
		if err != nil {
			return n, err
		}
		if r.Status != fsop.OK {
			return n, errno(r.Status)
		}
		if r.Wcc.After == nil {
			return n, syscall.EIO
		}
		n += int(r.Count)
		f.offset = int64(r.Wcc.After.Size) - int64(n)
		if cut != fsop.OK {
			return n, errno(cut)
		}
	}
	return n, nil
}

// writeAtEnd is a Caller for a Write with the offset fsop.AtEnd.
func (f *file) writeAtEnd(args fsop.Args) (fsop.Result, error) {
	w := args.(*fsop.Write)
	r, err := f.call(w)
	if err != nil || !lacksAppend(w, r) {
		return r, err
	}
	return f.writeReserved(w)
}

// lacksAppend reports whether a result comes from a feature level below fsop.LevelAppend.
func lacksAppend(w *fsop.Write, r fsop.Result) bool {
	before := r.(*fsop.WriteResult).Wcc.Before
	return r.Code() == fsop.EFBIG && before != nil && before.Size <= fsop.SizeMax-uint64(len(w.Data))
}

// writeReserved appends below fsop.LevelAppend, as during an upgrade. A share reservation keeps other
// programs' appends out. Unlike a lock, it does not wait for the programs' own locks.
func (f *file) writeReserved(w *fsop.Write) (fsop.Result, error) {
	m := f.fs.mount
	holder := m.newHolder()
	err := f.reserve(holder)
	var r fsop.Result
	if err == nil {
		r, err = f.writeAtSize(w)
	}
	// Without a quorum, a release would delay the error.
	if err != nil || m.release(context.Background(), holder) != nil {
		m.abandon(holder)
	}
	return r, err
}

// reserve waits until no other holder has reserved the file for writing.
func (f *file) reserve(holder fsop.LockClient) error {
	share := &fsop.Share{Object: f.handle, Owner: fsop.LockOwner{Client: holder}, Access: fsop.ShareWrite, Deny: fsop.ShareWrite}
	for wait := lockRetryMin; ; wait = min(2*wait, lockRetryMax) {
		err := f.call.do(share)
		if !errors.Is(err, syscall.EAGAIN) {
			return err
		}
		f.fs.mount.pause(f.fs.ctx(), wait) // if it ends early, the next call says why
	}
}

// writeAtSize learns the size from another refusal, because the feature level may have risen
// meanwhile. It fails if a client without a reservation has extended the file since.
func (f *file) writeAtSize(w *fsop.Write) (fsop.Result, error) {
	r, err := f.call(w)
	if err != nil || !lacksAppend(w, r) {
		return r, err
	}
	size := r.(*fsop.WriteResult).Wcc.Before.Size
	r, err = f.call(&fsop.Write{Object: w.Object, Offset: size, Data: w.Data})
	if err != nil || r.Code() != fsop.OK {
		return r, err
	}
	if before := r.(*fsop.WriteResult).Wcc.Before; before != nil && before.Size > size {
		return nil, errOverwrote
	}
	return r, nil
}
