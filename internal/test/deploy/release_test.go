package deploy_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// make release builds the same bytes from the same sources in any directory. One build has the
// cache that other tests have filled from other directories. The other compiles everything again.
func TestReleaseIsReproducible(t *testing.T) {
	tier.Hours(t)
	var binaries [2][]byte
	for i, cache := range []string{os.Getenv("GOCACHE"), t.TempDir()} {
		tree := sourceTree(t, t.TempDir())
		cmd := exec.CommandContext(t.Context(), "make", "release")
		cmd.Dir, cmd.Env = tree, append(os.Environ(), "GOCACHE="+cache)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("make release: %v\n%s", err, out)
		}
		binaries[i] = []byte(kit.Read(t, filepath.Join(tree, "bin/release/bfsd")))
		if bytes.Contains(binaries[i], []byte(tree)) {
			t.Errorf("the release names the directory that it was built in, %s", tree)
		}
		out, err := exec.CommandContext(t.Context(), filepath.Join(tree, "bin/release/bfsd"), "--version").Output()
		if err != nil || strings.Contains(string(out), "unknown") || strings.Contains(string(out), "(devel)") {
			t.Errorf("the release does not know its version: %s (%v)", out, err)
		}
	}
	if !bytes.Equal(binaries[0], binaries[1]) {
		t.Errorf("two releases from the same sources differ: %d and %d bytes", len(binaries[0]), len(binaries[1]))
	}
}
