package workload

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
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
	want := a.entries()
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
		if err := a.verifyFiles(fs, dir, &v); err != nil {
			return v, err
		}
	}
	return v, nil
}

// entries are the names in each directory of a copy.
func (a *andrew) entries() map[string][]string {
	want := map[string][]string{".": nil}
	add := func(name string) { want[path.Dir(name)] = append(want[path.Dir(name)], path.Base(name)) }
	for _, dir := range a.tree.Dirs {
		if want[dir] == nil {
			want[dir] = []string{} // an empty directory must be empty
		}
		add(dir)
	}
	if a.w.Needs(PhaseCopy) {
		for _, f := range a.tree.Files {
			add(f.Path)
		}
	}
	if a.w.Needs(PhaseMake) {
		for _, o := range a.w.Outputs {
			add(o.Path)
		}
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

func (a *andrew) verifyFiles(fs FileSystem, dir string, v *Verification) error {
	if a.w.Needs(PhaseCopy) {
		for _, f := range a.tree.Files {
			if err := v.file(fs, path.Join(dir, f.Path), func(data []byte) error {
				if !bytes.Equal(data, f.Data) {
					return errShort(len(data), len(f.Data))
				}
				return nil
			}); err != nil {
				return err
			}
		}
	}
	if !a.w.Needs(PhaseMake) {
		return nil
	}
	for _, o := range a.w.Outputs {
		if err := v.file(fs, path.Join(dir, o.Path), func(data []byte) error {
			if digest(data) != o.SHA256 {
				return fmt.Errorf("its %d bytes are not what the compiler writes elsewhere", len(data))
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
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

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
