package conformance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"

	"bfsd/internal/test/kernelclient"

	"golang.org/x/sys/unix"
)

// RunRequest runs cases on several file systems. Dirs has an element for each: a directory to create, followed by its paths on
// other mounts of the same file system.
type RunRequest struct {
	Dirs  [][]string `json:"dirs"`
	Cases []Case     `json:"cases"`
	// Forget makes the client forget all names and attributes before each step, as after a restart.
	Forget bool `json:"forget,omitempty"`
	// Resume continues in directories that exist. Then only a case without steps has a tree in its transcript.
	Resume bool `json:"resume,omitempty"`
}

// Handlers returns the guest's side, for kernelclient.Agent.
func Handlers() map[string]kernelclient.Handler {
	return map[string]kernelclient.Handler{
		"conformance.run":    kernelclient.Typed(run),
		"conformance.fileio": kernelclient.Typed(runFileIO),
	}
}

// run runs cases on a thread of its own, because it changes the thread's user, working directory and umask. The thread ends
// afterwards.
func run(ctx context.Context, req *RunRequest, _ io.Writer) (result any, err error) {
	var thread sync.WaitGroup
	thread.Go(func() {
		runtime.LockOSThread() // never unlocked, so the thread ends
		result, err = runHere(ctx, req)
	})
	thread.Wait()
	return result, err
}

// runHere returns the transcript of each case in each directory.
func runHere(ctx context.Context, req *RunRequest) ([][]Transcript, error) {
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return nil, fmt.Errorf("give a thread a working directory of its own: %w", err)
	}
	unix.Umask(0)
	for _, dirs := range req.Dirs {
		if req.Resume {
			break
		}
		if err := unix.Mkdir(dirs[0], 0o755); err != nil {
			return nil, fmt.Errorf("make the directory %s of this run: %w", dirs[0], err)
		}
	}
	result := make([][]Transcript, len(req.Cases))
	for i := range req.Cases {
		for _, dirs := range req.Dirs {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			t, err := runCase(dirs, i, req)
			if err != nil {
				return nil, fmt.Errorf("case %q in %s: %w", req.Cases[i].Name, dirs[0], err)
			}
			result[i] = append(result[i], *t)
		}
	}
	return result, nil
}

// runner runs one case on one file system.
type runner struct {
	as     string
	dirs   []string       // the case's directory on each mount
	open   map[string]int // open files by their names in the script
	forget bool           // see RunRequest
}

func runCase(parents []string, number int, req *RunRequest) (*Transcript, error) {
	c := &req.Cases[number]
	r := &runner{as: "root", open: map[string]int{}, forget: req.Forget}
	for _, parent := range parents {
		r.dirs = append(r.dirs, filepath.Join(parent, fmt.Sprintf("case%d", number)))
	}
	dir := r.dirs[0]
	unix.Umask(0)
	if !req.Resume {
		if err := unix.Mkdir(dir, 0o777); err != nil {
			return nil, fmt.Errorf("make the case's directory: %w", err)
		}
	}
	if err := unix.Chdir(dir); err != nil {
		return nil, fmt.Errorf("go to the case's directory: %w", err)
	}
	t := &Transcript{}
	err := r.steps(c.Steps, t)
	r.closeAll()
	if err = errors.Join(err, r.become("root"), unix.Chdir("/")); err != nil {
		return nil, err
	}
	if req.Resume && len(c.Steps) > 0 {
		return t, nil
	}
	t.Tree, err = tree(dir)
	return t, err
}

// steps adds the outcome of each line to t. It returns what need has raised.
func (r *runner) steps(lines []string, t *Transcript) (err error) {
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("step %q: %v", lines[len(t.Outcomes)], fault)
		}
	}()
	for _, line := range lines {
		s, err := Parse(line)
		need(err)
		if r.forget {
			need(r.become("root"), forgetNames())
		}
		t.Outcomes = append(t.Outcomes, r.call(s))
	}
	return nil
}

// forgetNames makes the kernel drop the names and attributes that nothing uses (proc_sys_vm(5)).
func forgetNames() error { return os.WriteFile("/proc/sys/vm/drop_caches", []byte("2"), 0) }

// call runs a step as its user.
func (r *runner) call(s Step) Outcome {
	need(r.become(s.As))
	value, err := ops[s.Op].call(r, s.Args)
	if err == nil {
		return Outcome{Value: value}
	}
	if errno, ok := errors.AsType[unix.Errno](err); ok {
		return Outcome{Err: unix.ErrnoName(errno)}
	}
	return Outcome{Err: err.Error()}
}

func (r *runner) closeAll() {
	for name, fd := range r.open {
		unix.Close(fd)
		delete(r.open, name)
	}
}

// become changes the thread's user. The saved user id stays root for the next change; it grants no permissions.
func (r *runner) become(name string) error {
	if r.as == name {
		return nil
	}
	user := Users[name]
	if err := setIDs(unix.SYS_SETRESUID, 0, 0); err != nil {
		return fmt.Errorf("become root: %w", err)
	}
	if err := errors.Join(setGroups(user.Groups), setIDs(unix.SYS_SETRESGID, user.GID, user.GID), setIDs(unix.SYS_SETRESUID, user.UID, 0)); err != nil {
		return fmt.Errorf("become %s: %w", name, err)
	}
	r.as = name
	return nil
}

// watch takes comma-separated paths and a step, and describes the effect of the step on them.
// Root looks at the paths, with lstat.
func watch(r *runner, arg []string) (string, error) {
	paths := strings.Split(arg[0], ",")
	s, err := Parse(arg[1])
	need(err, r.become("root"))
	before := lstatAll(paths)
	coarseTick()
	words := []string{r.call(s).String()}
	need(r.become("root"))
	after := lstatAll(paths)
	for _, p := range paths {
		words = append(words, quote(p)+"="+changed(before[p], after[p]))
	}
	return strings.Join(words, " "), nil
}
