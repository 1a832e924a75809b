// This program keeps a wiki with go-git, in the cluster and in a local directory. In the cluster,
// each request's context ends at a random moment. Both must have the same commits and files.
// Its arguments are "direct" or "buffered", and a seed.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-billy/v5/osfs"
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

// buffered also turns on repacking, which without buffers may outlast the grace period.
var buffered = os.Args[1] == "buffered"

// place returns a new file system for a directory of the wiki.
type place func(dir string) billy.Filesystem

func (p place) storage() *filesystem.Storage {
	return filesystem.NewStorage(p(".git"), cache.NewObjectLRUDefault())
}

func (p place) save(round int) error {
	repository, err := git.Open(p.storage(), p("."))
	if err != nil {
		return err
	}
	var text []byte
	for random := rand.New(rand.NewPCG(uint64(round), 0)); len(text) < 1+round%4*3000; {
		text = fmt.Appendln(text, random.Int())
	}
	name, work := fmt.Sprint("pages/", round%5), must(repository.Worktree())
	if err := util.WriteFile(work.Filesystem, name, text, 0o666); err != nil {
		return err
	}
	if _, err := work.Add(name); err != nil {
		return err
	}
	author := &object.Signature{Name: "test", Email: "test@example.com", When: time.Unix(1e9, 0).UTC()}
	if _, err := work.Commit(name, &git.CommitOptions{Author: author}); err != nil || !buffered || round%20 != 19 {
		return err
	}
	return repository.RepackObjects(&git.RepackConfig{})
}

// describe names the last commit, whose hash covers the history, and all that is not committed.
func (p place) describe() string {
	repository := must(git.Open(p.storage(), p(".")))
	lines := strings.Split(must(must(repository.Worktree()).Status()).String(), "\n")
	for _, info := range must(p(".git").ReadDir("objects/pack")) {
		if strings.HasPrefix(info.Name(), "tmp") {
			lines = append(lines, info.Name())
		}
	}
	slices.Sort(lines)
	return fmt.Sprint(must(repository.CommitObject(must(repository.Head()).Hash())).Hash, lines)
}

func main() {
	forever, name := context.Background(), os.Args[1]
	options := files.Options{Config: os.Getenv("BFSD_CONFIG"), Key: os.Getenv("BFSD_KEY"), BufferWrites: buffered}
	c := must(files.Open(forever, options))
	defer c.Close()
	local := place(func(dir string) billy.Filesystem { return osfs.New(name + "/" + dir) })
	cluster := func(ctx context.Context) place {
		return func(dir string) billy.Filesystem {
			return must(c.Billy(ctx, files.CurrentUser()).Chroot(name + "/" + dir))
		}
	}
	began := time.Now()
	for _, p := range []place{local, cluster(forever)} {
		must(git.Init(p.storage(), p(".")))
		must(0, p.save(0))
	}
	usual, late := time.Since(began), 0
	random := rand.New(rand.NewPCG(must(strconv.ParseUint(os.Args[2], 10, 64)), 0))
	for round := 1; round < 60; round++ {
		ctx, cancel := context.WithTimeout(forever, time.Duration(random.Int64N(int64(usual>>(round%6)))))
		err := cluster(ctx).save(round)
		switch {
		case err == nil:
			must(0, local.save(round))
			if ctx.Err() != nil {
				late++
			}
		case !errors.Is(err, context.DeadlineExceeded):
			log.Fatalf("round %d: %v", round, err)
		}
		cancel()
		if got, want := cluster(forever).describe(), local.describe(); got != want {
			log.Fatalf("after round %d (%v), the cluster has %s, and the local directory %s", round, err, got, want)
		}
	}
	if late == 0 {
		log.Fatal("no request has outlasted its context")
	}
}
