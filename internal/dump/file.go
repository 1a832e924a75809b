package dump

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"bfsd/internal/backup"
)

// WriteFile makes a file that only this user can read, compressed as its name says, and returns its
// size. The file gets that name once it is complete and durable.
func WriteFile(path string, write func(io.Writer) error) (size uint64, err error) {
	var count counter
	partial := path + ".partial"
	file, err := createSecret(partial)
	if err != nil {
		return 0, fmt.Errorf("writing the backup: %w", err)
	}
	ours := true
	defer func() {
		if err != nil && ours {
			err = errors.Join(err, os.Remove(partial))
		}
	}()
	made, err := file.Stat()
	unwritten := backup.Compress(io.MultiWriter(file, &count), path, write)
	if err = errors.Join(err, unwritten, file.Sync(), file.Close()); err != nil {
		return 0, fmt.Errorf("%s: %w", partial, err)
	}
	if now, err := os.Lstat(partial); err != nil || !os.SameFile(made, now) {
		ours = false
		return 0, fmt.Errorf("%s was replaced during the backup, by another bfsd export with the same --output; choose another name", partial)
	}
	if err := os.Rename(partial, path); err != nil {
		return 0, fmt.Errorf("giving the backup its name: %w", err)
	}
	return count.n, syncDir(filepath.Dir(path))
}

// createSecret creates a file that only this user can read. It replaces the leftover of an earlier
// attempt and never writes to it, as another user may own that file and so could read the backup.
func createSecret(path string) (*os.File, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w; remove that file, or write to another directory", err)
	}
	return os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("making the name of a file in %s durable: %w", dir, err)
	}
	if err := errors.Join(d.Sync(), d.Close()); err != nil {
		return fmt.Errorf("making the name of a file in %s durable: %w", dir, err)
	}
	return nil
}

// counter counts the bytes written to it, and reports the sum unless report is nil.
type counter struct {
	n      uint64
	report func(n uint64)
}
