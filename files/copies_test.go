package files

import (
	"context"
	"io"
	"os"
	"testing"
	"time"

	"github.com/go-git/go-billy/v5/util"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

// A peer that has sent its data and waits for an answer sends no more.
func TestACopyFromAnIdleSourceReportsAFailedWrite(t *testing.T) {
	tier.Slow(t)
	simulate(t, nil, func(t *testing.T, w *world.World) {
		x := must(open(w, options(w, "one")).Billy(kit.Within(t, 5*time.Second), User{}).Create("x"))
		kit.Must(t, w.Replicas[2].Stop(), w.Replicas[3].Stop())
		r, peer := io.Pipe()
		defer peer.Close()
		go func() { _, _ = io.WriteString(peer, "a line") }()
		done := make(chan error, 1)
		go func() { done <- second(io.Copy(x, r)) }()
		select {
		case err := <-done:
			expect(t, err, context.DeadlineExceeded)
		case <-time.After(time.Minute): // simulated
			t.Error("io.Copy has not returned 55 s after its write failed")
		}
	})
}

// As on a local disk, each piece is in the file before the next is read.
func TestACopyOfAFileOntoItsEndReadsWhatItHasWritten(t *testing.T) {
	tier.Slow(t)
	simulate(t, nil, func(t *testing.T, w *world.World) {
		f := open(w, options(w, "one")).Billy(w.Context(), User{})
		w.Must(util.WriteFile(f, "x", []byte("abc"), 0o666))
		w.Until("the cache answers", func() bool {
			began := time.Now()
			must(util.ReadFile(f, "x"))
			return time.Since(began) == 0
		})
		n, err := io.CopyN(must(f.OpenFile("x", os.O_WRONLY|os.O_APPEND, 0)), must(f.Open("x")), 9)
		if got := string(must(util.ReadFile(f, "x"))); err != nil || got != "abcabcabcabc" {
			t.Errorf("the copy gives %d, %v, and the file has %q", n, err, got)
		}
	})
}
