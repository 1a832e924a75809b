package scale

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kernelclient"
)

const (
	andrewScale = 2 // copies of its tree of 70 files

	handlerRun    = "capacity-run"
	handlerVerify = "capacity-verify"
)

// andrewRun is the argument of the handlers.
type andrewRun struct {
	Mount, Dir string
	Workload   workload.Spec
}

// Agent must be called first in main. In the kernel's NFS client it never returns.
func Agent() {
	kernelclient.Agent(map[string]kernelclient.Handler{
		handlerRun: kernelclient.Typed(func(ctx context.Context, r andrewRun, _ io.Writer) (any, error) {
			if err := os.Mkdir(r.Dir, 0o755); err != nil {
				return nil, err
			}
			return workload.Run(ctx, workload.NewOSFS(r.Mount), r.Dir, r.Workload, func(workload.Mark) {})
		}),
		handlerVerify: kernelclient.Typed(func(ctx context.Context, r andrewRun, _ io.Writer) (any, error) {
			return workload.Verify(ctx, workload.NewOSFS(r.Mount), r.Dir, r.Workload)
		}),
	})
}

// boot starts a client host, and prepares the workload.
func (c *cluster) boot(ctx context.Context) (err error) {
	c.andrew++
	if c.guest != nil {
		return nil
	}
	w := workload.Spec{Name: workload.Andrew, Seed: 1, Scale: andrewScale, Phases: []workload.Phase{
		workload.PhaseMakeDir, workload.PhaseCopy, workload.PhaseScanDir, workload.PhaseReadAll, workload.PhaseMake,
	}}
	c.workload, err = w.WithCompiler(ctx, "auto")
	if err != nil {
		return err
	}
	c.guest, err = c.network.StartGuest(ctx, kernelclient.GuestOptions{MemoryMiB: 512, Modules: []string{"nfsv4"}})
	if err != nil {
		return err
	}
	return c.run(ctx, "export-policy", "allow", "--front-end", "gateway", "--nfs-clients", c.guest.Address(), "--squash", "none")
}

func (c *cluster) runAndrew(ctx context.Context) error { return c.callMounted(ctx, handlerRun) }

func (c *cluster) verifyAndrew(ctx context.Context) error { return c.callMounted(ctx, handlerVerify) }

// callMounted calls a handler on a new mount by NFS 4.2.
func (c *cluster) callMounted(ctx context.Context, handler string) error {
	mount, err := c.guest.Mount(ctx, kernelclient.MountOptions{Server: kernelclient.Address, Port: nfsPort, Version: 4})
	if err != nil {
		return err
	}
	run := andrewRun{mount, filepath.Join(mount, fmt.Sprint("andrew-", c.andrew)), c.workload}
	if err := c.guest.Call(ctx, handler, run, nil, nil); err != nil {
		return err
	}
	return c.guest.Unmount(ctx, mount)
}
