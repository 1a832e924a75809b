// Package child runs child processes. It keeps the end of their output, notices when they end, and stops them. It does
// not know what they do.
package child

import (
	"bytes"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Process is a running or ended child process.
type Process struct {
	Name  string
	Cmd   *exec.Cmd
	Ended <-chan struct{} // closed when the process has ended and its output has been read

	output output
	err    error // how it ended; set before Ended is closed
}

// Start starts cmd. All output goes to log too, unless that is nil. Standard output goes to cmd.Stdout instead if that is
// set.
func Start(name string, cmd *exec.Cmd, log io.Writer) (*Process, error) {
	ended := make(chan struct{})
	p := &Process{Name: name, Cmd: cmd, Ended: ended, output: output{log: log}}
	if cmd.Stdout == nil {
		cmd.Stdout = &p.output
	}
	cmd.Stderr = &p.output
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("starting %s: %w", name, err)
	}
	go func() {
		p.err = cmd.Wait()
		close(ended)
	}()
	return p, nil
}

// Running returns an error if the process has ended.
func (p *Process) Running() error {
	select {
	case <-p.Ended:
		return fmt.Errorf("%s has ended (%s); the end of its output:\n%s", p.Name, p.How(), p.LastWords(errorLines))
	default:
		return nil
	}
}

// How describes how the process ended, such as "exit status 1".
func (p *Process) How() string {
	if p.err == nil {
		return "exit status 0"
	}
	return p.err.Error()
}

// Stop sends SIGTERM and then does the same as Wait. It returns an error if the process had already ended.
func (p *Process) Stop(grace time.Duration) error {
	if err := p.Running(); err != nil {
		return err
	}
	_ = p.Cmd.Process.Signal(syscall.SIGTERM) // fails only if the process has ended
	return p.Wait(grace)
}

// Wait waits until the process ends, and kills it after the grace period. It returns an error unless the process ended
// by itself with exit status 0.
func (p *Process) Wait(grace time.Duration) error {
	select {
	case <-p.Ended:
		if p.err != nil {
			return p.Running()
		}
		return nil
	case <-time.After(grace):
		_ = p.Cmd.Process.Kill() // it may just have ended
		<-p.Ended
		return fmt.Errorf("%s did not end within %v and was killed; the end of its output:\n%s", p.Name, grace, p.LastWords(errorLines))
	}
}

// LastWords returns the last lines of the process's output, at most so many.
func (p *Process) LastWords(lines int) string {
	p.output.mu.Lock()
	defer p.output.mu.Unlock()
	all := strings.Split(string(bytes.TrimSpace(p.output.end)), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

const (
	keptBytes  = 64 << 10 // of output
	errorLines = 30       // of output in an error: enough for a panic's reason
)

// output keeps the end of what is written to it, and passes everything on to log.
type output struct {
	log io.Writer

	mu  sync.Mutex
	end []byte
}

// Write never fails: a process must not die because its log cannot be written.
func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.end = append(o.end, b...)
	if extra := len(o.end) - keptBytes; extra > 0 {
		o.end = slices.Delete(o.end, 0, extra)
	}
	if o.log != nil {
		_, _ = o.log.Write(b)
	}
	return len(b), nil
}
