package scale

import (
	"context"
	"os"
	"strconv"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/wire"
)

// copies are the operations that touch every byte. They write real pages, so they run at a size that
// the real disk holds twice.
var copies = []operation{
	{name: "fsck", prepare: (*cluster).stopReplica, run: (*cluster).fsck, check: (*cluster).catchUp},
	{name: "backup-create", run: (*cluster).backUp},
	{name: "backup-verify", prepare: (*cluster).needBackup, run: (*cluster).verifyBackup},
	{name: "backup-restore", prepare: (*cluster).needBackup, run: (*cluster).restoreBackup, check: (*cluster).removeCopies},
	{name: "mirror", run: (*cluster).mirror, check: (*cluster).removeCopies},
	{name: "replace", prepare: (*cluster).loseMachine, run: (*cluster).replace},
}

// The names of the copies in a cluster's directory.
const archive, copyDir = "backup.tar", "copy"

func (c *cluster) fsck(ctx context.Context) error {
	return c.run(ctx, "fsck", "--id", strconv.Itoa(c.away))
}

func (c *cluster) backUp(ctx context.Context) error {
	return c.run(ctx, "backup", "create", "--output", archive)
}

func (c *cluster) needBackup(ctx context.Context) error {
	if _, err := os.Stat(c.path(archive)); err == nil {
		return nil
	}
	return c.backUp(ctx)
}

func (c *cluster) verifyBackup(ctx context.Context) error {
	return c.run(ctx, "backup", "verify", archive, "--trust", "cluster.toml")
}

// restoreBackup makes a new cluster's directory, and does not start it.
func (c *cluster) restoreBackup(ctx context.Context) error {
	const hosts = "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1"
	return c.run(ctx, "backup", "restore", archive, "--trust", "cluster.toml", "--dir", copyDir, "--hosts", hosts)
}

func (c *cluster) mirror(ctx context.Context) error { return c.run(ctx, "mirror", "--dir", copyDir) }

func (c *cluster) removeCopies(context.Context) error {
	if err := os.RemoveAll(c.path(archive)); err != nil {
		return err
	}
	return os.RemoveAll(c.path(copyDir))
}

func (c *cluster) loseMachine(ctx context.Context) error {
	if err := c.stopReplica(ctx); err != nil {
		return err
	}
	return os.RemoveAll(clusterdir.Replica(c.dir, wire.ReplicaID(c.away)))
}

func (c *cluster) replace(ctx context.Context) error {
	args := []string{"member", "replace", strconv.Itoa(c.away), "--host", "127.0.0.1", "--port", "12070", "--yes"}
	if err := c.run(ctx, append(args, "--prepare")...); err != nil {
		return err
	}
	if err := c.start(ctx, c.away); err != nil {
		return err
	}
	if err := c.run(ctx, args...); err != nil {
		return err
	}
	return c.await(ctx)
}
