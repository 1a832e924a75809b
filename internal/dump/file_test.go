package dump

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Two concurrent exports to the same name never pass off half an archive as a whole one.
func TestABackupIsNotAnothersHalf(t *testing.T) {
	archive := filepath.Join(t.TempDir(), "monday.tar")
	_, err := WriteFile(archive, func(io.Writer) error {
		other, err := createSecret(archive + ".partial")
		return errors.Join(err, other.Close())
	})
	if err == nil || !strings.Contains(err.Error(), "another bfsd export") {
		t.Errorf("%v", err)
	}
	if _, err := os.Stat(archive); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("there is a backup: %v", err)
	}
	if _, err := os.Stat(archive + ".partial"); err != nil {
		t.Errorf("the other one's was removed: %v", err)
	}
}
