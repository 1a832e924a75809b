package generate

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"path"
	"time"

	"bfsd/fsstate/fsop"
)

const (
	mib = 1 << 20

	// flushAt is how much memory the changes may take before they are stored. Each flush adds tables
	// that overlap all others, so small ones cause many compactions.
	flushAt = 512 * mib
	// fileCost and streamedCost are about the memory of a file, and of a page that is not copied.
	fileCost, streamedCost = 1000, 200
)

var zeros = make([]byte, fsop.IOMax)

// filler creates the files of a shape. The same shape gets the same names and bytes.
type filler struct {
	*writer
	dirs    map[string]fsop.Handle
	rand    *rand.Rand
	text    []byte // for the ends of files; compresses to about a half
	now     fsop.Time
	pending int // bytes of memory that are not stored
}

func newFiller(w *writer) *filler {
	f := &filler{writer: w, dirs: map[string]fsop.Handle{}, rand: rand.New(rand.NewPCG(1, 2))}
	f.now = fsop.Time(time.Now().Add(-time.Minute).UnixNano())
	for len(f.text) < 16*mib {
		f.text = fmt.Appendf(f.text, "\tvalue%x := compute(%x, options)\n", f.rand.Uint32(), f.rand.Uint32())
	}
	f.dirs["."] = f.apply(&fsop.Op{Args: &fsop.Resolve{Path: "/"}}).(*fsop.LookupResult).Object
	return f
}

// fill creates the files of Flat between the small ones, as mail arrives while users work.
func (f *filler) fill(ctx context.Context, s Shape) error {
	const mailUser, firstUser = 999, 1000
	if s == (Shape{}) {
		return nil
	}
	flat := 0
	for i := range s.Small() {
		if err := f.file(ctx, SmallPath(i), f.smallSize(), uint32(firstUser+i/perHome)); err != nil {
			return err
		}
		for ; flat*s.Small() < (i+1)*s.flat(); flat++ {
			if err := f.file(ctx, flatPath(flat), 200+f.rand.Uint64N(800), mailUser); err != nil {
				return err
			}
		}
	}
	for i := range s.Films() {
		if err := f.file(ctx, FilmPath(i), FilmSize, firstUser); err != nil {
			return err
		}
	}
	if err := f.file(ctx, "films/trailer", s.filmBytes()%FilmSize, firstUser); err != nil {
		return err
	}
	return f.file(ctx, Huge, s.HugeSize(), firstUser)
}

// apply executes an operation, which cannot fail: the file system has space for its shape.
func (f *filler) apply(op *fsop.Op) fsop.Result {
	f.now += fsop.Time(time.Microsecond)
	r := f.fs.Apply(op, f.now)
	if r.Code() != fsop.OK {
		panic(fmt.Sprintf("generate: %v: %v", op.Args.Kind(), r.Code()))
	}
	return r
}

// smallSize has a median of 1.2 KiB, and a mean of 7.5 KiB.
func (f *filler) smallSize() uint64 {
	from, to := 50.0, 4096.0
	switch percentile := f.rand.IntN(100); {
	case percentile >= 95:
		from, to = 32<<10, 128<<10
	case percentile >= 70:
		from, to = 4096, 32<<10
	}
	return uint64(from * math.Pow(to/from, f.rand.Float64()))
}

// dir returns a directory, which it creates with its parents if necessary.
func (f *filler) dir(name string, uid uint32) fsop.Handle {
	if h, ok := f.dirs[name]; ok {
		return h
	}
	attrs := fsop.SetAttrs{Mode: new(uint32(0o777)), UID: &uid}
	mkdir := &fsop.Mkdir{Dir: f.dir(path.Dir(name), uid), Name: path.Base(name), Set: attrs}
	f.dirs[name] = f.apply(&fsop.Op{Args: mkdir}).(*fsop.CreateResult).Object
	return f.dirs[name]
}

// file creates a file whose whole pages are zeros, and whose rest is text.
func (f *filler) file(ctx context.Context, name string, size uint64, uid uint32) error {
	attrs := fsop.SetAttrs{Mode: new(uint32(0o666)), UID: &uid}
	create := &fsop.Create{Dir: f.dir(path.Dir(name), uid), Name: path.Base(name), Set: attrs}
	file := f.apply(&fsop.Op{Args: create}).(*fsop.CreateResult).Object
	f.pending += fileCost
	for at := uint64(0); at < size; {
		data := zeros[:min(fsop.IOMax, (size-at)/fsop.PageSize*fsop.PageSize)]
		if len(data) == 0 {
			data = f.text[f.rand.IntN(len(f.text)-fsop.PageSize):][:size-at]
		}
		f.write(&fsop.Write{Object: file, Offset: at, Data: data})
		at += uint64(len(data))
		if f.pending < flushAt {
			continue
		}
		f.pending = 0
		if err := f.flush(nil); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// write passes a large write with its digests, as a replica does, so that no page is copied.
func (f *filler) write(w *fsop.Write) {
	op := &fsop.Op{Args: w}
	labels := op.PageLabels()
	if labels != nil {
		fsop.UseDigests(op, w.Data, labels, sumZeros(labels), zeroRun{})
	}
	f.apply(op)
	if len(w.Data) > fsop.SmallFileMax {
		f.pending += len(w.Data) / fsop.PageSize * streamedCost
	} else {
		f.pending += len(w.Data)
	}
}

// zeroRun is a tree.Run whose pages are zeros.
type zeroRun struct{}

func (zeroRun) Read(_ int, pages []byte) error {
	clear(pages)
	return nil
}
