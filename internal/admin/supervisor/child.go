package supervisor

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/child"
	"bfsd/internal/base/goruntime"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/certs"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/sizing"
	"bfsd/internal/server/profiles"
)

// lifelineFD is the file descriptor of a pipe that the parent holds open and never writes to. The
// child reads end-of-file when the parent ends, even by kill -9, so no child outlives its bfsd up.
const lifelineFD = 3

// lifelineEnv tells a child that it has a lifeline.
const lifelineEnv = "BFSD_LIFELINE"

// wordsShown is the number of lines shown of a process's output, to explain why it ended.
const wordsShown = 5

// clusterProcess is one process of a cluster that bfsd up runs.
type clusterProcess struct {
	*child.Process
	home    clusterdir.Home // a gateway has only Dir
	logPath string
}

// start runs this program with other arguments. Output goes to the file log in its home.
func (c *Cluster) start(name string, home clusterdir.Home, args ...string) error {
	dir := home.Dir
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("starting %s: finding this program: %w", name, err)
	}
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("starting %s: %w", name, err)
	}
	p := &clusterProcess{home: home, logPath: filepath.Join(dir, "log")}
	log, err := os.OpenFile(p.logPath, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("starting %s: opening its log: %w", name, err)
	}
	atomicfile.GiveToOwner(log.Fd(), dir)
	args = append(args, "--frontend", c.Frontend.Kind, "--read-timeout", c.Frontend.ReadTimeout.String(), "--log-level", c.LogLevel.String())
	args = append(args, "--nfs4-acl", c.Frontend.ACL4, fmt.Sprintf("--manage-gids=%t", c.Frontend.ManageGIDs))
	args = append(args, fmt.Sprintf("--trust-local-users=%t", c.Frontend.Callers.TrustLocalUsers))
	args = append(args, fmt.Sprintf("--reserved-ports=%t", !c.Frontend.Callers.AnyPort))
	args = append(args, "--tls", cmp.Or(c.Frontend.TLS, certs.Auto), "--tls-dir="+c.Frontend.TLSDir)
	// stopProcesses and the lifeline end the processes, not a context: a replica is signalled, then
	// waited for.
	cmd := exec.Command(self, args...) //nolint:noctx // see above
	Tie(cmd, c.lifeline, slices.Concat(goruntime.Environ(len(c.own)+1), sizing.SharedMemory(c.Config)))
	cmd.ExtraFiles = append(cmd.ExtraFiles, c.inherited)
	if p.Process, err = child.Start(name, cmd, log); err != nil {
		log.Close()
		return err
	}
	go func() {
		<-p.Ended
		log.Close()
	}()
	// The process writes its own pid file later. Writing it here too makes sure that it exists
	// before "ready" is printed.
	if err := clusterdir.SavePid(dir, cmd.Process.Pid); err != nil {
		fmt.Fprintf(os.Stderr, "bfsd: %s: %v\n", name, err)
	}
	c.running = append(c.running, p)
	return nil
}

func (c *clusterProcess) isReplica() bool { return strings.HasPrefix(c.Name, "replica ") }

// commandLine starts the process again from a shell, with the same arguments.
func (c *clusterProcess) commandLine() string {
	return terminal.OwnName() + " " + terminal.QuoteAll(c.Cmd.Args[1:]...)
}

// stopProcesses stops all processes at the same time, and kills those still running after the grace
// period.
func stopProcesses(running []*clusterProcess) {
	var wg sync.WaitGroup
	for _, c := range running {
		wg.Go(func() {
			_ = c.Stop(stopGrace) // Watch has reported an early end
			c.removePid()
		})
	}
	wg.Wait()
}

// removePid removes the pid file, unless a process that somebody else started has replaced it.
func (c *clusterProcess) removePid() {
	path := filepath.Join(c.home.Dir, "pid")
	if text, err := os.ReadFile(path); err == nil && string(text) == fmt.Sprintln(c.Cmd.Process.Pid) {
		_ = os.Remove(path) // a leftover file does no harm: its pid is of no process of ours
	}
}

// Tie prepares a bfsd command to run with the environment env, and to end with this process.
// lifeline is the reading end of a pipe whose writing end this process holds open.
func Tie(cmd *exec.Cmd, lifeline *os.File, env []string) {
	cmd.ExtraFiles = []*os.File{lifeline}
	cmd.Env = slices.Concat(env, []string{lifelineEnv + "=1", profiles.ForChildren()})
	// A process group of its own: Ctrl-C reaches the parent alone, which then stops its children in
	// order.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
}

// IsChild reports whether a supervisor has started this process.
func IsChild() bool { return os.Getenv(lifelineEnv) != "" }

// WithLifeline returns a context that ends with the parent process, if that gave this one a
// lifeline. A process calls it once.
func WithLifeline(ctx context.Context) context.Context {
	if !IsChild() {
		return ctx
	}
	ctx, cancel := context.WithCancel(ctx)
	pipe := os.NewFile(lifelineFD, "lifeline")
	go func() {
		_, _ = io.Copy(io.Discard, pipe) // returns at end-of-file, or at once if there is no such descriptor
		cancel()
	}()
	return ctx
}
