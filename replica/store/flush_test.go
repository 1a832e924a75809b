package store

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/kit"
)

// Pebble holds a mutex while a flush waits for the log's last sync. Simulated time would stand
// still if a writer waited for that mutex.
func TestAWriterWaitsForAFlushInSimulatedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		drive := crashdisk.NewDrive()
		s := open(t, drive.Mount(), Disk)
		drive.Set(func(d *crashdisk.State) { d.Flush = 10 * time.Millisecond })
		var all sync.WaitGroup
		begin := func(work func() error) {
			all.Go(func() {
				if err := work(); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		write := func() error { return s.change(func(b *pebble.Batch) error { return b.LogData(nil, nil) }) }

		begin(write)
		begin(s.flush)
		if len(s.writing) == 0 {
			t.Error("the flush changes the log file, and writers would not wait for their turn")
		} else {
			begin(write)
		}
		all.Wait()
		kit.Must(t, s.Close())
	})
}
