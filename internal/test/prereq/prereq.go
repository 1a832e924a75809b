// Package prereq skips tests that cannot run on this machine, in a form that make test sums up in its last line.
//
// With BFSD_REQUIRE_ALL, a missing program or commit fails the test. CI=true cannot mean that, because
// every fork's and packager's workflow sets it.
package prereq

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Lacks begins the message of such a skip. The name of the missing thing follows, then perhaps ": " and details.
const Lacks = "this machine lacks "

// unpacked holds the programs that .ci/deps takes from packages which would start a service if it installed them.
const unpacked = "/var/cache/bfsd-tests/bin"

// Program returns the path of a program. If there is none, it skips the test.
func Program(t testing.TB, name string) string {
	t.Helper()
	for _, candidate := range []string{name, filepath.Join(unpacked, name)} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	Installed(t, name, exec.ErrNotFound)
	return ""
}

// Installed skips the test if err says that something is missing which make deps installs.
func Installed(t testing.TB, what string, err error) {
	t.Helper()
	require(t, what, "run make deps", err)
}

// History skips the test outside a git clone, or in one that lacks the commit.
func History(t testing.TB, commit string) {
	t.Helper()
	// The sources may have been unpacked inside another repository, which lacks this file.
	err := exec.CommandContext(t.Context(), Program(t, "git"), "cat-file", "-e", commit+":cmd/bfsd/main.go").Run()
	require(t, "the history (git fetch --unshallow)", "use a clone that has "+commit, err)
}

func require(t testing.TB, what, advice string, err error) {
	t.Helper()
	if err == nil {
		return
	}
	if os.Getenv("BFSD_REQUIRE_ALL") != "" {
		t.Fatalf("%s%s: %v. With BFSD_REQUIRE_ALL no test may skip itself for that: %s", Lacks, what, err, advice)
	}
	Skip(t, what, err)
}

// Root skips the test for other users. With -short (make quick), root counts as one of them.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 || testing.Short() {
		Skip(t, "root", nil)
	}
}

// Skip skips the test for lack of something that cannot be installed, such as a right. cause may be nil.
func Skip(t testing.TB, what string, cause error) {
	t.Helper()
	// Go reuses a package's result while the variables that it has read stay the same. make changes this one each time, so that
	// the test runs as soon as the machine can run it.
	_ = os.Getenv("BFSD_TEST_RUN")
	if cause == nil {
		t.Skip(Lacks + what)
	}
	t.Skipf("%s%s: %v", Lacks, what, cause)
}

// Kernel skips the test if err says that this machine cannot make network namespaces or run kernel clients. With
// BFSD_REQUIRE_KERNEL_CLIENT it fails the test. With -short it always skips.
func Kernel(t testing.TB, err error) {
	t.Helper()
	switch {
	case testing.Short():
		Root(t)
	case err == nil:
	case os.Getenv("BFSD_REQUIRE_KERNEL_CLIENT") != "":
		t.Fatal(err)
	case os.Geteuid() != 0:
		Skip(t, "root", err)
	case errors.Is(err, os.ErrPermission):
		Skip(t, "a privileged container", err)
	default:
		Installed(t, "the packages for kernel mounts", err)
	}
}
