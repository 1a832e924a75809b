// Package testbin builds bfsd for tests. Each variant has one place below bin/test, so all packages share one build, and Go links
// it again only if the sources have changed.
package testbin

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"testing"

	"bfsd/internal/test/prereq"
)

// make sets GOGC for the tests, and their runtime has read it by now. bfsd must not inherit it,
// because it would no longer collect garbage as it does for users.
func init() {
	_ = os.Unsetenv("GOGC") // never fails on Unix
}

// Variant describes a build. The zero value is the program as users build it, plus the build tags of the running test.
type Variant struct {
	Race    bool   // with the race detector
	Tag     string // a further build tag
	Release string // what bfsd version prints
}

// Bfsd returns the path of the program as users build it.
func Bfsd(t testing.TB) string {
	t.Helper()
	return Build(t, Variant{})
}

// Build returns the path of a variant. BFSD_BINARY stands in for the plain one: make test sets it, and so can a benchmark.
func Build(t testing.TB, v Variant) string {
	t.Helper()
	tags := strings.Trim(ownTags()+","+v.Tag, ",")
	if path := os.Getenv("BFSD_BINARY"); path != "" && v == (Variant{}) && tags == "" {
		return path
	}
	name, cgo, args := cmp.Or(tags, "plain"), "CGO_ENABLED=0", []string{"build", "-tags", tags}
	if v.Race {
		name, cgo, args = name+"-race", "CGO_ENABLED=1", append(args, "-race", "-pgo=off") // as in tiers.mk
	}
	link := "-ldflags=-w" // debug information takes a third of the linker's time
	if v.Release != "" {
		name += "-" + v.Release
		link += " -X main.release=" + v.Release
	}
	return once(t, name, func(root, path string) error {
		return run(root, cgo, append(args, link, "-o", path, "./cmd/bfsd")...)
	})
}

// Commit returns the path of the program as of a commit. It skips the test in a clone that lacks the commit.
func Commit(t testing.TB, commit string) string {
	t.Helper()
	prereq.History(t, commit)
	return once(t, commit, func(root, path string) error {
		source, leave, err := Workplace("release")
		if err != nil {
			return err
		}
		defer leave()
		unpack := exec.CommandContext(t.Context(), "sh", "-c", `git -C "$1" archive "$2" | tar -x -C "$3"`, "sh", root, commit, source)
		if out, err := unpack.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return run(source, "CGO_ENABLED=0", "build", Unoptimized, "-ldflags=-w", "-buildvcs=false", "-o", path, "./cmd/bfsd")
	})
}

// built maps the name of a variant to the function that builds it once in this process.
var built sync.Map

func once(t testing.TB, name string, build func(root, path string) error) string {
	t.Helper()
	first, _ := built.LoadOrStore(name, sync.OnceValues(func() (string, error) { return buildAlone(name, build) }))
	path, err := first.(func() (string, error))()
	if err != nil {
		t.Fatalf("building bfsd (%s): %v", name, err)
	}
	return path
}

// buildAlone locks the variant's directory, because the tests of several packages run at the same time.
func buildAlone(name string, build func(root, path string) error) (string, error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	if err := dependOnSources(root); err != nil {
		return "", err
	}
	dir := filepath.Join(root, "bin", "test", name)
	lock, err := lockDir(dir)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	path := filepath.Join(dir, "bfsd")
	return path, build(root, path)
}

// dependOnSources lists the directories of the program. Go reuses a test's result while the directories that it has listed stay the
// same, with the sizes and times of their files. It cannot know what a child process has read.
func dependOnSources(root string) error {
	for _, top := range []string{"cmd", "deploy", "fsstate", "internal", "nfs", "replica"} {
		if err := filepath.WalkDir(filepath.Join(root, top), func(_ string, _ fs.DirEntry, err error) error { return err }); err != nil {
			return err
		}
	}
	_, err := os.Stat(filepath.Join(root, "go.mod"))
	return err
}

// started is the directory of the package under test. Tests may leave it later.
var started, errStarted = os.Getwd()

func moduleRoot() (string, error) {
	if errStarted != nil {
		return "", errStarted
	}
	for dir := started; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
	}
	return "", fmt.Errorf("%s is not in the source tree", started)
}

func run(dir, env string, args ...string) error {
	cmd := exec.Command("go", args...) //nolint:noctx // other tests share the result, so the end of one must not stop the build
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}

// ownTags returns the build tags of the running test.
func ownTags() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "-tags" {
				return s.Value
			}
		}
	}
	return ""
}
