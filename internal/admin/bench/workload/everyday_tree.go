package workload

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha1"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The jobs on everyday's tree count files. Programs tell nothing of their progress, so only a
// prober sees pauses, and a phase's middle is at its start.

func (e *everyday) files() float64 { return float64(len(e.tree.pool)) }

func (e *everyday) untar(ctx context.Context, r *phaseRun) (float64, error) {
	r.tell(Mark{PhaseUntar, PhaseMiddle})
	var archive bytes.Buffer
	if err := r.unmeasured(func() error { return e.pack(&archive) }); err != nil {
		return 0, err
	}
	// Without -o, root's tar restores the owners, which an export that squashes root refuses.
	_, err := runProgram(ctx, r.root, &archive, "tar", "-xof", "-")
	return e.files(), err
}

// pack writes the tree as an archive.
func (e *everyday) pack(archive *bytes.Buffer) error {
	byName := func(a, b pooled) int { return strings.Compare(e.tree.name("", a), e.tree.name("", b)) }
	packer := tar.NewWriter(archive)
	for _, f := range slices.SortedFunc(slices.Values(e.tree.pool), byName) {
		header := tar.Header{Name: e.tree.name(treeDir, f), Size: int64(f.size), Mode: 0o644, ModTime: time.Unix(1e9, 0)}
		if err := packer.WriteHeader(&header); err != nil {
			return err
		}
		if _, err := packer.Write(e.tree.data(f)); err != nil {
			return err
		}
	}
	return packer.Close()
}

func (e *everyday) listTree(ctx context.Context, r *phaseRun) (float64, error) {
	r.tell(Mark{PhaseListTree, PhaseMiddle})
	out, err := runProgram(ctx, r.root, nil, "ls", "-lnR", treeDir)
	if err != nil {
		return 0, err
	}
	return e.files(), r.unmeasured(func() error { return cold{tree: e.tree}.checkOutput(PhaseLs, out) })
}

func (e *everyday) readTree(ctx context.Context, r *phaseRun) (float64, error) {
	r.tell(Mark{PhaseReadTree, PhaseMiddle})
	return e.files(), e.tree.verifyPool(ctx, r.fs, path.Join(r.root, treeDir), &Verification{})
}

func (e *everyday) copyTree(ctx context.Context, r *phaseRun) (float64, error) {
	r.tell(Mark{PhaseCopyTree, PhaseMiddle})
	_, err := runProgram(ctx, r.root, nil, "cp", "-R", treeDir, copiedTreeDir)
	return e.files(), err
}

// committedDirs is the number of the tree's directories that gitCommit commits: two fifths.
func (e *everyday) committedDirs() int { return (2*e.w.Scale + 4) / 5 }

// gitCommit makes a repository beside the tree, so that it outlasts removeTree.
func (e *everyday) gitCommit(ctx context.Context, r *phaseRun) (float64, error) {
	r.tell(Mark{PhaseGitCommit, PhaseMiddle})
	add := []string{"add"}
	for i := range e.committedDirs() {
		add = append(add, poolDir("", i))
	}
	options := []string{
		"--git-dir", path.Join(r.root, repositoryDir), "--work-tree", ".",
		"-c", "user.name=bench", "-c", "user.email=bench@example.org",
		"-c", "gc.auto=0", "-c", "maintenance.auto=false", // they would go on in the background
	}
	for _, command := range [][]string{{"init", "--quiet"}, add, {"commit", "--quiet", "--message", "tree"}} {
		if _, err := runProgram(ctx, path.Join(r.root, treeDir), nil, "git", slices.Concat(options, command)...); err != nil {
			return 0, err
		}
	}
	return float64(e.committedDirs() * treeFilesPerScale), nil
}

// verifyRepository lets Git compare each object with its digest, and compares the digests of the
// commit with those of the files.
func (e *everyday) verifyRepository(ctx context.Context, _ FileSystem, dir string, v *Verification) error {
	git := func(args ...string) (string, error) {
		// removeTree may have removed the work tree that the repository names.
		return runProgram(ctx, dir, nil, "git", slices.Concat([]string{"--git-dir", ".", "--work-tree", "."}, args)...)
	}
	if _, err := git("fsck", "--full"); err != nil {
		return fmt.Errorf("verify %s: %w", dir, err)
	}
	listing, err := git("ls-tree", "-r", "HEAD")
	if err != nil {
		return fmt.Errorf("verify %s: %w", dir, err)
	}
	committed := map[string]string{}
	for line := range strings.Lines(listing) {
		about, name, _ := strings.Cut(strings.TrimSpace(line), "\t")
		committed[name] = about[strings.LastIndexByte(about, ' ')+1:]
	}
	for _, f := range e.tree.pool {
		if f.number%e.w.Scale >= e.committedDirs() {
			continue
		}
		name := e.tree.name("", f)
		if committed[name] != blobID(e.tree.data(f)) {
			return fmt.Errorf("verify %s: %s in the commit: %w", dir, name, ErrDiffers)
		}
		v.Files++
		v.Bytes += int64(f.size)
	}
	return nil
}

// blobID is Git's name for a file's contents.
func blobID(data []byte) string {
	header := []byte("blob " + strconv.Itoa(len(data)) + "\x00")
	return fmt.Sprintf("%x", sha1.Sum(append(header, data...)))
}

// removeTree leaves the verification the copy and the commit, if their phases have run.
func (e *everyday) removeTree(ctx context.Context, r *phaseRun) (float64, error) {
	r.tell(Mark{PhaseRemoveTree, PhaseMiddle})
	_, err := runProgram(ctx, r.root, nil, "rm", "-r", treeDir)
	return e.files(), err
}
