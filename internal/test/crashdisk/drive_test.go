package crashdisk

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/kit"
)

// Pebble changes its log file under a mutex when it ingests a key that the memtable has. Simulated
// time would stand still if that took time, and a writer came meanwhile.
func TestAnIngestionWaitsForNoFlushOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		drive, key := NewDrive(), []byte("key")
		fs := drive.Mount()
		db, err := pebble.Open("db", &pebble.Options{FS: fs, FormatMajorVersion: pebble.FormatNewest})
		kit.Must(t, err)
		defer db.Close()
		f, err := fs.Create("table", vfs.WriteCategoryUnspecified)
		kit.Must(t, err)
		table := sstable.NewWriter(objstorageprovider.NewFileWritable(f), sstable.WriterOptions{TableFormat: db.TableFormat()})
		kit.Must(t, table.Set(key, nil))
		kit.Must(t, table.Close())

		const flush = time.Second
		drive.Set(func(s *State) { s.Flush = flush })
		written := make(chan error)
		go func() { written <- db.Set(key, nil, pebble.Sync) }()
		synctest.Wait()
		began := time.Now()
		kit.Must(t, db.Ingest(t.Context(), []string{"table"}))
		kit.Must(t, <-written)
		if took := time.Since(began); took > 0 {
			t.Errorf("the ingestion has waited for %v", took)
		}

		time.Sleep(time.Millisecond)
		began = time.Now()
		kit.Must(t, db.Set(key, nil, pebble.Sync))
		if took := time.Since(began); took != flush {
			t.Errorf("a later write took %v, want %v", took, flush)
		}
	})
}
