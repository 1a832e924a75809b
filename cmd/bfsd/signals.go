package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"bfsd/internal/base/exit"
)

const (
	returnTimeout  = 600 * time.Millisecond // for an interrupted command to end with its own message
	messageTimeout = 200 * time.Millisecond // stderr may be a full pipe
)

// outlive ignores the signals that a server gets when its terminal or the reader of its log disappears.
func outlive() { signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) }

// stopSignals are the signals that ask this process to shut down.
func stopSignals() []os.Signal {
	signals := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // ignored by nohup, and in servers
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}

// stopsItself reports whether the command has work to do after a signal: it answers the calls in
// flight, stops its processes, saves what it has fetched, or removes its files from a server.
func (c *command) stopsItself() bool {
	name := commandName(c.Context)
	return name == "up" || name == "bench" || c.isServer() || c.Mirror.Every > 0
}

// abandon ends the process unless its interrupted command returns soon. No context reaches a read
// from a terminal, a write to a full pipe, or a long computation in the deterministic packages.
func (c *command) abandon(resetSignals func()) {
	time.Sleep(returnTimeout)
	resetSignals() // if a dead disk blocks the cleanup, another signal kills
	exit.AfterHolds(func() {
		time.AfterFunc(messageTimeout, func() { os.Exit(exit.Failure) })
		fmt.Fprintf(os.Stderr, "bfsd %s: interrupted\n", commandName(c.Context))
		os.Exit(exit.Failure)
	})
}

// loading implements server.Options.Loading. A replica may read its first state for hours.
func (p *process) loading(cleanup func()) (done func()) {
	loaded := make(chan struct{})
	stop := context.AfterFunc(p.ctx, func() {
		select {
		case <-loaded:
		case <-time.After(returnTimeout):
			cleanup()
			flush(p.stdout, p.stderr)
			exit.AfterHolds(func() { os.Exit(exit.OK) })
		}
	})
	return func() {
		stop()
		close(loaded)
	}
}
