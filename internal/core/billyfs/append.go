package billyfs

import "io"

// append asks for the size and writes there, because no operation appends. The barrier makes the
// size include an interrupted append, unless that will never execute.
func (f *file) append(p []byte) (int, error) {
	if err := f.inode.appends.Acquire(f.fs.ctx(), 1); err != nil {
		return 0, err
	}
	defer f.inode.appends.Release(1)
	if err := f.fs.mount.barrier(f.fs.ctx()); err != nil {
		return 0, err
	}
	if err := f.seek(0, io.SeekEnd); err != nil {
		return 0, err
	}
	n, _, err := f.call.WriteAt(f.handle, p, f.offset)
	return n, err
}
