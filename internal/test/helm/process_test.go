package helm_test

import (
	"os/exec"
	"syscall"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
)

// process runs until the test ends at the latest.
type process struct {
	t      *testing.T
	cmd    *exec.Cmd
	output kit.Buffer
	done   chan struct{}
	err    error // valid once done is closed
}

func start(t *testing.T, network *netns.Namespace, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{t: t, cmd: cmd, done: make(chan struct{})}
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr.Pdeathsig = &p.output, &p.output, syscall.SIGKILL
	kit.Must(t, network.Do(cmd.Start))
	go func() {
		p.err = cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(func() {
		if said := p.output.String(); t.Failed() && !p.ended() {
			t.Logf("%v said:\n%s", cmd.Args, said[max(0, len(said)-1500):])
		}
		_ = cmd.Process.Kill() // it may have ended
		<-p.done
	})
	return p
}

func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (p *process) wait() error {
	p.t.Helper()
	harness.Await(p.t, "the end of "+p.cmd.String(), p.ended, p.output.String)
	return p.err
}

func (p *process) mustRun() {
	p.t.Helper()
	if p.ended() {
		p.t.Fatalf("%v ended: %v\n%s", p.cmd.Args, p.err, &p.output)
	}
}

func newNetwork(t *testing.T) *netns.Namespace {
	t.Helper()
	prereq.Kernel(t, netns.Available())
	network, err := netns.New(t.Context())
	kit.Must(t, err)
	t.Cleanup(func() { kit.Must(t, network.Close()) })
	return network
}
