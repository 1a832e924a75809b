// Package goruntime has settings of the Go runtime for processes that answer one small message after another and share
// few cores. The runtime reads them from the environment when a process starts, so the parent sets them, or the process
// starts itself again.
//
// GOMAXPROCS=1 or 2 saves switches between threads. While a thread waits for the disk, the runtime's monitor thread lets
// another run.
//
// GODEBUG=schedtrace=MS keeps that monitor thread (runtime.sysmon) awake. Without it the thread sleeps whenever no
// goroutine runs, and the next system call wakes it through a futex: a second thread gets a core, polls for a
// millisecond, and sleeps again. A replica is idle between almost any two messages. With the setting the thread wakes a
// hundred times a second, whatever the load. Its purpose is to trace the scheduler; with the longest possible period, 24
// days, it prints one line to standard error at first, which begins with SCHED.
//
// With a core of its own a process is faster without GOMAXPROCS.
//
// heap.go has the settings of the garbage collector, which a server makes while it runs.
package goruntime

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

const (
	trace = "schedtrace="
	awake = trace + "2147483647" // milliseconds, an int32 in the runtime
)

// Environ is this process's environment for one of several child processes. It has the settings if there are fewer cores
// than processes. Settings that the user has made, even schedtrace=0, take precedence.
func Environ(processes int) []string { return environ(os.Environ(), processes, runtime.NumCPU()) }

func environ(env []string, processes, cores int) []string {
	if cores >= processes {
		return env
	}
	if os.Getenv("GOMAXPROCS") == "" {
		env = append(env, fmt.Sprintf("GOMAXPROCS=%d", (2*cores+processes-1)/processes))
	}
	if debug, missing := debugging(); missing {
		env = append(env, debug)
	}
	return env
}

// debugging returns GODEBUG with the setting that keeps the monitor thread awake; missing is false if the user has made it.
func debugging() (variable string, missing bool) {
	switch debug := os.Getenv("GODEBUG"); {
	case debug == "":
		return "GODEBUG=" + awake, true
	case strings.Contains(","+debug, ","+trace):
		return "", false
	default:
		return "GODEBUG=" + debug + "," + awake, true
	}
}

// StayAwake replaces a server by itself, with the setting that keeps its monitor thread awake. The process keeps its id,
// arguments and open files. It returns nil if there is nothing to do. Call it before anything else.
func StayAwake() error {
	debug, missing := debugging()
	if !missing || runtime.GOOS != "linux" {
		return nil
	}
	self, err := os.Executable()
	if err == nil {
		env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GODEBUG=") })
		err = syscall.Exec(self, os.Args, append(env, debug))
	}
	return fmt.Errorf("starting this program again with %s: %w", debug, err)
}
