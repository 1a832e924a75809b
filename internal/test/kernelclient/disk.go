package kernelclient

import (
	"context"
	"fmt"
)

// With ea_inode an extended attribute may be larger than a block.
const mountDisk = `grep -q ' /dev ' /proc/mounts || mount -t devtmpfs dev /dev
mkfs.ext4 -q -b 4096 -I 256 -N 131072 -O ea_inode,^has_journal "$0.image" 512M
mkdir "$0"
mount -o loop,noinit_itable "$0.image" "$0"`

// MountDisk mounts an empty ext4 file system, in the guest's memory, on a new directory below /mnt.
// Unlike the tmpfs of Linux 6.1 it has users' extended attributes. The guest needs the module "loop".
func (g *Guest) MountDisk(ctx context.Context, dir string) error {
	if _, err := g.Output(ctx, Job{Args: []string{"sh", "-euc", mountDisk, dir}}); err != nil {
		return fmt.Errorf("mount a disk on %s: %w", dir, err)
	}
	return nil
}
