package files

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-billy/v5/util"

	"bfsd/internal/test/world"
)

// A program's append times out. It then writes the whole file anew, which succeeds.
func TestAnInterruptedAppendDamagesNoLaterVersion(t *testing.T) {
	nothing := func(*world.World, *Cluster) {}
	upload := func(w *world.World, c *Cluster) {
		w.Desk.Limit(12e6, 0)
		var files []billy.File
		for i := range 4 {
			files = append(files, must(c.Billy(w.Context(), User{}).Create(fmt.Sprint("large", i))))
		}
		for _, f := range files {
			go func() { must(f.Write(make([]byte, 1<<20))) }()
		}
		time.Sleep(time.Millisecond) // simulated
	}
	for name, c := range map[string]struct {
		size     int
		patience time.Duration
		trouble  func(*world.World, *Cluster)
	}{
		"8 MiB":                      {8 << 20, 8 * time.Millisecond, nothing},
		"20 KiB beside large writes": {20 << 10, 100 * time.Millisecond, upload},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, nil, func(t *testing.T, w *world.World) {
				cluster := withoutGrace(open(w, options(w, "one")))
				patient := cluster.Billy(w.Context(), User{})
				w.Must(util.WriteFile(patient, "journal", []byte("old\n"), 0o666))
				ctx, cancel := context.WithCancel(w.Context())
				journal := must(cluster.Billy(ctx, User{}).OpenFile("journal", os.O_WRONLY|os.O_APPEND, 0))
				must(journal.Write([]byte("old\n")))
				c.trouble(w, cluster)
				time.AfterFunc(c.patience, cancel)
				expect(t, second(journal.Write(bytes.Repeat([]byte("X"), c.size))), context.Canceled)
				_ = journal.Close() // repeats that error

				const want = "confirmed\n"
				w.Must(util.WriteFile(patient, "journal", []byte(want), 0o666))
				time.Sleep(10 * time.Second) // simulated
				if got := must(util.ReadFile(patient, "journal")); string(got) != want {
					t.Errorf("the file has %d bytes, %.20q, after a confirmed write of %q", len(got), got, want)
				}
			})
		})
	}
}
