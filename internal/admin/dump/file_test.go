package dump

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
)

// Two concurrent backups to the same name never pass off half an archive as a whole one.
func TestABackupIsNotAnothersHalf(t *testing.T) {
	archive := filepath.Join(t.TempDir(), "monday.tar")
	_, err := WriteFile(t.Context(), archive, func(io.Writer) error {
		other, err := createSecret(archive + ".partial")
		return errors.Join(err, other.Close())
	})
	if err == nil || !strings.Contains(err.Error(), "another bfsd backup create") {
		t.Errorf("%v", err)
	}
	if _, err := os.Stat(archive); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("there is a backup: %v", err)
	}
	if _, err := os.Stat(archive + ".partial"); err != nil {
		t.Errorf("the other one's was removed: %v", err)
	}
}

// The process may exit while the writer still computes or waits.
func TestAnInterruptedBackupIsRemovedBeforeTheProcessExits(t *testing.T) {
	dir := t.TempDir()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	_, err := WriteFile(ctx, filepath.Join(dir, "monday.tar"), func(io.Writer) error {
		interrupt()
		exit.AfterHolds(func() {
			if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
				t.Errorf("it has left %v, %v", left, err)
			}
		})
		return nil
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the result is %v", err)
	}
}
