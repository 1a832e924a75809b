package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kernelclient"
)

// clientKind is the kernel of the clients. Mounts in this machine's kernel would share their caches
// and their connection to a server, so several machines need kernels of their own.
func (o *options) clientKind() kernelclient.Kind {
	if o.VMCPUs > 0 {
		return kernelclient.VM
	}
	if o.mostMachines() > 1 {
		return kernelclient.UML
	}
	return kernelclient.Auto
}

func (o *options) guestOptions() kernelclient.GuestOptions {
	return kernelclient.GuestOptions{Kind: o.clientKind(), CPUs: o.VMCPUs, MemoryMiB: o.MemoryMiB, Modules: []string{"nfsv4"}}
}

// newKernelClient boots a machine with the Linux NFS client, in the servers' private network.
func newKernelClient(ctx context.Context, network *kernelclient.Network, options kernelclient.GuestOptions, w workload.Spec) (*kernelclient.Guest, error) {
	switch err := options.Kind.Available(); {
	case err != nil && options.Kind == kernelclient.UML:
		return nil, fmt.Errorf("several machines need user-mode Linux, or --client library: %w", err)
	case err != nil && options.Kind == kernelclient.VM:
		return nil, fmt.Errorf("--vm-cpus: %w", err)
	}
	guest, err := network.StartGuest(ctx, options)
	if err != nil {
		return nil, err
	}
	if err := guest.Call(ctx, handlerWarm, w, nil, nil); err != nil {
		return nil, errors.Join(err, guest.Close())
	}
	return guest, nil
}

func newKernelSession(ctx context.Context, guest *kernelclient.Guest, s *endpoint, workDir string, version, minor int, extra ...string) (*kernelSession, error) {
	k := &kernelSession{guest: guest, workDir: workDir, options: kernelclient.MountOptions{
		Server: s.host, Port: s.port, MountPort: s.mountPort, Export: s.export, Version: version, Minor: minor, Extra: extra,
	}}
	if version == 4 && s.export4 != "" {
		k.options.Export = s.export4
	}
	var err error
	k.dir, err = guest.Mount(ctx, k.options)
	return k, err
}

// kernelSession runs the phases inside the guest: this program is the guest's agent, and runs its handlers there.
type kernelSession struct {
	guest   *kernelclient.Guest
	options kernelclient.MountOptions
	dir     string
	workDir string // below dir, the mount point
}

// Names of the functions that run in the guest.
const (
	handlerRun    = "andrew-run"
	handlerGoOn   = "andrew-go-on"
	handlerVerify = "andrew-verify"
	handlerWarm   = "andrew-warm"
)

// guestArgument is the argument of the guest's functions.
type guestArgument struct {
	MountPoint string        `json:"mount_point"`
	WorkDir    string        `json:"work_dir"`
	Workload   workload.Spec `json:"workload"`
}

func guestHandlers() map[string]kernelclient.Handler {
	goOn := make(chan struct{}, 1) // ends the wait at a step
	return map[string]kernelclient.Handler{
		handlerGoOn: func(context.Context, json.RawMessage, io.Writer) (any, error) {
			goOn <- struct{}{}
			return struct{}{}, nil
		},
		handlerRun: kernelclient.Typed(func(ctx context.Context, arg guestArgument, stdout io.Writer) (any, error) {
			fs, root := workload.NewOSFS(arg.MountPoint), filepath.Join(arg.MountPoint, arg.WorkDir)
			if err := os.MkdirAll(root, 0o755); err != nil {
				return nil, fmt.Errorf("make %s: %w", root, err)
			}
			return workload.Run(ctx, fs, root, arg.Workload, func(m workload.Mark) {
				_, _ = fmt.Fprintln(stdout, m.Phase, m.Point) // the result reveals a lost connection
				if m.Point.Waits() {
					select {
					case <-goOn:
					case <-ctx.Done():
					}
				}
			})
		}),
		handlerWarm: kernelclient.Typed(func(ctx context.Context, w workload.Spec, _ io.Writer) (any, error) { return nil, warmUp(ctx, w) }),
		handlerVerify: kernelclient.Typed(func(ctx context.Context, arg guestArgument, _ io.Writer) (any, error) {
			return workload.Verify(ctx, workload.NewOSFS(arg.MountPoint), filepath.Join(arg.MountPoint, arg.WorkDir), arg.Workload)
		}),
	}
}

// warmUp runs the phases once in the guest's own memory. Otherwise the first measured target would pay for loading this
// program and the compiler, and for the first use of the page cache's memory.
func warmUp(ctx context.Context, w workload.Spec) error {
	root, err := os.MkdirTemp("", "andrew-warm-")
	if err != nil {
		return fmt.Errorf("make a directory to warm up in: %w", err)
	}
	defer os.RemoveAll(root)
	_, size := w.Size()
	if err := touchMemory(ctx, filepath.Join(root, "touched"), size*cachedPerByte); err != nil {
		return err
	}
	w.Scale, w.Aged = 1, false
	if _, err := workload.Run(ctx, workload.NewOSFS(""), root, w, func(workload.Mark) {}); err != nil {
		return fmt.Errorf("warm up: %w", err)
	}
	_, err = workload.Verify(ctx, workload.NewOSFS(""), root, w)
	return err
}

// cachedPerByte is a generous estimate of the cache for each byte of a workload's files, a compiler's objects included.
const cachedPerByte = 4

// touchMemory makes the host allocate the guest's memory for a file of this size, but for no more than half of the
// guest's memory. The guest keeps it.
func touchMemory(ctx context.Context, name string, size int64) error {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return fmt.Errorf("find the memory to touch: %w", err)
	}
	defer os.Remove(name)
	size = min(size, int64(info.Freeram*uint64(info.Unit)/2))
	blocks := int((size + workload.BlockBytes - 1) / workload.BlockBytes)
	if err := workload.NewOSFS("").WriteStream(ctx, name, blocks, func(int, []byte) {}, func(int, float64) {}); err != nil {
		return fmt.Errorf("touch memory: %w", err)
	}
	return nil
}

func (s *kernelSession) Run(ctx context.Context, w workload.Spec, tell func(workload.Mark)) (*workload.Measurement, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var m workload.Measurement
	err := s.guest.Call(ctx, handlerRun, guestArgument{s.dir, s.workDir, w}, &m, lineWriter(func(line string) {
		p, at, _ := strings.Cut(line, " ")
		tell(workload.Mark{Phase: p, Point: workload.Point(at)})
		if workload.Point(at).Waits() {
			if err := s.guest.Call(ctx, handlerGoOn, nil, nil, nil); err != nil {
				fail(err)
			}
		}
	}))
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return &m, nil
}

// Verify uses a new mount, so no data come from the client's caches.
func (s *kernelSession) Verify(ctx context.Context, w workload.Spec) (v workload.Verification, err error) {
	if err := s.guest.Unmount(ctx, s.dir); err != nil {
		return v, err
	}
	if s.dir, err = s.guest.Mount(ctx, s.options); err != nil {
		return v, err
	}
	err = s.guest.Call(ctx, handlerVerify, guestArgument{s.dir, s.workDir, w}, &v, nil)
	return v, err
}

func (s *kernelSession) Close(ctx context.Context) error { return s.guest.Unmount(ctx, s.dir) }

// lineWriter gets the lines of a handler that writes each at once.
type lineWriter func(line string)

func (f lineWriter) Write(p []byte) (int, error) {
	f(strings.TrimSuffix(string(p), "\n"))
	return len(p), nil
}
