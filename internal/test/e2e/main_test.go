// Package e2e tests the program from outside: real processes, killed, paused and cut off, most of them under a kernel mount.
// The race detector would only watch the tests themselves, so they run without it.
package e2e

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/leastchange"
)

func TestMain(m *testing.M) {
	kernelclient.Agent(map[string]kernelclient.Handler{crashWriter: kernelclient.Typed(runCrashWriter), lockFunction: newLockFunction()})
	leastchange.Agent()
	flag.Parse()
	if err := flag.Set("test.parallel", "1000"); err != nil { // takeTurn is the limit
		panic(err)
	}
	os.Exit(m.Run())
}

var turns = make(chan struct{}, max(2, runtime.GOMAXPROCS(0)/2))

// takeTurn runs a test beside as many others as the processors can bear.
//
// A test that waits minutes for a lease takes no turn. It calls t.Parallel when its heavy work is
// done. So it starts before the others, and waits while they work.
func takeTurn(t *testing.T) {
	t.Parallel()
	turns <- struct{}{}
	t.Cleanup(func() { <-turns })
}

// goSource is a real tree of several thousand files that every machine with Go has.
func goSource(t testing.TB) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "env", "GOROOT").Output()
	kit.Must(t, err)
	return filepath.Join(strings.TrimSpace(string(out)), "src")
}
