package store

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// taken returns the disk space used by a directory's files, including reserved space.
func taken(t *testing.T, dir string) (bytes int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err == nil {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return bytes
}

func TestASmallStoreUsesLittleDiskSpace(t *testing.T) {
	dir := t.TempDir()
	s := mustOpen(t, Options{Dir: dir, Durability: Disk})
	defer s.Close()
	const records, size, spare = 12, 1 << 20, 24 << 20
	for seq := range wire.Seq(records) {
		if err := errors.Join(s.Append(seq+1, make([]byte, size)), flush(s)); err != nil {
			t.Fatal(err)
		}
	}
	if got := taken(t, dir); got > records*size+spare {
		t.Errorf("the store holds %d MiB and uses %d MiB of the disk", records*size>>20, got>>20)
	}
}

// Most syncs need not wait for a new size of the file.
func TestTheLogGrowsByManyRecordsAtATime(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	s := mustOpen(t, Options{Dir: dir, Durability: Disk})
	defer s.Close()
	const records, most = 400, 3 // 400 records take 110 KB
	sizes := map[int64]bool{}
	for seq := range wire.Seq(records) {
		if err := errors.Join(s.Append(seq+1, make([]byte, 200)), flush(s)); err != nil {
			t.Fatal(err)
		}
		logs, err := filepath.Glob(filepath.Join(dir, "*.log"))
		if err != nil || len(logs) != 1 {
			t.Fatalf("the store has the logs %v (%v), want one", logs, err)
		}
		info, err := os.Stat(logs[0])
		if err != nil {
			t.Fatal(err)
		}
		sizes[info.Size()] = true
	}
	if len(sizes) > most {
		t.Errorf("the log had %d different sizes while %d records were synced, want at most %d", len(sizes), records, most)
	}
}

// Zeros that the next sync overwrites whole save no time, and double what reaches the disk.
func TestLargeSyncsWriteFewZerosAhead(t *testing.T) {
	dir := t.TempDir()
	s := mustOpen(t, Options{Dir: dir, Durability: Disk})
	defer s.Close()
	const size = 100 << 10
	if err := errors.Join(s.Append(1, make([]byte, size)), flush(s)); err != nil {
		t.Fatal(err)
	}
	logs, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil || len(logs) != 1 {
		t.Fatalf("the store has the logs %v (%v), want one", logs, err)
	}
	info, err := os.Stat(logs[0])
	if err != nil {
		t.Fatal(err)
	}
	if beyond := info.Size() - size; beyond > 20<<10 {
		t.Errorf("the log has %d bytes beyond its record, want about 16 KiB", beyond)
	}
}
