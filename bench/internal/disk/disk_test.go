package disk

import (
	"os/exec"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

// start runs a script on a new model.
func start(t *testing.T, flush time.Duration, script string) (*Model, *exec.Cmd) {
	t.Helper()
	prereq.Kernel(t, Available(t.Context()))
	m, err := New(flush)
	kit.Must(t, err)
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = t.TempDir()
	m.Wrap(cmd)
	kit.Must(t, cmd.Start())
	return m, cmd
}

func TestEachSyncOfAChildIsCountedAndDelayed(t *testing.T) {
	const flush = 100 * time.Millisecond
	began := time.Now()
	m, cmd := start(t, flush, "echo a >f; sync f; sync --data f; cat f; sync .")
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	if took := time.Since(began); m.Syncs() != 3 || took < 3*flush {
		t.Errorf("%d syncs in %v, want 3 of %v each", m.Syncs(), took, flush)
	}
	if err := m.Close(); err != nil {
		t.Error(err)
	}
}

func TestSyncsDoNotQueueAndFailAfterClose(t *testing.T) {
	m, cmd := start(t, time.Hour, "sync . & sync . & sync .")
	poll := time.Tick(time.Millisecond)
	for deadline := time.Now().Add(time.Minute); m.Syncs() < 3 && time.Now().Before(deadline); {
		<-poll
	}
	if err := m.Close(); err != nil || m.Syncs() != 3 {
		t.Errorf("%d of 3 syncs were in progress at once: %v", m.Syncs(), err)
	}
	if cmd.Wait() == nil {
		t.Error("a sync succeeded before its time")
	}
}
