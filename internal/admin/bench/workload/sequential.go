package workload

import (
	"context"
	"fmt"
	"path"
)

// sequential is the script of a large file. Write writes it sequentially and waits until the server
// has it. Read reads it sequentially after the client has dropped it from its cache.
type sequential struct {
	w       Spec
	content content
}

// largeBlocksPerScale is the file's size in blocks per unit of scale.
const largeBlocksPerScale = 16

func newSequential(w Spec) *sequential { return &sequential{w, NewContent(w.Seed)} }

const largeFile = "large"

func (s *sequential) blocks() int { return largeBlocksPerScale * s.w.Scale }

func (s *sequential) size() (files int, bytes int64) { return 1, int64(s.blocks()) * BlockBytes }

// run counts MiB, as a block is one.
func (s *sequential) run(ctx context.Context, r *phaseRun, p Phase) (float64, error) {
	name := path.Join(r.root, largeFile)
	pauses := make([]float64, s.blocks())
	each := func(i int, seconds float64) {
		pauses[i] = seconds
		if i == s.blocks()/2 {
			r.tell(Mark{p, PhaseMiddle})
		}
	}
	var err error
	switch p {
	case PhaseWrite:
		err = r.fs.WriteStream(ctx, name, s.blocks(), s.content.Fill, each)
	case PhaseRead:
		err = s.read(ctx, r, name, each)
	default:
		panic("sequential has no phase " + p)
	}
	for i, seconds := range pauses {
		r.took(p, fmt.Sprintf("%s block %d", name, i), seconds)
	}
	return float64(s.blocks()), err
}

// read checks only the stamps of pages; the verification compares everything.
func (s *sequential) read(ctx context.Context, r *phaseRun, name string, each EachBlock) error {
	if err := r.unmeasured(func() error { return r.fs.Forget(name) }); err != nil {
		return err
	}
	before, counted := r.fs.RPCs()
	err := r.fs.ReadStream(ctx, name, s.blocks(), stamped, each)
	if err != nil {
		return err
	}
	// The Linux client's largest READ is one block.
	if after, ok := r.fs.RPCs(); ok && counted && after-before < uint64(s.blocks()) {
		return fmt.Errorf("%d calls for %d blocks: the file came from the client's cache", after-before, s.blocks())
	}
	return nil
}

func (s *sequential) verify(ctx context.Context, fs FileSystem, root string) (v Verification, err error) {
	if err := verifyDir(fs, root, []string{largeFile}); err != nil {
		return v, err
	}
	return s.verifyFile(ctx, fs, path.Join(root, largeFile))
}

func (s *sequential) verifyFile(ctx context.Context, fs FileSystem, name string) (v Verification, err error) {
	err = v.stream(ctx, fs, name, s.blocks(), s.content.equal)
	return v, err
}
