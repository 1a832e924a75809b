package scale

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"

	"golang.org/x/sys/unix"

	"bfsd/bench/capacity/internal/generate"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/wire"
)

// state returns the directory of a generated cluster, which never runs. An earlier run may have left it.
func (b *benchmark) state(ctx context.Context, shape generate.Shape) (string, error) {
	dir := filepath.Join(b.Dir, fmt.Sprintf("state-%d-%d", shape.Bytes, shape.Files))
	if _, err := os.Stat(filepath.Join(dir, "cluster.toml")); err == nil { // it is written last
		return dir, nil
	}
	if err := os.RemoveAll(dir); err != nil {
		return "", err
	}
	defer debug.FreeOSMemory()
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	const reportEvery = 64 << 30
	reported := uint64(0)
	return dir, generate.Cluster(ctx, dir, shape, func(bytes uint64) {
		if bytes-reported >= reportEvery {
			reported = bytes
			fmt.Fprintf(b.out, "generated %s of %s\n", terminal.Size(bytes), terminal.Size(shape.Bytes))
		}
	})
}

// clone copies a generated cluster, and gives each replica its store.
func clone(ctx context.Context, state, dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := reflink(ctx, state, dir); err != nil {
		return err
	}
	for id := range replicas {
		if err := reflink(ctx, filepath.Join(state, generate.Store), clusterdir.Replica(dir, wire.ReplicaID(id))); err != nil {
			return err
		}
		if err := allocate(blocksOf(dir, id)); err != nil {
			return err
		}
	}
	return nil
}

func blocksOf(dir string, id int) string {
	return filepath.Join(clusterdir.Replica(dir, wire.ReplicaID(id)), generate.Store, "blocks")
}

func reflink(ctx context.Context, from, to string) error {
	out, err := exec.CommandContext(ctx, "cp", "-a", "--reflink=always", from, to).CombinedOutput()
	if err != nil {
		return fmt.Errorf("copy %s: %w: %s; run below bench/capacity/sparse-disk", from, err, out)
	}
	return nil
}

// allocate reserves a file's holes, because a replica measures its store by the space that it takes.
func allocate(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && info.Size() > 0 {
		err = os.NewSyscallError("allocate "+path, unix.Fallocate(int(f.Fd()), 0, 0, info.Size()))
	}
	return errors.Join(err, f.Close())
}
