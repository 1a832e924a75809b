package backup

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// compression is a format that people give archives. Those without functions are only named.
type compression struct {
	name     string // of its program
	begins   func(head []byte) bool
	suffixes []string
	reader   func(io.Reader) (io.Reader, error)
	writer   func(io.Writer) (io.WriteCloser, error)
}

// windowMax bounds the memory that a zstd stream can ask for, as the zstd program does.
const windowMax = 128 << 20

var compressions = []compression{
	{
		"gzip", magic("\x1f\x8b"),
		[]string{".gz", ".tgz"},
		func(r io.Reader) (io.Reader, error) { return gzip.NewReader(r) },
		func(w io.Writer) (io.WriteCloser, error) {
			compressing := gzip.NewWriter(w)
			compressing.ModTime = time.Unix(0, 0) // no date; this package would write the zero time as one in 2042
			return compressing, nil
		},
	},
	{
		"zstd", isZstd,
		[]string{".zst", ".tzst", ".zstd"},
		func(r io.Reader) (io.Reader, error) { // without goroutines it needs no Close
			return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(windowMax))
		},
		func(w io.Writer) (io.WriteCloser, error) { return zstd.NewWriter(w) },
	},
	{name: "xz", begins: magic("\xfd7zX")},
	{name: "bzip2", begins: magic("BZh")},
	{name: "lz4", begins: magic("\x04\x22\x4d\x18")},
}

// foreignSuffixes promise a compression or an encryption that bfsd cannot give.
var foreignSuffixes = []string{
	".xz", ".txz", ".lzma", ".tlz", ".lz", ".lzo", ".lz4", ".bz", ".bz2", ".tbz", ".tbz2", ".br", ".z", ".taz", ".gzip", ".zip", ".7z", ".rar",
	".gpg", ".pgp", ".asc", ".age", ".enc",
}

const magicMax = 4

// isZstd asks the library, which also knows the frames that it skips, as pzstd writes them.
func isZstd(head []byte) bool {
	return len(head) == magicMax && !errors.Is(new(zstd.Header).Decode(head), zstd.ErrMagicMismatch)
}

func magic(prefix string) func([]byte) bool {
	return func(head []byte) bool { return bytes.HasPrefix(head, []byte(prefix)) }
}

func compressionOf(head []byte) *compression {
	for i, c := range compressions {
		if c.begins(head) {
			return &compressions[i]
		}
	}
	return nil
}

// Compressed reports whether a file is compressed. Its pages then cannot be read from it again.
func Compressed(file io.ReaderAt) bool {
	var head [magicMax]byte
	n, _ := file.ReadAt(head[:], 0) // Read meets the error, too
	return compressionOf(head[:n]) != nil
}

// compressionFor returns the compression that a file's name stands for, or nil.
func compressionFor(name string) *compression {
	for i, c := range compressions {
		if slices.Contains(c.suffixes, strings.ToLower(filepath.Ext(name))) {
			return &compressions[i]
		}
	}
	return nil
}

// CheckName refuses a name for an archive that its contents would belie.
func CheckName(name string) error {
	if suffix := filepath.Ext(name); slices.Contains(foreignSuffixes, strings.ToLower(suffix)) {
		return fmt.Errorf("bfsd cannot write a %s file: end the name in .tar, .tar.gz or .tar.zst, or pipe --output - into the program that can", suffix)
	}
	return nil
}

// Compresses reports whether Compress compresses a file of this name.
func Compresses(name string) bool { return compressionFor(name) != nil }

// Compress lets a function write to a file, with the compression that the file's name stands for.
func Compress(w io.Writer, name string, write func(io.Writer) error) error {
	c := compressionFor(name)
	if c == nil {
		return write(w)
	}
	out, err := c.writer(w)
	if err != nil {
		return err
	}
	return errors.Join(write(out), out.Close())
}

// expand returns the plain archive in a stream.
func expand(r io.Reader) (io.Reader, error) {
	from := &watched{Reader: r}
	in := bufio.NewReaderSize(from, 64<<10)
	head, _ := in.Peek(magicMax) // from has the error
	c := compressionOf(head)
	if c == nil {
		return in, from.failed
	}
	if c.reader == nil {
		return nil, fmt.Errorf("it is compressed with %s, and bfsd reads only gzip and zstd: use %[1]s -dc FILE | bfsd backup verify - with the same flags; restore reads a pipe, too", c.name)
	}
	plain, err := c.reader(in)
	e := expanding{plain, from, c.name}
	return e, e.blame(err)
}

// watched remembers the failure of a source.
type watched struct {
	io.Reader
	failed error
}

func (w *watched) Read(b []byte) (int, error) {
	n, err := w.Reader.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		w.failed = err
	}
	return n, err
}

// expanding is a decompressor whose own errors are damage.
type expanding struct {
	plain io.Reader
	from  *watched
	name  string
}

func (e expanding) Read(b []byte) (int, error) {
	n, err := e.plain.Read(b)
	return n, e.blame(err)
}

func (e expanding) blame(err error) error {
	switch {
	case err == nil || errors.Is(err, io.EOF) || e.from.failed != nil:
		return err
	case errors.Is(err, zstd.ErrWindowSizeExceeded), errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return fmt.Errorf("%w: use zstd -dc --long=31 FILE | bfsd backup verify - with the same flags; restore reads a pipe, too", err)
	}
	return damaged("%s cannot expand it: %v", e.name, err)
}
