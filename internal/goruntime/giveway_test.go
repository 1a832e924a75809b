package goruntime

import (
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
)

// Goroutines that never wait keep the only processor busy. One that waits for a message runs within a few of their turns.
func TestAMessageOvertakesLongWork(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	TakeTurns()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	const workers, messages = 3, 50
	var turns atomic.Int64
	var working sync.WaitGroup
	var ended atomic.Bool
	send := make(chan struct{}, 1)
	for range workers {
		working.Go(func() {
			for !ended.Load() {
				select {
				case <-send:
					_, _ = w.Write([]byte{1})
				default:
				}
				turns.Add(1)
				GiveWay()
			}
		})
	}
	for range messages {
		send <- struct{}{}
		if _, err := r.Read(make([]byte, 1)); err != nil {
			t.Error(err)
		}
	}
	if n := turns.Load(); n > 20*workers*messages {
		t.Errorf("%d messages waited for %d turns of %d workers", messages, n, workers)
	}
	ended.Store(true)
	working.Wait()
}
