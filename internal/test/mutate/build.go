package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

var errBuild = errors.New("the tree does not build with the bugs of " + listFile)

// memo computes each key's value once, also for concurrent callers.
type memo[K comparable, V any] struct{ values sync.Map }

func (m *memo[K, V]) get(key K, compute func() (V, error)) (V, error) {
	first, _ := m.values.LoadOrStore(key, sync.OnceValues(compute))
	return first.(func() (V, error))()
}

// builder builds programs on demand. They stay in bin/mutate, so the next run need not link them.
type builder struct {
	scratch  string
	woven    map[string][]byte
	programs memo[string, program]
	building sync.Mutex // two builds at once would both compile the packages that they share
}

type program struct {
	path       string
	startsBfsd bool // it is a test that takes bfsd from internal/test/testbin
}

// build returns the tests of a package, or bfsd if pkg is empty. The program has b, unless that is nil.
func (bd *builder) build(ctx context.Context, pkg string, b *bug) (program, error) {
	name, args := "bfsd", []string{"build"}
	target := "./cmd/bfsd"
	if pkg != "" {
		name, args = strings.ReplaceAll(pkg, "/", "-")+".test", []string{"test", "-c", "-vet=off"}
		target = "./" + pkg
	}
	files := bd.woven
	if b != nil && len(b.branches) == 0 {
		name = filepath.Join(b.id(), name)
		files = maps.Clone(files)
		files[b.file] = b.after
	}
	return bd.programs.get(name, func() (program, error) {
		bd.building.Lock()
		defer bd.building.Unlock()
		path, err := filepath.Abs(filepath.Join("bin", "mutate", name))
		if err != nil {
			return program{}, err
		}
		overlay, err := bd.writeOverlay(files)
		if err != nil {
			return program{}, err
		}
		args = append(args, "-overlay", overlay, "-ldflags=-s -w", "-o", path, target)
		if out, err := exec.CommandContext(ctx, "go", args...).CombinedOutput(); err != nil {
			return program{}, fmt.Errorf("%w: %w\n%s", errBuild, err, out)
		}
		code, err := os.ReadFile(path)
		return program{path, bytes.Contains(code, []byte("internal/test/testbin.Build"))}, err
	})
}

// writeOverlay returns the argument of go build -overlay. The caller holds bd.building.
func (bd *builder) writeOverlay(files map[string][]byte) (string, error) {
	replace := map[string]string{}
	for file, text := range files {
		replace[file] = filepath.Join(bd.scratch, strings.ReplaceAll(file, "/", "-"))
		if err := os.WriteFile(replace[file], text, 0o644); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(bd.scratch, "overlay.json")
	return path, os.WriteFile(path, text, 0o644)
}

// tree returns the root of the tree in which tests run. An overlay reaches only the compiler, so
// a bug in a file that tests may read needs a copy.
func (bd *builder) tree(ctx context.Context, b *bug) (string, error) {
	if b == nil || b.isInGo() {
		return ".", nil
	}
	root, err := os.MkdirTemp(bd.scratch, "tree")
	if err != nil {
		return "", err
	}
	// A test that failed for lack of a file would seem to have caught the bug. One that lacks the history skips itself.
	const copyAll = `git ls-files -z --cached --others --exclude-standard | xargs -0 cp --parents -t "$0" &&
		echo "gitdir: $(git rev-parse --absolute-git-dir)" >"$0/.git"`
	if out, err := exec.CommandContext(ctx, "sh", "-c", copyAll, root).CombinedOutput(); err != nil {
		return "", fmt.Errorf("copying the tree: %w: %s", err, out)
	}
	return root, os.WriteFile(filepath.Join(root, b.file), b.after, 0o644)
}
