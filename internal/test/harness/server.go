package harness

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"time"

	"bfsd/internal/test/kit"
)

// Server is a running bfsd process.
type Server struct {
	site   *Site
	Cmd    *exec.Cmd
	Output *kit.Buffer
	Ready  chan struct{} // it has printed "ready"
	Ended  chan struct{}
	Err    error

	test    string // the name of the test that has launched it
	mayFail bool   // the test does not care how it ends
}

// Launch runs a bfsd process until the test ends.
func (s *Site) Launch(cmd *exec.Cmd) *Server {
	s.T.Helper()
	srv := &Server{site: s, Cmd: cmd, Output: &kit.Buffer{}, Ready: make(chan struct{}), Ended: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = io.MultiWriter(srv.Output, &LineWatch{Line: "ready", Seen: srv.Ready}), srv.Output
	cmd.WaitDelay = Patience // its children may keep its output open
	if err := cmd.Start(); err != nil {
		s.T.Fatalf("starting %v: %v", cmd.Args, err)
	}
	go func() {
		srv.Err = cmd.Wait()
		close(srv.Ended)
	}()
	srv.test = s.T.Name()
	launched.Store(srv, nil)
	watchdog := time.AfterFunc(s.Lifetime(), func() {
		s.T.Errorf("the test is stuck: killing %v after %v", cmd.Args, s.Lifetime())
		srv.quit()
	})
	s.T.Cleanup(func() {
		watchdog.Stop()
		launched.Delete(srv)
		kit.MustNotDiverge(s.T, fmt.Sprint(cmd.Args), srv.Output.String())
		srv.Stop()
		if s.T.Failed() || s.T.Skipped() { // tier.OutOfTime may skip
			s.T.Logf("%v said:\n%s", cmd.Args, srv.Output)
		}
	})
	return srv
}

// Start runs a bfsd process until the test ends, and returns once it is ready.
func (s *Site) Start(args ...string) *Server {
	s.T.Helper()
	return s.Launch(s.Command(context.WithoutCancel(s.T.Context()), args...)).AwaitReady()
}

// AwaitReady returns the server once it has printed "ready".
func (srv *Server) AwaitReady() *Server {
	s, args := srv.site, srv.Cmd.Args
	s.T.Helper()
	select {
	case <-srv.Ready:
	case <-srv.Ended:
		s.T.Fatalf("%v ended before it was ready (%v):\n%s", args, srv.Err, srv.Output)
	case <-time.After(deadline):
		Hung(s.T, "%v was not ready after %v", args, Patience)
	}
	return srv
}

// LineWatch closes a channel when a given line is written.
type LineWatch struct {
	Line string
	Seen chan struct{}
	done bool
	part []byte
}

func (w *LineWatch) Write(p []byte) (int, error) {
	for piece := range bytes.Lines(p) {
		w.part = append(w.part, piece...)
		if !w.done && string(w.part) == w.Line+"\n" {
			w.done = true
			close(w.Seen)
		}
		if bytes.HasSuffix(piece, []byte("\n")) {
			w.part = nil
		}
	}
	return len(p), nil
}

// Stop sends SIGTERM and waits; the test fails if the process does not end cleanly.
func (srv *Server) Stop() {
	select {
	case <-srv.Ended:
		return
	default:
	}
	_ = srv.Cmd.Process.Signal(syscall.SIGTERM) // the process may just have ended; ended tells
	select {
	case <-srv.Ended:
		if srv.Err != nil && !srv.mayFail {
			srv.site.T.Errorf("bfsd ended with %v:\n%s", srv.Err, srv.Output)
		}
	case <-time.After(deadline):
		srv.quit()
		srv.site.T.Fatalf("bfsd did not end %v after SIGTERM:\n%s", Patience, srv.Output)
	}
}

// Kill ends a process like a crash of its machine.
func (srv *Server) Kill() {
	srv.site.T.Helper()
	kit.Must(srv.site.T, srv.Cmd.Process.Kill())
	Receive(srv.site.T, "a killed process to end", srv.Ended)
	srv.Err = nil // as it was told to
}
