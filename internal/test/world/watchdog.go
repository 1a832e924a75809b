package world

import (
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"
)

// standstill is how much real time a moment of simulated time may take.
const standstill = 90 * time.Second

// watchdog ends the program if a goroutine waits for a mutex whose holder waits for time to pass.
type watchdog struct {
	fed  atomic.Bool
	done chan struct{}
}

// watch must be called in real time.
func watch(test string) *watchdog {
	d := &watchdog{done: make(chan struct{})}
	go func() {
		for {
			select {
			case <-d.done:
				return
			case <-time.After(standstill):
			}
			if !d.fed.Swap(false) {
				abort(test + ": simulated time stands still")
			}
		}
	}()
	return d
}

func (d *watchdog) stop() { close(d.done) }

// feed must be called in simulated time, before the test has other cleanups.
func (d *watchdog) feed(t *testing.T) {
	var over atomic.Bool
	go func() {
		for ; !over.Load(); time.Sleep(20 * time.Millisecond) {
			d.fed.Store(true)
		}
	}()
	t.Cleanup(func() {
		over.Store(true)
		time.Sleep(time.Second) // also for what is still on the lines: time stops with the test
	})
}

// abort ends the program with all stacks, because some goroutines will not end.
func abort(why string) {
	debug.SetTraceback("all")
	go panic(why) // on a test's goroutine, its cleanups would run first
	select {}
}
