package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// linesKept is how much of a process's output an error shows.
const linesKept = 30

// outcome is the result of a process that runs tests or seeds.
type outcome struct {
	failed, hung       bool
	culprit            string   // the first test or seed that failed, or else the last test that ran
	passed             []string // tests and subtests
	lines              []string // the end of the output
	elapsed, processor time.Duration
}

func (o outcome) String() string {
	if o.hung {
		return "it hangs"
	}
	return fmt.Sprintf("%.1f s", o.processor.Seconds())
}

func (o outcome) output() string { return strings.Join(o.lines, "") }

// hasPassed also accepts the start of a name, because a subtest's own name can have a slash.
func (o outcome) hasPassed(test string) bool {
	return slices.ContainsFunc(o.passed, func(name string) bool { return strings.HasPrefix(name+"/", test+"/") })
}

// runOne runs a single test or seed. b is nil for a run without bugs.
func (h *hunter) runOne(ctx context.Context, c check, b *bug, limit time.Duration) (outcome, error) {
	selection := "-test.run=^" + strings.ReplaceAll(regexp.QuoteMeta(c.what), "/", "$/^") + "$"
	if c.isSeed() {
		selection = "--seed=" + c.what
	}
	cmd, err := h.command(ctx, c, b, selection)
	if err != nil {
		return outcome{}, err
	}
	return watch(cmd, limit, false)
}

// runMany runs a step of a hunt until a test or a seed fails.
func (h *hunter) runMany(ctx context.Context, step check, b *bug) (outcome, error) {
	// With one test at a time, the last one that ran is the one that has crashed or hangs.
	selection := []string{"-test.run=" + step.what, "-test.parallel=1"}
	limit := h.within
	if step.isSeed() {
		selection = []string{"--from=" + step.what, "--seeds=1000000", "--within=" + h.within.String()}
		limit += h.hang
	}
	cmd, err := h.command(ctx, step, b, selection...)
	if err != nil {
		return outcome{}, err
	}
	return watch(cmd, limit, true)
}

func (h *hunter) command(ctx context.Context, c check, b *bug, selection ...string) (*exec.Cmd, error) {
	pkg, args := c.where, []string{"-test.v=test2json", "-test.failfast"}
	if c.isSeed() {
		pkg, args = "", []string{"sim", "--service=kv", fmt.Sprint("--siege=", c.where == "siege")}
	}
	p, err := h.build(ctx, pkg, b)
	if err != nil {
		return nil, err
	}
	var bfsd program
	if p.startsBfsd {
		if bfsd, err = h.build(ctx, "", b); err != nil {
			return nil, err
		}
	}
	root, err := h.tree(ctx, b)
	if err != nil {
		return nil, err
	}
	id := ""
	if b != nil {
		id = b.id()
	}
	cmd := exec.CommandContext(ctx, p.path, append(args, selection...)...)
	cmd.Dir = filepath.Join(root, pkg)
	// The caller's tier and seeds must not change what a recorded test does.
	cmd.Env = append(cmd.Environ(), switchVariable+"="+id, "BFSD_BINARY="+bfsd.path, "TMPDIR="+h.scratch,
		"BFSD_TIER=long", "BFSD_SEED=", "BFSD_SIZE=", "BFSD_COMMIT_SEED=", "BFSD_RACE=",
		"RAPID_SEED=1", "RAPID_NOFAILFILE=true",
		"GOGC=400", "GOMEMLIMIT=4GiB") // garbage alone must not reach the limit of .ci/mutate
	if c.isSeed() || pkg == core || pkg == simulator { // other bugs use the other processors
		cmd.Env = append(cmd.Env, "GOMAXPROCS=1")
	}
	return cmd, nil
}

// event matches the lines that -test.v=test2json marks, and the simulator's report of a failure.
var event = regexp.MustCompile(`^(?:\x16(?:===|---) (RUN|CONT|PASS|FAIL):? +(\S+)|seed (\d+))`)

// watch runs a command, and ends it and its children at the limit. With untilFailure it also ends
// them at the first failure, because -test.failfast lets parallel tests go on.
func watch(cmd *exec.Cmd, limit time.Duration, untilFailure bool) (o outcome, err error) {
	r, w, err := os.Pipe()
	if err != nil {
		return o, err
	}
	defer r.Close()
	cmd.Stdout, cmd.Stderr = w, w
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	began := time.Now()
	err = cmd.Start()
	w.Close()
	if err != nil {
		return o, err
	}
	kill := func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // fails if all have ended
	timer := time.AfterFunc(limit, kill)
	read := make(chan outcome)
	go func() {
		read <- scan(bufio.NewReader(r), func() {
			if untilFailure {
				kill()
			}
		})
	}()
	failed := cmd.Wait() != nil
	hung := !timer.Stop()
	kill()
	// A child that has left the process group could keep the pipe open for ever.
	err = r.SetReadDeadline(time.Now().Add(time.Minute))
	o = <-read
	o.failed, o.hung = failed, hung
	status, _ := cmd.ProcessState.Sys().(syscall.WaitStatus)
	if status.Signal() == syscall.SIGKILL && !hung && !untilFailure {
		return o, errors.New("something else has killed the process, so it proves nothing")
	}
	o.elapsed = time.Since(began)
	o.processor = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return o, err
}

func scan(output *bufio.Reader, onFailure func()) (o outcome) {
	running := ""
	for {
		line, err := output.ReadString('\n')
		o.lines = append(o.lines[max(0, len(o.lines)-linesKept):], strings.TrimPrefix(line, "\x16"))
		switch found := event.FindStringSubmatch(line); {
		case found == nil:
		case found[1] == "PASS":
			o.passed = append(o.passed, found[2])
		case found[1] == "RUN", found[1] == "CONT":
			running = found[2]
		default:
			o.culprit = cmp.Or(o.culprit, found[2], found[3])
			onFailure()
		}
		if err != nil {
			o.culprit = cmp.Or(o.culprit, running)
			return o
		}
	}
}
