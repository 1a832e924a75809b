package kernelclient

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Mount mounts an NFS export and returns its directory in the guest.
func (g *Guest) Mount(ctx context.Context, options MountOptions) (dir string, err error) {
	data, err := options.data()
	if err != nil {
		return "", err
	}
	g.mu.Lock()
	dir = mountRoot + "/nfs" + strconv.Itoa(g.mounts)
	g.mounts++
	g.mu.Unlock()
	mount := &mountRequest{Source: options.Server + ":" + cmp.Or(options.Export, "/"), Dir: dir, Data: data}
	if options.ReadOnly {
		mount.Flags = unix.MS_RDONLY
	}
	_, err = g.do(ctx, request{Op: opMount, Mount: mount}, nil, nil)
	if err != nil {
		return "", fmt.Errorf("mount %s with %s: %w", mount.Source, data, err)
	}
	return dir, nil
}

// Unmount unmounts a directory returned by Mount. It fails while a process of the guest uses it. When it returns, all written
// data is on the server.
func (g *Guest) Unmount(ctx context.Context, dir string) error {
	if _, err := g.do(ctx, request{Op: opUnmount, Unmount: dir}, nil, nil); err != nil {
		return fmt.Errorf("unmount %s: %w", dir, err)
	}
	return nil
}

// Exec runs a program in the guest and returns its exit code, or as in a shell 128 plus the signal's number. The writers may be
// nil.
func (g *Guest) Exec(ctx context.Context, job Job, stdout, stderr io.Writer) (int, error) {
	last, err := g.do(ctx, request{Op: opExec, Exec: &job}, stdout, stderr)
	if err != nil {
		return -1, err
	}
	return last.Exit, nil
}

// Output runs a program in the guest and returns all that it prints. An exit code other than 0 is
// an error. Errors include the output.
func (g *Guest) Output(ctx context.Context, job Job) (string, error) {
	var out strings.Builder
	exit, err := g.Exec(ctx, job, &out, &out)
	if err != nil || exit != 0 {
		err = fmt.Errorf("%w:\n%s", cmp.Or(err, fmt.Errorf("exit status %d", exit)), &out)
	}
	return out.String(), err
}

// Script runs a shell script in the guest as root and returns its exit code.
func (g *Guest) Script(ctx context.Context, script string, stdout, stderr io.Writer) (int, error) {
	return g.Exec(ctx, Job{Args: []string{"sh", "-c", script}}, stdout, stderr)
}

// Call calls a handler that was passed to Agent, inside the guest. in and out travel as JSON. out may be nil.
func (g *Guest) Call(ctx context.Context, name string, in, out any, stdout io.Writer) error {
	body, err := json.Marshal(in)
	if err != nil {
		return fmt.Errorf("encode the argument of guest function %s: %w", name, err)
	}
	last, err := g.do(ctx, request{Op: opCall, Call: name, In: body}, stdout, nil)
	if err != nil {
		return fmt.Errorf("guest function %s: %w", name, err)
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(last.Result, out); err != nil {
		return fmt.Errorf("decode the result of guest function %s: %w", name, err)
	}
	return nil
}
