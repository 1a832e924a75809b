// This program clones a repository into the cluster with go-git, commits a file, and repacks.
package main

import (
	"context"
	"os"
	"time"

	"github.com/go-git/go-billy/v5/util"
	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing/cache"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage/filesystem"

	"bfsd/files"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func main() {
	ctx := context.Background()
	c := must(files.Open(ctx, files.Options{Config: os.Getenv("BFSD_CONFIG"), Key: os.Getenv("BFSD_KEY"), BufferWrites: true}))
	defer c.Close()
	tree := must(c.Billy(ctx, files.CurrentUser()).Chroot("clone"))
	storage := filesystem.NewStorage(must(tree.Chroot(".git")), cache.NewObjectLRUDefault())
	repository := must(git.Clone(storage, tree, &git.CloneOptions{URL: os.Args[1]}))
	work := must(repository.Worktree())
	must(0, util.WriteFile(tree, "d/new", []byte("new\n"), 0o666))
	must(work.Add("d/new"))
	must(work.Commit("third", &git.CommitOptions{Author: &object.Signature{Name: "test", Email: "test@example.com", When: time.Now()}}))
	must(0, repository.RepackObjects(&git.RepackConfig{}))
}
