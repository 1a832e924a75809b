package workload

import (
	"context"
	"fmt"
	"os/exec"
	"path"
)

// largeCopy is the script of cp(1) for a large file that the client's cache does not have. It needs
// a mount.
type largeCopy struct{ *sequential }

const copiedFile = "copied"

func (c largeCopy) prepare(ctx context.Context, fs FileSystem, root string) error {
	name := path.Join(root, largeFile)
	if err := fs.WriteStream(ctx, name, c.blocks(), c.content.Fill, func(int, float64) {}); err != nil {
		return err
	}
	return fs.Forget(name)
}

// run counts MiB. cp tells nothing of its progress, so faults strike at its start, and only a
// prober sees pauses.
func (c largeCopy) run(ctx context.Context, r *phaseRun, p Phase) (float64, error) {
	r.tell(Mark{p, PhaseMiddle})
	cp := exec.CommandContext(ctx, "cp", "--", path.Join(r.root, largeFile), path.Join(r.root, copiedFile))
	if out, err := cp.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("cp: %w: %s", err, out)
	}
	return float64(c.blocks()), nil
}

func (c largeCopy) verify(ctx context.Context, fs FileSystem, root string) (Verification, error) {
	if err := verifyDir(fs, root, []string{copiedFile, largeFile}); err != nil {
		return Verification{}, err
	}
	return c.verifyFile(ctx, fs, path.Join(root, copiedFile))
}
