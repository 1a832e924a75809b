package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

// With a home directory on bfsd and no quorum, every command would hang before main.
func TestNoLibraryLooksForSourcesAtTheStart(t *testing.T) {
	self, err := os.Executable()
	kit.Must(t, err)
	cmd := exec.CommandContext(t.Context(), self, "-test.list=^$")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, _ := cmd.CombinedOutput() // only the start matters
	before, _, found := strings.Cut(string(trace), "init bfsd/internal/base/nosources ")
	if !found || strings.Contains(before, "cockroachdb/errors/withstack") {
		t.Errorf("withstack starts before nosources:\n%s", trace)
	}
}
