package backup

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"bfsd/fsstate"
	"bfsd/internal/fsop"
	"bfsd/internal/spill"
	"bfsd/internal/tree"
)

// Backup is the contents of an archive. Its state has the root in the manifest, and a sound file system. The caller has
// to check the certificate to know whether to trust that root.
type Backup struct {
	Manifest    Manifest
	ClusterFile []byte
	State       *fsstate.FS
	Undone      bool // Options.Signed has left out changes, and Manifest describes the checkpoint
}

// ErrDamaged is wrapped by errors of Read that concern the archive, not its source.
var ErrDamaged = errors.New("the backup is damaged, or no backup")

const (
	clusterMax  = 1 << 20                // bytes of cluster.toml
	chainMax    = 64 << 20               // bytes of the chain: some 20,000 changes
	extendedMax = 2 * fsop.XattrBytesMax // bytes of an extended header: two paths, some numbers, and attributes with escaped names
)

// Options say how much memory Read may take for the pages of the state. The zero value keeps them all there.
type Options struct {
	Pages  *spill.Pages // the others: in the archive itself, or in a temporary file
	Memory uint64       // bytes
	// Check says that nobody reads the files' contents after Read. Then they do not go into a temporary file.
	Check bool
	// Signed asks for the state of the manifest's Checkpoint, if it has one, instead of the newest.
	Signed bool
}

// Read reads an archive to its end and checks all of it. It may be compressed.
func Read(r io.Reader, o Options) (*Backup, error) {
	r, err := expand(r)
	if err != nil {
		return nil, fmt.Errorf("reading a backup: %w", err)
	}
	a := reader{in: bufio.NewReaderSize(r, 64<<10), o: o}
	b, err := a.all()
	if err != nil {
		return nil, fmt.Errorf("reading a backup, at byte %d: %w", a.read, err)
	}
	return b, nil
}

type reader struct {
	o      Options
	in     *bufio.Reader
	read   uint64
	failed error // of the source, or of the temporary file

	fs   *fsstate.FS
	page [fsstate.PageSize]byte
}

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

// front reads the entries before the state.
func (a *reader) front() (*Backup, error) {
	head, text, err := a.meta(manifestMax)
	if err != nil {
		return nil, err
	}
	manifest, chained, err := decodeManifest(text)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	taken := manifest.Taken.Unix() * 1e9
	if err := head.is(metaEntry(manifestPath, taken, head.size)); err != nil {
		return nil, err
	}
	head, copied, err := a.meta(clusterMax)
	if err != nil {
		return nil, err
	}
	if err := head.is(metaEntry(clusterPath, taken, head.size)); err != nil {
		return nil, err
	}
	b := &Backup{Manifest: *manifest}
	if chained {
		if head, b.Manifest.Chain, err = a.meta(chainMax); err != nil {
			return nil, err
		}
		if err := head.is(metaEntry(chainPath, taken, head.size)); err != nil {
			return nil, err
		}
	}
	b.ClusterFile, err = unseal(slices.Concat(text, b.Manifest.Chain), copied)
	return b, err
}

func (a *reader) all() (*Backup, error) {
	b, err := a.front()
	if err != nil {
		return nil, err
	}
	manifest, taken := &b.Manifest, b.Manifest.Taken.Unix()*1e9
	if err := a.skeleton(taken); err != nil {
		return nil, err
	}
	b.State = a.fs
	if err := eachEntry(a.fs, a.object); err != nil {
		if a.failed == nil && !errors.Is(err, ErrDamaged) { // the tree of the state is broken
			err = fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		return nil, err
	}
	if err := a.check(manifest); err != nil {
		return nil, err
	}
	if manifest.Checkpoint != nil {
		if err := a.undo(b, taken); err != nil {
			return nil, err
		}
	}
	return b, a.end()
}

// check compares the state with the root in the manifest, and checks its invariants.
func (a *reader) check(m *Manifest) error {
	whole := a.fs.Snapshot()
	defer whole.Release()
	if root := whole.Root(); root != m.Root {
		return damaged("the root of its files is %x, but %x in its manifest: something in it was changed", root, m.Root)
	}
	if problems := fsstate.Check(whole); len(problems) > 0 {
		return damaged("its file system has %d problems; the first: %v", len(problems), problems[0])
	}
	return nil
}

// rawHeader is an unparsed header with the size of the data after it. Nothing else in it is used.
type rawHeader struct {
	bytes []byte
	size  uint64
}

// is compares a header with the expected one.
func (h rawHeader) is(want *entry) error {
	if !bytes.Equal(h.bytes, want.header()) {
		return damaged("the header of %q differs from the expected one", want.path)
	}
	return nil
}

func (a *reader) header() (rawHeader, error) {
	b, err := a.bytes(blockSize)
	if err != nil {
		return rawHeader{}, err
	}
	h := rawHeader{bytes: b}
	if h.size, err = blockNumber(b); err != nil || b[156] != typeExtended {
		return h, err
	}
	if h.size == 0 || h.size > extendedMax {
		return h, damaged("an extended header of %d bytes", h.size)
	}
	records, err := a.bytes(h.size + padding(h.size))
	if err != nil {
		return h, err
	}
	if b, err = a.bytes(blockSize); err != nil {
		return h, err
	}
	size, given := recordNumber(string(records[:h.size]))
	if !given {
		if size, err = blockNumber(b); err != nil {
			return h, err
		}
	}
	h.bytes = append(append(h.bytes, records...), b...)
	h.size = size
	return h, nil
}

// blockNumber reads the size in a plain header.
func blockNumber(b []byte) (uint64, error) {
	n, err := strconv.ParseUint(strings.TrimRight(string(b[124:136]), "\x00"), 8, 64)
	if err != nil {
		return 0, damaged("a header with the size %q", b[124:136])
	}
	return n, nil
}

// recordNumber reads the size in an extended header.
func recordNumber(records string) (uint64, bool) {
	for records != "" {
		length, _, ok := strings.Cut(records, " ")
		n, err := strconv.Atoi(length)
		if !ok || err != nil || n <= len(length) || n > len(records) {
			return 0, false // the comparison with the expected header reports it
		}
		if value, ok := strings.CutPrefix(records[len(length):n], " size="); ok {
			size, err := strconv.ParseUint(strings.TrimSuffix(value, "\n"), 10, 64)
			return size, err == nil
		}
		records = records[n:]
	}
	return 0, false
}

// meta reads an entry outside the tree, of a limited size.
func (a *reader) meta(limit uint64) (rawHeader, []byte, error) {
	h, err := a.header()
	if err != nil {
		return h, nil, err
	}
	if h.size > limit {
		return h, nil, damaged("an entry of %d bytes; at most %d are allowed there", h.size, limit)
	}
	data, err := a.bytes(h.size)
	if err != nil {
		return h, nil, err
	}
	return h, data, a.padding()
}

func (a *reader) skeleton(taken int64) error {
	h, err := a.header()
	if err != nil {
		return err
	}
	if err := h.is(metaEntry(statePath, taken, h.size)); err != nil {
		return err
	}
	a.fs = fsstate.New(fsstate.Config{})
	if a.o.Pages != nil {
		a.fs.CachePages(a.o.Pages, a.o.Memory)
	}
	var readErr error
	count := 0
	loadErr := a.fs.Load(func(yield func(key, value []byte) bool) {
		count, readErr = a.pairs(h.size, yield)
	})
	switch {
	case readErr != nil:
		return readErr
	case loadErr != nil:
		return fmt.Errorf("%w: %w", ErrDamaged, loadErr)
	}
	s := a.fs.Snapshot()
	defer s.Release()
	if err := s.Skeleton(func([]byte, []byte) error { count--; return nil }); err != nil || count != 0 {
		return damaged("its state has %d pairs that do not belong there (%v)", count, err)
	}
	return a.padding()
}

// pairs reads pairs with this total size, in ascending order.
func (a *reader) pairs(size uint64, yield func(key, value []byte) bool) (count int, err error) {
	var buf [pairHead + tree.ValueMax]byte
	var last [tree.KeyLen]byte
	for ; size > 0; count++ {
		if size < pairHead {
			return count, damaged("its state ends within a pair")
		}
		if err := a.full(buf[:pairHead]); err != nil {
			return count, err
		}
		length := uint64(binary.BigEndian.Uint16(buf[tree.KeyLen:]))
		if length > tree.ValueMax || length > size-pairHead {
			return count, damaged("its state holds a value of %d bytes", length)
		}
		if err := a.full(buf[pairHead : pairHead+length]); err != nil {
			return count, err
		}
		if count > 0 && bytes.Compare(last[:], buf[:tree.KeyLen]) >= 0 {
			return count, damaged("its state is out of order")
		}
		copy(last[:], buf[:])
		size -= pairHead + length
		if err := a.keep(buf[:tree.KeyLen], buf[pairHead:pairHead+length]); err != nil {
			return count, err
		}
		if !yield(buf[:tree.KeyLen], buf[pairHead:pairHead+length]) {
			return count, nil // Load returns the reason
		}
	}
	return count, nil
}

// object reads an entry of the tree and checks that it is the expected one.
func (a *reader) object(o *fsstate.Object, want *entry) error {
	h, err := a.header()
	if err != nil {
		return err
	}
	if want.typ != typeFile {
		return h.is(want)
	}
	want.size = h.size
	if h.size == o.Size && h.is(want) == nil {
		return a.file(o.Ino, run{0, o.Size})
	}
	want.sparse = true
	if err := h.is(want); err != nil {
		return err
	}
	return a.sparse(o, h.size)
}

// sparse reads a file with holes; size is that of its entry.
func (a *reader) sparse(o *fsstate.Object, size uint64) error {
	runs, mapSize, err := a.sparseMap(o, size)
	if err != nil {
		return err
	}
	stored := uint64(0)
	for _, r := range runs {
		stored += r.size
	}
	if mapSize+stored != size {
		return damaged("the map of file %d covers %d bytes, but its entry has %d", o.Ino, stored, size-min(size, mapSize))
	}
	return a.file(o.Ino, runs...)
}

// sparseMap reads the map of a sparse file from an entry of the given size. It accepts only the exact output of
// encodeMap.
func (a *reader) sparseMap(o *fsstate.Object, size uint64) (runs []run, taken uint64, err error) {
	bad := func(what string) ([]run, uint64, error) { return nil, 0, damaged("the map of file %d %s", o.Ino, what) }
	start := a.read
	count, err := a.number()
	if err != nil {
		return nil, 0, err
	}
	const shortest = len("0\n0\n")
	if count == 0 || count > size/uint64(shortest) {
		return bad("claims more pieces than there can be")
	}
	end := uint64(0) // of the previous piece
	for i := range count {
		var r run
		if r.offset, err = a.number(); err == nil {
			r.size, err = a.number()
		}
		switch {
		case err != nil:
			return nil, 0, err
		case r.offset > o.Size || r.size > o.Size-r.offset || i > 0 && r.offset <= end || r.size == 0 && i < count-1:
			return bad("is out of order")
		case r.size > 0 && (r.offset%fsstate.PageSize != 0 || r.size%fsstate.PageSize != 0 && r.offset+r.size != o.Size):
			return bad("has a piece that is not made of pages")
		}
		end = r.offset + r.size
		runs = append(runs, r)
	}
	if end != o.Size || whole(runs, o.Size) {
		return bad("is not that of a file with holes")
	}
	if err := a.padding(); err != nil {
		return nil, 0, err
	}
	if runs[count-1].size == 0 {
		runs = runs[:count-1]
	}
	return runs, a.read - start, nil
}

// number reads a decimal number on a line.
func (a *reader) number() (uint64, error) {
	const longest = len("18446744073709551615")
	var line []byte
	for {
		c, err := a.in.ReadByte()
		if err != nil {
			return 0, a.short(err)
		}
		a.read++
		if c == '\n' {
			break
		}
		if line = append(line, c); len(line) > longest {
			return 0, damaged("a number of more than %d digits in the map of a file with holes", longest)
		}
	}
	n, err := strconv.ParseUint(string(line), 10, 64)
	if err != nil || strconv.FormatUint(n, 10) != string(line) {
		return 0, damaged("%q instead of a number in the map of a file with holes", line)
	}
	return n, nil
}

// file reads the stored pieces of a file, and the padding after them.
func (a *reader) file(ino uint64, runs ...run) error {
	for _, r := range runs {
		for r.size > 0 {
			page := a.page[:min(r.size, fsstate.PageSize)]
			if err := a.full(page); err != nil {
				return err
			}
			if !a.o.Check && !a.fs.HasPage(ino, r.offset) {
				if err := a.keep(fsstate.PageKey(ino, r.offset), page); err != nil {
					return err
				}
			}
			if err := a.fs.PutPage(ino, r.offset, page); err != nil {
				return fmt.Errorf("%w: %w", ErrDamaged, err)
			}
			r.offset += uint64(len(page))
			r.size -= uint64(len(page))
		}
	}
	return a.padding()
}

// keep remembers where the value is that was read last.
func (a *reader) keep(key, value []byte) error {
	if a.o.Pages == nil {
		return nil
	}
	a.failed = a.o.Pages.Keep(key, value, int64(a.read)-int64(len(value)))
	return a.failed
}

// end reads the final zeros, and checks that nothing follows.
func (a *reader) end() error {
	if err := a.zeros(trailer(a.read), "there are data where it should end"); err != nil {
		return err
	}
	switch _, err := a.in.ReadByte(); {
	case err == nil:
		return damaged("there are data after its end")
	case !errors.Is(err, io.EOF):
		return err
	}
	return nil
}

// zeros reads n bytes that must be zero.
func (a *reader) zeros(n uint64, otherwise string) error {
	b, err := a.bytes(n)
	if len(bytes.Trim(b, "\x00")) > 0 {
		return damaged("%s", otherwise)
	}
	return err
}

func (a *reader) padding() error {
	return a.zeros(padding(a.read), "the padding after an entry is not zero")
}

// bytes reads n bytes. It allocates memory only as data arrive, because n may come from a forged header.
func (a *reader) bytes(n uint64) ([]byte, error) {
	var buf bytes.Buffer
	got, err := io.CopyN(&buf, a.in, int64(n))
	a.read += uint64(got)
	if err != nil {
		return nil, a.short(err)
	}
	return buf.Bytes(), nil
}

func (a *reader) full(b []byte) error {
	n, err := io.ReadFull(a.in, b)
	a.read += uint64(n)
	if err != nil {
		return a.short(err)
	}
	return nil
}

// short turns an unexpected end of the source into an error about the archive.
func (a *reader) short(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return damaged("it is truncated")
	}
	a.failed = err
	return err
}
