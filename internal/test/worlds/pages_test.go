package worlds

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/world"
)

const (
	databasePages   = fsop.SmallFileMax/pageSize + 16
	databaseStride  = 3 // between the pages that are written
	databaseWriters = 2
	pageReads       = "reads of a large file's pages"
)

// database is a large file that stays open at all gateways. Writers change scattered pages, with many
// WRITEs in flight, and readers at all gateways read pages and longer ranges. Each page has one writer,
// who numbers its versions. So a page's history is linearizable if no read shows a version that was
// not written, or one older than anybody knew of when that read began.
type database struct {
	w       *life
	hits    *hits
	files   []openFile       // by mount
	refused func(error) bool // whether a write may fail like that

	mu    sync.Mutex
	pages [databasePages]pageHistory
}

// pageHistory has the versions of one page. Version 0 is a hole.
type pageHistory struct {
	begun   uint64          // the latest that has been sent
	known   uint64          // the latest that has been confirmed or read
	refused map[uint64]bool // those that must never show
}

func pageVersion(number int, version uint64) []byte {
	if version == 0 {
		return make([]byte, pageSize)
	}
	return bytes.Repeat(binary.BigEndian.AppendUint64(nil, version<<16|uint64(number)), pageSize/8)
}

// newDatabase needs space for one page.
func (w *life) newDatabase(hits *hits) *database {
	const name = "database"
	d := &database{w: w, hits: hits, refused: func(error) bool { return false }}
	handle, err := w.mounts[0].create(w.Context(), "", name, 0o666)
	w.Must(err)
	for _, m := range w.mounts {
		f, _, err := m.open(w.Context(), register{name, handle})
		w.Must(err)
		d.files = append(d.files, f)
	}
	w.Must(d.write(w.Context(), 0, databasePages-1))
	return d
}

// join starts the readers and writers. inTurn runs each step of a writer.
func (d *database) join(users *userGroup, inTurn func(context.Context, func() error) error) {
	rng := rand.New(rand.NewPCG(d.w.Options.Seed, 5))
	for at := range d.files {
		users.add(fork(rng), world.Span(rng, 100*time.Millisecond, 500*time.Millisecond), func(ctx context.Context, rng *rand.Rand) error {
			return d.browse(ctx, at, rng)
		})
	}
	for writer := range databaseWriters {
		users.add(fork(rng), 2*time.Second, func(ctx context.Context, rng *rand.Rand) error {
			return inTurn(ctx, func() error { return d.scatter(ctx, writer, rng) })
		})
	}
}

// browse reads some pages of those that are written, and seldom a range around them.
func (d *database) browse(ctx context.Context, at int, rng *rand.Rand) error {
	for range 4 {
		first, count := rng.IntN(databasePages/databaseStride)*databaseStride, 1
		if rng.IntN(8) == 0 {
			count = min(databasePages-first, 2+rng.IntN(2*fsop.PagedMin/pageSize))
		}
		if err := d.read(ctx, at, first, count); err != nil {
			return err
		}
	}
	return nil
}

// scatter writes many of a writer's pages at once, through a gateway that has just read them and
// goes on reading. Then each gateway reads some of them.
func (d *database) scatter(ctx context.Context, writer int, rng *rand.Rand) error {
	at := rng.IntN(len(d.files))
	var numbers []int
	for _, i := range rng.Perm(databasePages / databaseStride / databaseWriters) {
		numbers = append(numbers, (i*databaseWriters+writer)*databaseStride)
	}
	numbers = numbers[:1+rng.IntN(len(numbers))]
	if err := d.read(ctx, at, 0, databasePages); err != nil {
		return err
	}
	var calls errgroup.Group
	for _, number := range numbers {
		calls.Go(func() error { return d.write(ctx, at, number) })
	}
	calls.Go(func() error { return d.browse(ctx, at, rng) })
	if err := calls.Wait(); err != nil {
		return err
	}
	for reader := range d.files {
		calls.Go(func() error {
			return errors.Join(d.read(ctx, reader, numbers[len(numbers)-1], 1), d.read(ctx, reader, numbers[0], 1))
		})
	}
	return calls.Wait()
}

func (d *database) write(ctx context.Context, at, number int) error {
	page := &d.pages[number]
	d.mu.Lock()
	page.begun++
	version := page.begun
	d.mu.Unlock()
	count, err := d.files[at].writeAt(ctx, number*pageSize, pageVersion(number, version))
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case err == nil && count == pageSize:
		page.known = version
	case err == nil:
		return fmt.Errorf("a write of page %d of the database by %v gets the count %d", number, d.w.mounts[at], count)
	case !d.refused(err):
		return fmt.Errorf("writing page %d of the database by %v: %w", number, d.w.mounts[at], err)
	case page.known == version:
		return fmt.Errorf("version %d of page %d was read, and then refused: %w", version, number, err)
	case page.refused == nil:
		page.refused = map[uint64]bool{version: true}
	default:
		page.refused[version] = true
	}
	return nil
}

func (d *database) read(ctx context.Context, at, first, count int) error {
	d.mu.Lock()
	before := d.pages
	d.mu.Unlock()
	began := time.Now()
	data, _, err := d.files[at].readAt(ctx, first*pageSize, count*pageSize)
	if err != nil {
		return fmt.Errorf("reading the database by %v: %w", d.w.mounts[at], err)
	}
	if len(data) != count*pageSize {
		return fmt.Errorf("a read of %d pages of the database by %v gets %d bytes", count, d.w.mounts[at], len(data))
	}
	d.hits.count([]string{pageReads}, time.Since(began) < cachedWithin)
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range count {
		if err := d.check(first+i, data[i*pageSize:][:pageSize], before[first+i].known); err != nil {
			return fmt.Errorf("page %d of the database, by %v: %w", first+i, d.w.mounts[at], err)
		}
	}
	return nil
}

// check needs mu. oldest was known when the read began.
func (d *database) check(number int, data []byte, oldest uint64) error {
	page, version := &d.pages[number], binary.BigEndian.Uint64(data)>>16
	switch {
	case !bytes.Equal(data, pageVersion(number, version)) || version > page.begun:
		return fmt.Errorf("nobody has written %x…", data[:16])
	case page.refused[version]:
		return fmt.Errorf("it has version %d, which was refused", version)
	case version < oldest:
		return fmt.Errorf("it has version %d after somebody knew of %d", version, oldest)
	}
	page.known = max(page.known, version)
	return nil
}

// close takes a last look at all pages through each gateway.
func (d *database) close(ctx context.Context) (err error) {
	for at, f := range d.files {
		err = errors.Join(err, d.read(ctx, at, 0, databasePages), f.close(ctx))
	}
	return err
}
