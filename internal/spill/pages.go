// Package spill finds the pages of a file system's state that are not in memory: in a file that has them anyway, such as a backup, or
// in a temporary one.
package spill

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"os"
	"sort"

	"bfsd/internal/tree"
)

// Pages is an fsstate.PageStore. It takes some 50 bytes of memory for each file, and 32 for each further piece of one with holes. Only one
// goroutine may use it.
type Pages struct {
	file io.ReaderAt
	temp *os.File // file, if that is a temporary one
	dir  string   // where it lies
	end  int64
	tail []byte // the end of the temporary file that is not written yet
	buf  []byte // of the last read

	runs   []run
	newest map[uint64]uint32 // by inode: the number of the newest group of its runs
}

// run is a row of pages of one file, which are whole except the last. Runs of a file that came one after the other are a group. Its number
// is one more than the index of its first run. A file has several groups if it came several times, as it was in several states.
type run struct {
	page  uint64 // the first one's key, within the inode
	at    int64  // its place
	size  int64
	group uint32
	older uint32 // the group before; 0: none
}

const (
	tailMax = 256 << 10
	readMax = 64 * tree.ValueMax // at a time
)

// In returns Pages in a file that has them.
func In(file io.ReaderAt) *Pages { return &Pages{file: file, newest: map[uint64]uint32{}} }

// Beside returns Pages in a temporary file in a directory, which is made when there is a page. It has no name, so nothing is left of it
// when the process ends, however that happens.
func Beside(dir string) *Pages { return &Pages{dir: dir, newest: map[uint64]uint32{}} }

// Keep notes where the file has a value of a state, or puts it into the temporary one.
func (p *Pages) Keep(key, value []byte, at int64) error {
	if p.dir != "" {
		return p.Put(key, value)
	}
	if len(value) >= tree.PageMin {
		p.note(key, len(value), at)
	}
	return nil
}

// Close frees the disk space of a temporary file.
func (p *Pages) Close() error {
	if p.temp == nil {
		return nil
	}
	return p.temp.Close()
}

// note says where a value is. Those of a file come in order.
func (p *Pages) note(key []byte, size int, at int64) {
	k := tree.ParseKey(key)
	group := p.newest[k.Hi]
	if last := len(p.runs) - 1; last >= 0 && group > 0 && p.runs[last].group == group {
		r := &p.runs[last]
		switch after := r.page + uint64(r.size+tree.ValueMax-1)/tree.ValueMax; {
		case k.Lo == after && r.size%tree.ValueMax == 0 && r.at+r.size == at:
			r.size += int64(size)
			return
		case k.Lo >= after:
			p.runs = append(p.runs, run{page: k.Lo, at: at, size: int64(size), group: group})
			return
		}
	}
	next := uint32(len(p.runs) + 1)
	p.runs = append(p.runs, run{page: k.Lo, at: at, size: int64(size), group: next, older: group})
	p.newest[k.Hi] = next
}

// find returns the place of a value in a group, and how many bytes follow it there in the same run; at least one if the group has it.
func (p *Pages) find(group uint32, page uint64) (at, left int64) {
	runs := p.runs[group-1:]
	i := sort.Search(len(runs), func(i int) bool { return runs[i].group != group || runs[i].page > page }) - 1
	if i < 0 || page-runs[i].page > math.MaxInt64/tree.ValueMax {
		return 0, 0
	}
	skip := int64(page-runs[i].page) * tree.ValueMax
	return runs[i].at + skip, runs[i].size - skip
}

// Put keeps a value of a state in the temporary file, if it may leave memory. It writes none twice that earlier states had.
func (p *Pages) Put(key, value []byte) error {
	if len(value) < tree.PageMin {
		return nil
	}
	k := tree.ParseKey(key)
	for group := p.newest[k.Hi]; group > 0; group = p.runs[group-1].older {
		if at, left := p.find(group, k.Lo); left >= int64(len(value)) {
			if old, err := p.read(at, len(value)); err == nil && bytes.Equal(old, value) {
				p.note(key, len(value), at)
				return nil
			}
		}
	}
	if p.temp == nil {
		if err := p.create(); err != nil {
			return p.failed(err)
		}
	}
	p.note(key, len(value), p.end)
	p.tail = append(p.tail, value...)
	p.end += int64(len(value))
	if len(p.tail) < tailMax {
		return nil
	}
	return p.flush()
}

func (p *Pages) create() error {
	f, err := os.CreateTemp(p.dir, ".bfsd-pages-*") // with mode 0600, because it gets users' files
	if err != nil {
		return err
	}
	p.temp, p.file = f, f
	return os.Remove(f.Name())
}

func (p *Pages) flush() error {
	if _, err := p.temp.WriteAt(p.tail, p.end-int64(len(p.tail))); err != nil {
		return p.failed(err)
	}
	p.tail = p.tail[:0]
	return nil
}

func (p *Pages) failed(err error) error {
	advice := "choose another place for the output"
	if p.dir == os.TempDir() {
		advice = "name another directory in the environment variable TMPDIR"
	}
	return fmt.Errorf("keeping files that do not fit into memory in a temporary file in %s: %w; all files need room there: free some, or %s", p.dir, err, advice)
}

// read returns bytes of the file, which are valid until the next call.
func (p *Pages) read(at int64, size int) ([]byte, error) {
	if p.temp != nil && at+int64(size) > p.end-int64(len(p.tail)) {
		if err := p.flush(); err != nil {
			return nil, err
		}
	}
	if cap(p.buf) < size {
		p.buf = make([]byte, readMax)
	}
	b := p.buf[:size]
	_, err := p.file.ReadAt(b, at)
	return b, err
}

// Pairs implements fsstate.PageStore. A version is a group of the first key's file, and it yields pages of that file alone.
func (p *Pages) Pairs(version uint64, from, to []byte, yield func(key, value []byte) bool) (older uint64, err error) {
	k, last := tree.ParseKey(from), tree.ParseKey(to)
	group := uint32(version)
	if version == 0 {
		group = p.newest[k.Hi]
	}
	if group == 0 {
		return 0, nil
	}
	older = uint64(p.runs[group-1].older)
	at, left := p.find(group, k.Lo)
	if last.Hi == k.Hi && last.Lo-k.Lo < readMax/tree.ValueMax {
		left = min(left, int64(last.Lo-k.Lo+1)*tree.ValueMax)
	}
	if left <= 0 {
		return older, nil
	}
	b, err := p.read(at, int(min(left, readMax)))
	if err != nil {
		return older, err
	}
	for len(b) > 0 {
		n := min(len(b), tree.ValueMax)
		if !yield(k.Append(nil), b[:n]) {
			break
		}
		b = b[n:]
		k.Lo++
	}
	return older, nil
}

// Mend implements fsstate.PageStore. The pages are nowhere else.
func (*Pages) Mend([]byte, [32]byte, error) (node []byte, again bool) { return nil, false }
