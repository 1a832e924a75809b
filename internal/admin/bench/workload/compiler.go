package workload

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// compiler is the compiler of the Make phase. It should start few processes, as one takes some 40
// ms in user-mode Linux. Its commands run in the object directory of a copy, with paths relative to
// it.
type compiler struct {
	Name     string   `json:"name"`
	Language language `json:"language"`
	Path     string   `json:"path"` // of the program, absolute
}

// Program is the result of Make: linked for C, an archive for Go.
const Program = "andrew.so"

// ErrNoCompiler says that no compiler is installed.
var ErrNoCompiler = errors.New("no compiler")

// findCompiler resolves the --compiler flag. Compilers with few processes come first; gcc forks
// twice per file.
func findCompiler(ctx context.Context, name string) (compiler, error) {
	candidates := []string{name}
	if name == "auto" {
		candidates = []string{"tcc", "gcc", "cc", "go"}
	}
	for _, name := range candidates {
		if name != "go" {
			if found, err := exec.LookPath(name); err == nil {
				return compiler{Name: name, Language: langC, Path: found}, nil
			}
			continue
		}
		out, err := exec.CommandContext(ctx, "go", "tool", "-n", "compile").Output()
		if err == nil {
			return compiler{Name: "go", Language: langGo, Path: strings.TrimSpace(string(out))}, nil
		}
	}
	return compiler{}, fmt.Errorf("%w for the Make phase: install one of %s, or leave Make out with --phases", ErrNoCompiler, strings.Join(candidates, ", "))
}

// commands are the processes of one Make, to be run in sequence in the object directory.
func (c compiler) commands(dir string, tree *SourceTree) [][]string {
	var sources, objects []string
	for _, source := range tree.Sources() {
		sources = append(sources, "../"+source)
		objects = append(objects, strings.TrimSuffix(filepath.Base(source), filepath.Ext(source))+".o")
	}
	if c.Language == langGo {
		return [][]string{append([]string{c.Path, "-p", "andrew", "-complete", "-o", "andrew.a", "-c", "1", "-trimpath", filepath.Clean(dir)}, sources...)}
	}
	compile := append([]string{c.Path, "-nostdinc", "-I../include", "-fPIC", "-c"}, sources...)
	link := append([]string{c.Path, "-nostdlib", "-shared", "-o", Program}, objects...)
	return [][]string{compile, link}
}

// build runs Make in the copy at dir, a local directory.
func (c compiler) build(ctx context.Context, dir string, tree *SourceTree) error {
	for _, args := range c.commands(dir, tree) {
		cmd := exec.CommandContext(ctx, args[0], args[1:]...)
		cmd.Dir = filepath.Join(dir, objectDir)
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // gcc then removes its temporary files
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", c.Name, err, bytes.TrimSpace(out))
		}
	}
	return nil
}

// referenceOutputs compiles one copy of the tree in a local directory. Every Make must produce the
// same files.
func (c compiler) referenceOutputs(ctx context.Context, tree *SourceTree) ([]Output, error) {
	dir, err := os.MkdirTemp("", "andrew-reference-")
	if err != nil {
		return nil, fmt.Errorf("make a directory for the reference build: %w", err)
	}
	defer os.RemoveAll(dir)
	a, r := &andrew{tree: tree}, &phaseRun{fs: NewSharedOSFS("")}
	dir = copyDir(dir, 0)
	if err := cmp.Or(a.makeDir(r, dir), a.copyTree(r, dir)); err != nil {
		return nil, fmt.Errorf("reference build: %w", err)
	}
	if err := c.build(ctx, dir, tree); err != nil {
		return nil, fmt.Errorf("reference build of the generated sources: %w", err)
	}
	entries, err := os.ReadDir(filepath.Join(dir, objectDir))
	if err != nil {
		return nil, fmt.Errorf("reference build: %w", err)
	}
	var outputs []Output
	for _, entry := range entries {
		data, err := os.ReadFile(filepath.Join(dir, objectDir, entry.Name()))
		if err != nil {
			return nil, fmt.Errorf("reference build: %w", err)
		}
		outputs = append(outputs, Output{Path: objectDir + "/" + entry.Name(), SHA256: digest(data), Data: data})
	}
	return outputs, nil
}
