package workload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
)

// cold is the script of everyday programs on aged files. Each phase has a tree of its own, named
// after it, so that none warms the next. A tree is a pool of postmark's. It needs a mount.
type cold struct {
	w    Spec
	tree *postmark
}

const coldDirs, coldFilesPerScale = 10, 100 // of each tree

func newCold(w Spec) cold {
	tree := newPostmark(Spec{Seed: w.Seed, Scale: coldDirs})
	for range coldFilesPerScale * w.Scale {
		_ = tree.create(&phaseRun{}) // nothing can fail without a file system
	}
	return cold{w, tree}
}

func (c cold) size() (files int, bytes int64) {
	files = len(c.w.Phases) * len(c.tree.pool)
	return files, int64(files) * (poolFileBytesMin + poolFileBytesMax) / 2
}

// Age makes the files of the workload Cold, for a run with Spec.Aged. It writes, appends and
// removes from several goroutines.
func Age(ctx context.Context, fs FileSystem, root string, w Spec) error {
	return newCold(w).prepare(ctx, fs, root)
}

func (c cold) prepare(ctx context.Context, fs FileSystem, root string) (err error) {
	for _, p := range c.w.Phases {
		top := path.Join(root, p)
		err = fs.Mkdir(top)
		for i := 0; i < coldDirs && err == nil; i++ {
			err = fs.Mkdir(poolDir(top, i))
		}
		if err == nil {
			err = c.age(ctx, fs, top)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// age fills all directories at once, so neighbors in one are none on the disk. Every third file
// gets its second half later, when a temporary file beside it is removed.
func (c cold) age(ctx context.Context, fs FileSystem, top string) error {
	for _, later := range []bool{false, true} {
		users, working := errgroup.WithContext(ctx)
		users.SetLimit(4 * coldDirs)
		for _, f := range c.tree.pool {
			name, data := c.tree.name(top, f), c.tree.data(f)
			users.Go(func() error {
				switch grows := f.number%3 == 0; {
				case working.Err() != nil || later && !grows:
					return working.Err()
				case later:
					return errors.Join(fs.Remove(name+"~"), fs.Append(name, data[f.size/2:]))
				case grows:
					return errors.Join(fs.WriteFile(name+"~", data), fs.WriteFile(name, data[:f.size/2]))
				}
				return fs.WriteFile(name, data)
			})
		}
		if err := users.Wait(); err != nil {
			return err
		}
	}
	return nil
}

var coldCommands = map[Phase][]string{
	PhaseFind: {"find"}, PhaseLs: {"ls", "-lnR"}, PhaseGrep: {"grep", "-rac", "x"}, PhaseRm: {"rm", "-r"},
}

// run counts files. As with cp, only a prober sees pauses.
func (c cold) run(ctx context.Context, r *phaseRun, p Phase) (float64, error) {
	r.tell(Mark{p, PhaseMiddle})
	args := slices.Concat(coldCommands[p], []string{p})
	out, err := runProgram(ctx, r.root, nil, args[0], args[1:]...)
	if err != nil {
		return 0, err
	}
	return float64(len(c.tree.pool)), r.unmeasured(func() error { return c.checkOutput(p, out) })
}

// checkOutput compares the names, sizes or matching lines that a program has found.
func (c cold) checkOutput(p Phase, out string) error {
	found := map[string]int{}
	for line := range strings.Lines(out) {
		if words := strings.Fields(line); strings.Contains(line, "mail") {
			if len(words) == 9 { // of ls -l
				words[0] = words[8] + ":" + words[4]
			}
			found[words[0]]++
		}
	}
	for _, f := range c.tree.pool {
		want := c.tree.name(p, f)
		switch p {
		case PhaseRm:
			return nil
		case PhaseLs:
			want = fmt.Sprint(path.Base(want), ":", f.size)
		case PhaseGrep:
			lines := bytes.Split(c.tree.data(f), []byte("\n"))
			matches := slices.DeleteFunc(lines, func(line []byte) bool { return !slices.Contains(line, 'x') })
			want = fmt.Sprint(want, ":", len(matches))
		}
		if found[want] != 1 || len(found) != len(c.tree.pool) {
			return fmt.Errorf("the output has %d files of %d, and %s %d times", len(found), len(c.tree.pool), want, found[want])
		}
	}
	return nil
}

func (c cold) verify(ctx context.Context, fs FileSystem, root string) (v Verification, err error) {
	left := slices.DeleteFunc(slices.Clone(c.w.Phases), func(p Phase) bool { return p == PhaseRm })
	for _, p := range left {
		if err := c.tree.verifyPool(ctx, fs, path.Join(root, p), &v); err != nil {
			return v, err
		}
	}
	return v, verifyDir(fs, root, left)
}
