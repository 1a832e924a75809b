package main

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"bfsd/bench/internal/launch"
)

const gib = 1 << 30

// watch reports each step with the memory and disk that it took.
type watch struct {
	out   io.Writer
	dir   string  // has all files
	store string  // of one replica
	limit float64 // bytes of memory of each process
}

// step runs a step, while it looks at the processes that the benchmark has started.
func (w *watch) step(name string, do func() (string, error)) error {
	var most float64
	var watching sync.WaitGroup
	during, end := context.WithCancel(context.Background())
	watching.Go(func() {
		most = memory(os.Getpid())
		for launch.Sleep(during, 100*time.Millisecond) == nil {
			most = max(most, memory(os.Getpid()))
		}
	})
	began := time.Now()
	said, err := do()
	took := time.Since(began)
	end()
	watching.Wait()
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	fmt.Fprintf(w.out, "%-36s %6.1f s  %5.2f GiB of memory, %5.2f GiB in a store, %5.2f in all  %s\n",
		name, took.Seconds(), most/gib, float64(size(w.store))/gib, float64(size(w.dir))/gib, said)
	if most > w.limit {
		return fmt.Errorf("%s: a process took %s of memory, of %s", name, humanize.IBytes(uint64(most)), humanize.IBytes(uint64(w.limit)))
	}
	return nil
}

func children(parent int) (pids []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", parent)) // the pattern is valid
	for _, list := range lists {
		text, _ := os.ReadFile(list) // none if it has ended
		for _, word := range strings.Fields(string(text)) {
			pid, _ := strconv.Atoi(word)
			pids = append(pids, pid)
		}
	}
	return pids
}

// memory is what the largest descendant of a process takes, without files that the kernel has mapped.
func memory(parent int) (bytes float64) {
	for _, pid := range children(parent) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		bytes = max(bytes, float64(field(string(status), "RssAnon:"))*1024, memory(pid))
	}
	return bytes
}

// processorTime is what a process and its descendants have used, including those that have ended.
func processorTime(pid int) (used time.Duration) {
	const tick = 10 * time.Millisecond // USER_HZ
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0 // it has ended
	}
	afterName := string(stat[strings.LastIndexByte(string(stat), ')')+1:])
	for _, word := range strings.Fields(afterName)[11:15] { // utime, stime, cutime, cstime
		ticks, _ := strconv.Atoi(word)
		used += time.Duration(ticks) * tick
	}
	for _, child := range children(pid) {
		used += processorTime(child)
	}
	return used
}

func field(status, name string) (n int) {
	_, rest, _ := strings.Cut(status, "\n"+name)
	_, _ = fmt.Sscan(rest, &n) // 0 if it is none
	return n
}

// size is how much disk space a directory takes.
func size(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error { // what vanishes meanwhile does not count
		if err == nil {
			if info, err := d.Info(); err == nil && info.Mode().IsRegular() {
				bytes += info.Size()
			}
		}
		return nil
	})
	return bytes
}
