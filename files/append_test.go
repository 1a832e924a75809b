package files

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-billy/v5/util"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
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

// appendLines lets two programs append at the same time, and checks that each finds all lines once.
func appendLines(t *testing.T, w *world.World, lines int, meanwhile func()) {
	programs := []*Cluster{open(w, options(w, "one")), open(w, options(w, "two"))}
	var running sync.WaitGroup
	var want []string
	for p, c := range programs {
		own := make([]string, lines)
		for i := range own {
			own[i] = fmt.Sprintf("program %d, line %03d\n", p, i)
		}
		want = append(want, own...)
		files := c.Billy(t.Context(), User{})
		log := must(files.OpenFile("log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o666))
		running.Go(func() {
			for _, line := range own {
				must(io.WriteString(log, line))
				end := must(log.Seek(0, io.SeekCurrent))
				if got := must(util.ReadFile(files, "log")); !bytes.HasSuffix(got[:end], []byte(line)) {
					t.Errorf("%q does not end at the file's offset %d", line, end)
				}
			}
			kit.Must(t, log.Close())
		})
	}
	meanwhile()
	running.Wait()
	for p, c := range programs {
		got := slices.Sorted(strings.Lines(string(must(fs.ReadFile(c.FS(t.Context(), User{}), "log")))))
		if !slices.Equal(got, want) {
			t.Errorf("%d appends were confirmed, and program %d finds %d lines, or other ones", len(want), p, len(got))
		}
	}
}

func TestAppendsOfTwoProgramsAllStay(t *testing.T) {
	simulate(t, nil, func(t *testing.T, w *world.World) { appendLines(t, w, 100, func() {}) })
}

// The programs send their requests again, and get some results from the replicas' logs.
func TestAppendsHappenOnceThroughCrashes(t *testing.T) {
	tier.Long(t)
	simulate(t, nil, func(t *testing.T, w *world.World) {
		appendLines(t, w, 100, func() {
			for _, crashed := range [][]*world.Replica{w.Replicas[:1], w.Replicas, w.Replicas[1:3]} {
				time.Sleep(103 * time.Millisecond) // simulated
				for _, r := range crashed {
					r.Kill()
				}
				for _, r := range crashed {
					r.Launch()
				}
				w.AwaitEqual()
			}
		})
	})
}

func TestAnAppendLeavesSnapshotsAndReadersRight(t *testing.T) {
	tier.Slow(t)
	simulate(t, nil, func(t *testing.T, w *world.World) {
		writer, reader := open(w, options(w, "one")).Billy(t.Context(), User{}), open(w, options(w, "two")).Billy(t.Context(), User{})
		log := must(writer.OpenFile("log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o666))
		var want []byte
		for i, size := range []int{10, 5000, 300 << 10, 10, 2<<20 + 1} {
			name, before := fmt.Sprint("before", i), len(want)
			snapshot(w, name)
			want = append(want, bytes.Repeat([]byte{byte('a' + i)}, size)...)
			must(log.Write(want[before:]))
			for _, files := range []billy.Filesystem{writer, reader, writer, reader} { // the second time from the caches
				if got := must(util.ReadFile(files, "log")); !bytes.Equal(got, want) {
					t.Fatalf("after an append of %d bytes the file has %d of %d, or other ones", size, len(got), len(want))
				}
			}
			if got := must(util.ReadFile(reader, ".snapshot/"+name+"/log")); !bytes.Equal(got, want[:before]) {
				t.Errorf("the snapshot has %d of %d bytes, or other ones", len(got), before)
			}
		}
	})
}
