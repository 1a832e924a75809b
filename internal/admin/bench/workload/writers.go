package workload

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// writers is the script of the jobs whose WRITEs may leave holes, or arrive out of order. Each
// phase writes a new file, which has the phase's name. It needs a mount.
type writers struct {
	w       Spec
	content content
}

const (
	imageBlocks     = 8        // of a large file, per unit of scale
	imageHeadBytes  = 64 << 10 // SparseCopy has a hole from here to the end of every eighth block
	pieceBytes      = 256 << 10
	piecesPerSync   = 16
	imageProgram    = "qemu-img"
	directCallBytes = imageBlocks * BlockBytes // of DirectLarge; the client splits each call
)

// writerJob is a phase of writers.
type writerJob struct {
	blocks int // of its file, per unit of scale
	// command copies a local file, and gets the two names as further arguments; nil: none.
	command []string
	// threads make direct writes of callBytes each; 0: none.
	threads, callBytes int
}

var writerJobs = map[Phase]writerJob{
	PhasePlainCopy:   {blocks: imageBlocks, command: []string{"cp"}},
	PhaseSparseCopy:  {blocks: imageBlocks, command: []string{"cp"}},
	PhaseConvert:     {blocks: imageBlocks, command: []string{imageProgram, "convert", "-f", "raw", "-O", "qcow2"}},
	PhasePieces:      {blocks: imageBlocks},
	PhaseDirectLarge: {blocks: imageBlocks, threads: 1, callBytes: directCallBytes},
	PhaseDirect1:     {blocks: 1, threads: 1, callBytes: pageBytes},
	PhaseDirect4:     {blocks: 1, threads: 4, callBytes: pageBytes},
	PhaseDirect32:    {blocks: 1, threads: 32, callBytes: pageBytes},
}

func newWriters(w Spec) *writers { return &writers{w, NewContent(w.Seed)} }

func (s *writers) blocks(p Phase) int { return writerJobs[p].blocks * s.w.Scale }

func (s *writers) size() (files int, bytes int64) {
	for _, p := range s.w.Phases {
		bytes += int64(s.blocks(p)) * BlockBytes
	}
	return len(s.w.Phases), bytes
}

// prepare fails before the first job if a later one could not run.
func (s *writers) prepare(_ context.Context, fs FileSystem, _ string) error {
	if _, mounted := fs.(*OSFS); !mounted {
		return errors.New("the workload writers needs a mount")
	}
	for _, p := range s.w.Phases {
		command := writerJobs[p].command
		if command == nil {
			continue
		}
		if err := findProgram(p, command[0]); err != nil {
			return err
		}
	}
	return nil
}

// fill generates block i of a phase's file. It returns the part before the block's hole.
func (s *writers) fill(p Phase, i int, block []byte) (data []byte) {
	s.content.Fill(i, block)
	if p != PhaseSparseCopy || i%imageBlocks != 0 {
		return block
	}
	clear(block[imageHeadBytes:])
	return block[:imageHeadBytes]
}

// run counts MiB. Programs tell nothing of their progress, so faults strike at the start.
func (s *writers) run(ctx context.Context, r *phaseRun, p Phase) (float64, error) {
	r.tell(Mark{p, PhaseMiddle})
	write := s.writeFromMemory
	if writerJobs[p].command != nil {
		write = s.copyLocalFile
	}
	return float64(s.blocks(p)), write(ctx, r, p, path.Join(r.root, p))
}

func (s *writers) copyLocalFile(ctx context.Context, r *phaseRun, p Phase, name string) error {
	var source string
	err := r.unmeasured(func() (err error) {
		source, err = s.makeLocalFile(p)
		return err
	})
	if err != nil {
		return err
	}
	defer os.Remove(source)
	command := writerJobs[p].command
	_, err = runProgram(ctx, "", nil, command[0], slices.Concat(command[1:], []string{source, name})...)
	return err
}

// makeLocalFile writes a phase's data to a temporary file of the client. The caller removes it.
func (s *writers) makeLocalFile(p Phase) (name string, err error) {
	f, err := os.CreateTemp("", "bfsd-bench-")
	if err != nil {
		return "", err
	}
	block := make([]byte, BlockBytes)
	for i := 0; i < s.blocks(p) && err == nil; i++ {
		_, err = f.WriteAt(s.fill(p, i, block), int64(i)*BlockBytes)
	}
	err = errors.Join(err, f.Close())
	if err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}

func (s *writers) writeFromMemory(ctx context.Context, r *phaseRun, p Phase, name string) error {
	// Direct writes to a local disk need an aligned buffer.
	data, err := unix.Mmap(-1, 0, s.blocks(p)*BlockBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return fmt.Errorf("allocate %d MiB: %w", s.blocks(p), err)
	}
	defer func() { _ = unix.Munmap(data) }() // fails only for memory that is not mapped
	_ = r.unmeasured(func() error {
		for i := range s.blocks(p) {
			s.fill(p, i, data[i*BlockBytes:][:BlockBytes])
		}
		return nil
	})
	return withFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, func(f *os.File) error {
		if p == PhasePieces {
			return s.writePieces(ctx, f, data)
		}
		return writerJobs[p].writeDirectly(ctx, f, data)
	})
}

// writePieces writes in random order, as a BitTorrent client does. Without the syncs, the client's
// cache would sort the pieces.
func (s *writers) writePieces(ctx context.Context, f *os.File, data []byte) error {
	rng := rand.New(rand.NewPCG(s.w.Seed, pieceBytes))
	for batch := range slices.Chunk(rng.Perm(len(data)/pieceBytes), piecesPerSync) {
		for _, piece := range batch {
			at := piece * pieceBytes
			if _, err := f.WriteAt(data[at:at+pieceBytes], int64(at)); err != nil {
				return err
			}
		}
		if err := errors.Join(f.Sync(), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// writeDirectly lets each thread write the next part that no other has taken, past the client's
// cache. So as many calls are in flight as there are threads.
func (j writerJob) writeDirectly(ctx context.Context, f *os.File, data []byte) error {
	bypassCache(f)
	size := int64(j.callBytes)
	var taken atomic.Int64 // bytes
	var threads sync.WaitGroup
	errs := make([]error, j.threads)
	for i := range errs {
		threads.Go(func() {
			for errs[i] == nil && ctx.Err() == nil {
				end := taken.Add(size)
				if end > int64(len(data)) {
					return
				}
				_, errs[i] = f.WriteAt(data[end-size:end], end-size)
			}
		})
	}
	threads.Wait()
	return cmp.Or(cmp.Or(errs...), ctx.Err())
}

func (s *writers) verify(ctx context.Context, fs FileSystem, root string) (v Verification, err error) {
	want := make([]byte, BlockBytes)
	for _, p := range s.w.Phases {
		right := func(i int, got []byte) bool {
			s.fill(p, i, want)
			return bytes.Equal(got, want)
		}
		name := path.Join(root, p)
		if p == PhaseConvert {
			err = s.verifyImage(ctx, name, &v)
		} else {
			err = v.stream(ctx, fs, name, s.blocks(p), right)
		}
		if err != nil {
			return v, err
		}
	}
	return v, verifyDir(fs, root, slices.Clone(s.w.Phases))
}

func (s *writers) verifyImage(ctx context.Context, name string, v *Verification) error {
	source, err := s.makeLocalFile(PhaseConvert)
	if err != nil {
		return fmt.Errorf("verify %s: %w", name, err)
	}
	defer os.Remove(source)
	if _, err := runProgram(ctx, "", nil, imageProgram, "compare", "-f", "raw", "-F", "qcow2", source, name); err != nil {
		return fmt.Errorf("verify %s: it does not hold the converted image: %w", name, err)
	}
	v.Files++
	v.Bytes += int64(s.blocks(PhaseConvert)) * BlockBytes
	return nil
}
