// Package e2e tests the program from outside: real processes, killed, paused and cut off, most of them under a kernel mount.
// The race detector would only watch the tests themselves, so they run without it.
package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kernelclient"
)

func TestMain(m *testing.M) {
	kernelclient.Agent(map[string]kernelclient.Handler{crashWriter: runCrashWriter, lockFunction: newLockFunction()})
	os.Exit(m.Run())
}

// goSource is a real tree of several thousand files that every machine with Go has.
func goSource(t testing.TB) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(strings.TrimSpace(string(out)), "src")
}
