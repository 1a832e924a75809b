package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// Without a terminal, status --watch prints one line or JSON object each time, and reports a failed replica. Ending it
// is a success.
func TestStatusWatch(t *testing.T) {
	tier.Slow(t)
	s := harness.Local(t)
	dir := t.TempDir()
	harness.StartUp(s, dir)
	conf := filepath.Join(dir, "cluster.toml")
	lines := watchStatus(t, "status", "--config", conf, "--watch", "--interval", "50ms")
	objects := watchStatus(t, "status", "--config", conf, "--watch", "--interval", "50ms", "--json")
	lines.await("working, 4 of 4 up, view ", ", primary ")
	harness.SignalReplica(t, dir, 3, syscall.SIGKILL)
	lines.await("working, 3 of 4 up, view ", "replica 3 does not answer")
	harness.SignalReplica(t, dir, 2, syscall.SIGKILL)
	lines.await("stopped, 2 of 4 up", "replica 2 does not answer; replica 3 does not answer")
	for {
		var r harness.Status
		if err := json.Unmarshal([]byte(objects.next()), &r); err != nil {
			t.Fatal(err)
		}
		if r.Up() == 2 {
			break
		}
	}
	lines.end()
	objects.end()
	if code, _, errs := cliRun(t, "status", "--config", conf, "--watch", "--interval", "1ms"); code != exit.Usage || !strings.Contains(errs, "the shortest is") {
		t.Errorf("an interval that is too short: exit code %d, %s", code, errs)
	}
}

type watching struct {
	t      *testing.T
	cancel context.CancelFunc
	out    *bufio.Scanner
	pipe   *io.PipeReader
	code   chan int
}

func watchStatus(t *testing.T, args ...string) *watching {
	t.Helper()
	r, w := io.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	v := &watching{t: t, cancel: cancel, out: bufio.NewScanner(r), pipe: r, code: make(chan int, 1)}
	v.out.Buffer(nil, 1<<20)
	go func() {
		v.code <- run(ctx, args, w, io.Discard)
		w.Close()
	}()
	t.Cleanup(func() {
		cancel()
		r.Close()
	})
	return v
}

func (v *watching) next() string {
	v.t.Helper()
	if !v.out.Scan() {
		v.t.Fatalf("the watch ended: %v", v.out.Err())
	}
	return v.out.Text()
}

// await reads lines until one contains all the words.
func (v *watching) await(words ...string) {
	v.t.Helper()
	last := ""
	harness.Await(v.t, fmt.Sprintf("a line with %q", words), func() bool {
		last = v.next()
		return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(last, w) })
	}, func() string { return last })
}

func (v *watching) end() {
	v.t.Helper()
	v.cancel()
	go func() { _, _ = io.Copy(io.Discard, v.pipe) }() // discard the rest
	if code := <-v.code; code != exit.OK {
		v.t.Errorf("the watch ends with %d", code)
	}
}
