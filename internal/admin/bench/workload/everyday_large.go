package workload

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path"

	"golang.org/x/sys/unix"
)

// The jobs on everyday's large file count MiB or pages.

const pagesPerBlock = BlockBytes / pageBytes

func (e *everyday) blocks() int { return everydayMiBPerScale * e.w.Scale }

// eachBlock records the pauses of a stream, and reports its middle.
func (e *everyday) eachBlock(r *phaseRun, p Phase) EachBlock {
	return func(i int, seconds float64) {
		r.took(p, largeFile, seconds)
		if i == e.blocks()/2 {
			r.tell(Mark{p, PhaseMiddle})
		}
	}
}

func (e *everyday) writeLarge(ctx context.Context, r *phaseRun) (float64, error) {
	err := r.fs.WriteStream(ctx, path.Join(r.root, largeFile), e.blocks(), e.content.Fill, e.eachBlock(r, PhaseWriteLarge))
	return float64(e.blocks()), err
}

func (e *everyday) readLarge(ctx context.Context, r *phaseRun) (float64, error) {
	err := r.fs.ReadStream(ctx, path.Join(r.root, largeFile), e.blocks(), e.content.equal, e.eachBlock(r, PhaseReadLarge))
	return float64(e.blocks()), err
}

// copyLarge syncs the copy, because a server that copies by itself may answer before it has.
func (e *everyday) copyLarge(ctx context.Context, r *phaseRun) (float64, error) {
	r.tell(Mark{PhaseCopyLarge, PhaseMiddle})
	if _, err := runProgram(ctx, r.root, nil, "cp", largeFile, copiedFile); err != nil {
		return 0, err
	}
	err := withFile(path.Join(r.root, copiedFile), os.O_WRONLY, (*os.File).Sync)
	return float64(e.blocks()), err
}

// withFile calls use between the open and the close of a file.
func withFile(name string, flags int, use func(*os.File) error) error {
	f, err := os.OpenFile(name, flags, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(use(f), f.Close())
}

// randomPages returns the numbers of n different pages of the large file, the same in each run.
func (e *everyday) randomPages(n int) []int {
	rng := rand.New(rand.NewPCG(e.w.Seed, uint64(n)))
	return rng.Perm(e.blocks() * pagesPerBlock)[:n]
}

// fillPage generates a page of the large file, as writeLarge or else as randomWrites writes it.
func (e *everyday) fillPage(number int, rewritten bool, page []byte) {
	block, inBlock := number/pagesPerBlock, number%pagesPerBlock
	if rewritten {
		copy(page, e.content.prefix(number+1, pageBytes))
	} else {
		copy(page, e.content.random[inBlock*pageBytes:])
	}
	binary.LittleEndian.PutUint64(page, stamp(block, inBlock))
}

// randomReads reads pages that nobody has read yet.
func (e *everyday) randomReads(ctx context.Context, r *phaseRun) (float64, error) {
	return e.readPages(ctx, r, PhaseRandomReads, e.randomPages(randomReadsPerScale*e.w.Scale))
}

// warmReads reads as many, after readLarge. They are drawn anew, so that randomReads hardly helps.
func (e *everyday) warmReads(ctx context.Context, r *phaseRun) (float64, error) {
	return e.readPages(ctx, r, PhaseWarmReads, e.randomPages(randomReadsPerScale*e.w.Scale + 1)[1:])
}

// readPages reads one page at a time, past the client's cache and its read-ahead.
func (e *everyday) readPages(ctx context.Context, r *phaseRun, p Phase, pages []int) (float64, error) {
	// Direct reads from a local disk need an aligned buffer.
	got, err := unix.Mmap(-1, 0, pageBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return 0, fmt.Errorf("allocate a page: %w", err)
	}
	defer func() { _ = unix.Munmap(got) }() // fails only for memory that is not mapped
	want := make([]byte, pageBytes)
	read := func(f *os.File, number int) error {
		if _, err := f.ReadAt(got, int64(number)*pageBytes); err != nil {
			return err
		}
		e.fillPage(number, false, want)
		return same(got, want)
	}
	err = withFile(path.Join(r.root, largeFile), os.O_RDONLY, func(f *os.File) error {
		bypassCache(f)
		return eachCall(ctx, r, p, len(pages), func(i int) error {
			return r.timed("read a page of", f.Name(), func() error { return read(f, pages[i]) })
		})
	})
	return float64(len(pages)), err
}

// randomWrites leaves it to the client when to send the pages, and then syncs. It takes no steps,
// because the client would go on writing during a twin's turn.
func (e *everyday) randomWrites(_ context.Context, r *phaseRun) (float64, error) {
	pages := e.randomPages(randomWritesPerScale * e.w.Scale)
	page := make([]byte, pageBytes)
	err := withFile(path.Join(r.root, largeFile), os.O_WRONLY, func(f *os.File) error {
		for _, number := range pages {
			e.fillPage(number, true, page)
			if _, err := f.WriteAt(page, int64(number)*pageBytes); err != nil {
				return err
			}
		}
		r.tell(Mark{PhaseRandomWrites, PhaseMiddle})
		return f.Sync()
	})
	return float64(len(pages)), err
}

// verifyLarge verifies the large file or its copy, which was made before the random writes.
func (e *everyday) verifyLarge(ctx context.Context, fs FileSystem, name string, v *Verification) error {
	rewritten := map[int]bool{}
	if path.Base(name) == largeFile && e.w.Needs(PhaseRandomWrites) {
		for _, number := range e.randomPages(randomWritesPerScale * e.w.Scale) {
			rewritten[number] = true
		}
	}
	want := make([]byte, BlockBytes)
	right := func(block int, got []byte) bool {
		for i := range pagesPerBlock {
			number := block*pagesPerBlock + i
			e.fillPage(number, rewritten[number], want[i*pageBytes:][:pageBytes])
		}
		return bytes.Equal(got, want)
	}
	return v.stream(ctx, fs, name, e.blocks(), right)
}
