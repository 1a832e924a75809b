package rollout

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/kit"
)

// hungFile makes a file whose reads block until the end of the test, like one on a hung mount.
func hungFile(t *testing.T, path string) {
	kit.Must(t, unix.Mkfifo(path, 0o600))
	writer, err := os.OpenFile(path, os.O_RDWR, 0)
	kit.Must(t, err)
	t.Cleanup(func() { writer.Close() })
}

func TestTheTimeoutEndsARunWhoseDirectoryHangs(t *testing.T) {
	config := t.TempDir() + "/cluster.toml"
	hungFile(t, config)
	_, err := Run(t.Context(), Options{Config: config, Timeout: 50 * time.Millisecond})
	if err == nil || !strings.Contains(err.Error(), "did not respond within 50ms") {
		t.Errorf("a hung cluster.toml: %v", err)
	}
}

func TestTheTimeoutEndsTheCopyOfAHungFile(t *testing.T) {
	d := &machines{deployment: &deployment{Options: Options{Timeout: 50 * time.Millisecond}, dir: t.TempDir()}, ctx: t.Context()}
	hungFile(t, d.genesisPath())
	if err := d.sendGenesis(new(member), 0); !errors.As(err, new(localError)) {
		t.Errorf("a hung file: %v", err)
	}
}

func TestNoHostIsBlamedForAFileOfThisMachine(t *testing.T) {
	withCluster(t, func(w *model) {
		w.edit(editOwn)
		w.onCall = func(call, member string) error {
			if call == "send" && member == "replica-1" {
				return localError{unix.EIO}
			}
			return nil
		}
		if err := w.deploy(Options{}); !errors.Is(err, unix.EIO) || strings.Contains(w.said, "--skip") {
			w.failf("want the error, and no host to skip")
		}
	})
}
