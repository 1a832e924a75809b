package workload

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
)

// Verification counts the compared files.
type Verification struct {
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"`
}

// Verify reads all files of a run again and compares them with what was written. It also compares
// the directories' entries. An extra or missing file, or a wrong byte, is an error that names it.
func Verify(ctx context.Context, fs FileSystem, root string, w Spec) (Verification, error) {
	return w.script().verify(ctx, fs, root)
}

func (a *andrew) verify(ctx context.Context, fs FileSystem, root string) (v Verification, err error) {
	files := a.files()
	want := a.entries(files)
	for i := range a.w.Scale {
		if err := ctx.Err(); err != nil {
			return v, err
		}
		dir := copyDir(root, i)
		for sub, names := range want {
			if err := verifyDir(fs, path.Join(dir, sub), names); err != nil {
				return v, err
			}
		}
		for _, f := range files {
			if err := v.file(fs, path.Join(dir, f.name), f.compare); err != nil {
				return v, err
			}
		}
	}
	return v, nil
}

// entries are the names in each directory of a copy.
func (a *andrew) entries(files []expected) map[string][]string {
	want := map[string][]string{".": nil}
	add := func(name string) { want[path.Dir(name)] = append(want[path.Dir(name)], path.Base(name)) }
	for _, dir := range a.tree.Dirs {
		want[dir] = nil // an empty directory must be empty; parents come first
		add(dir)
	}
	for _, f := range files {
		add(f.name)
	}
	return want
}

func verifyDir(fs FileSystem, dir string, want []string) error {
	got, err := fs.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("verify %s: %w", dir, err)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		return fmt.Errorf("verify %s: it lists %d names %v, %d were made %v", dir, len(got), got, len(want), want)
	}
	return nil
}

// expected is a file of each copy.
type expected struct {
	name    string
	compare func(data []byte) error
}

func (a *andrew) files() (all []expected) {
	if a.w.Needs(PhaseCopy) {
		for _, f := range a.tree.Files {
			all = append(all, expected{f.Path, func(data []byte) error { return same(data, f.Data) }})
		}
	}
	if !a.w.Needs(PhaseMake) {
		return all
	}
	for _, o := range a.w.Outputs {
		all = append(all, expected{o.Path, func(data []byte) error {
			if digest(data) != o.SHA256 {
				return fmt.Errorf("its %d bytes are not what the compiler writes elsewhere", len(data))
			}
			return nil
		}})
	}
	return all
}

// file reads a file, compares it and counts it.
func (v *Verification) file(fs FileSystem, name string, compare func(data []byte) error) error {
	data, err := fs.ReadFile(name)
	if err == nil {
		err = compare(data)
	}
	if err != nil {
		return fmt.Errorf("verify %s: %w", name, err)
	}
	v.Files++
	v.Bytes += int64(len(data))
	return nil
}

// stream is like file, for a large one of so many blocks.
func (v *Verification) stream(ctx context.Context, fs FileSystem, name string, blocks int, right func(i int, block []byte) bool) error {
	info, err := fs.Stat(name)
	if err != nil {
		return fmt.Errorf("verify %s: %w", name, err)
	}
	want := int64(blocks) * BlockBytes
	if info.Size != want {
		return fmt.Errorf("verify %s: it has %d bytes, %d were written", name, info.Size, want)
	}
	if err := fs.ReadStream(ctx, name, blocks, right, func(int, float64) {}); err != nil {
		return fmt.Errorf("verify %s: %w", name, err)
	}
	v.Files++
	v.Bytes += want
	return nil
}

func digest(data []byte) string {
	return fmt.Sprintf("%x", sha256.Sum256(data))
}
