package main

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"bfsd/internal/test/kernelclient"
)

// knfsdScript makes a guest an NFS server.
//
//go:embed knfsd.sh
var knfsdScript string

const (
	knfsdExport    = "/run/export"
	knfsdMountPort = 20048
	knfsdDiskSize  = "8G" // a sparse file
)

// knfsdKind is the kernel that serves: this machine's if it can. Its threads sync without system
// calls, so --flush cannot delay them.
func (o *options) knfsdKind() kernelclient.Kind {
	if _, err := os.Stat("/dev/loop-control"); err == nil && o.Flush == 0 && kernelclient.NativeServer() {
		return kernelclient.Native
	}
	return kernelclient.UML
}

func missingKnfsd(o options) error {
	for _, need := range [][2]string{{"rpc.nfsd", "nfs-kernel-server"}, {"rpcbind", "rpcbind"}, {"mkfs.ext4", "e2fsprogs"}} {
		if _, err := exec.LookPath(need[0]); err != nil {
			return notInstalled(need[1])
		}
	}
	return o.knfsdKind().Available()
}

// startKnfsd boots a guest in the launcher's network that serves a tmpfs, or ext4.
func startKnfsd(ctx context.Context, b *benchmark, s *server, t trial) error {
	s.mountPort, s.export = knfsdMountPort, knfsdExport
	s.export4 = "/" // because of fsid=0
	image := ""
	if t.target.name == targetKnfsdExt4 {
		image = filepath.Join(s.dir, "disk")
	}
	if image != "" && !s.again {
		if err := makeExt4(ctx, image); err != nil {
			return err
		}
	}
	guest, err := s.launcher.network.StartGuest(ctx, kernelclient.GuestOptions{
		Kind: b.options.knfsdKind(), MemoryMiB: b.options.MemoryMiB, Modules: []string{"nfsd", "loop"}, Host: s.launcher.remote, Wrap: b.wrap,
	})
	if err != nil {
		return err
	}
	s.host = guest.Address()
	if guest.Kind() == kernelclient.Native {
		s.flushes = func() (uint64, error) { return loopFlushes(ctx, guest) }
	}
	// This machine's kernel threads would outlive the guest. A journal's replay would warm the next start.
	s.unplug = func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		_, err := shell(ctx, guest, "[ ! -e /proc/fs/nfsd/threads ] || { rpc.nfsd 0; exportfs -f; umount -l "+knfsdExport+"; }")
		return errors.Join(err, guest.Close())
	}
	_, err = shell(ctx, guest, knfsdScript, "KIND="+string(guest.Kind()), "EXPORT="+knfsdExport, "DISK="+image,
		fmt.Sprint("MOUNT_PORT=", knfsdMountPort), fmt.Sprint("VERSION=", t.target.version))
	return err
}

// loopFlushes counts the flushes of the export's loop device. Each one syncs the file below it.
func loopFlushes(ctx context.Context, guest *kernelclient.Guest) (uint64, error) {
	out, err := shell(ctx, guest, `awk '{print $16}' "/sys/dev/block/$(mountpoint -d `+knfsdExport+`)/stat"`)
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(out, 10, 64)
}

// shell runs a script in a guest, and returns its output.
func shell(ctx context.Context, guest *kernelclient.Guest, script string, env ...string) (string, error) {
	out, err := guest.Output(ctx, kernelclient.Job{Args: []string{"sh", "-euc", script}, Env: env})
	return strings.TrimSpace(out), err
}

func makeExt4(ctx context.Context, file string) error {
	// The journal and the inodes are written now. Otherwise the host would allocate their blocks
	// during the measured syncs, as no real disk does.
	mkfs := exec.CommandContext(ctx, "mkfs.ext4", "-q", "-F", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=0", file, knfsdDiskSize)
	mkfs.Env = append(os.Environ(), "UNIX_IO_NOZEROOUT=1")
	if out, err := mkfs.CombinedOutput(); err != nil {
		return fmt.Errorf("make a file system on a disk: %w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}
