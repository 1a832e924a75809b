package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/test/tier"
)

// quitTimeout is how long a process may take to print its goroutines.
const quitTimeout = 30 * time.Second

// launched has the servers of all running tests as its keys.
var launched sync.Map

// Hung fails a test that has missed a deadline, and ends its servers so that they print their
// goroutines. Only a frozen guest kernel excuses that. It belongs in the test's own goroutine.
func Hung(t testing.TB, format string, args ...any) {
	t.Helper()
	message := fmt.Sprintf(format, args...)
	servers := serversOf(t)
	for _, srv := range servers {
		network := srv.site.Network
		if network != nil && network.Frozen() != nil {
			tier.OutOfTime(t, "%v\n%s", network.Frozen(), message)
		}
	}
	var all sync.WaitGroup
	for _, srv := range servers {
		all.Go(srv.quit)
	}
	all.Wait()
	t.Fatal(message)
}

// serversOf returns the servers of a test and of the tests above it.
func serversOf(t testing.TB) (servers []*Server) {
	for key := range launched.Range {
		srv := key.(*Server)
		if strings.HasPrefix(t.Name()+"/", srv.test+"/") {
			servers = append(servers, srv)
		}
	}
	return servers
}

// quit ends a server. Output then has its goroutines, and those of the processes of bfsd up.
func (srv *Server) quit() {
	select {
	case <-srv.Ended:
		return
	default:
	}
	pid := srv.Cmd.Process.Pid
	logs := openLogs(pid)
	for _, child := range children(pid) {
		askForGoroutines(child)
	}
	// bfsd up copies each child's output to a log, which it closes at the child's end.
	for began := time.Now(); len(openLogs(pid)) > 0 && time.Since(began) < quitTimeout; {
		time.Sleep(50 * time.Millisecond)
	}
	quit(srv.Cmd.Process, srv.Ended)
	for _, path := range logs {
		text, _ := os.ReadFile(path) // the test may have removed it
		fmt.Fprintf(srv.Output, "\n%s:\n%s", path, text)
	}
}

// quit ends a process, if possible with a list of its goroutines.
func quit(p *os.Process, ended <-chan struct{}) {
	askForGoroutines(p)
	select {
	case <-ended:
	case <-time.After(quitTimeout):
		_ = p.Kill() // it may just have ended
	}
}

func askForGoroutines(p *os.Process) {
	_ = p.Signal(syscall.SIGQUIT) // it may just have ended
	_ = p.Signal(syscall.SIGCONT) // the test may have stopped it
}

func children(pid int) (found []*os.Process) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // the pattern is valid
	for _, list := range lists {
		text, _ := os.ReadFile(list) // the thread may have ended
		for field := range strings.FieldsSeq(string(text)) {
			id, _ := strconv.Atoi(field)
			child, _ := os.FindProcess(id) // never fails on Unix
			found = append(found, child)
		}
	}
	return found
}

// openLogs returns the files named log that a process has open.
func openLogs(pid int) (paths []string) {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
	for _, link := range links {
		path, _ := os.Readlink(link) // the file may just have been closed
		info, err := os.Stat(link)
		if err == nil && info.Mode().IsRegular() && filepath.Base(path) == "log" {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}
