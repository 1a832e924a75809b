package workload

import (
	"context"
	"fmt"
	"path"
)

// warm runs the workload before the measurement, as often as it says, beside root. The servers have
// then used their memory before.
func warm(ctx context.Context, fs FileSystem, root string, w Spec, tell func(Mark)) error {
	steps := func(m Mark) {
		if m.Point == PhaseStep {
			tell(m)
		}
	}
	times := w.Warm
	w.Warm = 0
	for i := range times {
		dir := fmt.Sprintf("%s-before%d", root, i)
		if err := fs.Mkdir(dir); err != nil {
			return err
		}
		if _, err := Run(ctx, fs, dir, w, steps); err != nil {
			return err
		}
		if err := removeFiles(fs, dir); err != nil {
			return err
		}
	}
	return nil
}

// removeFiles removes all files below a directory.
func removeFiles(fs FileSystem, dir string) error {
	names, err := fs.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		name = path.Join(dir, name)
		info, err := fs.Stat(name)
		switch {
		case err != nil:
		case info.Dir:
			err = removeFiles(fs, name)
		default:
			err = fs.Remove(name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
