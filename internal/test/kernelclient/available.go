package kernelclient

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"bfsd/internal/test/netns"
)

// umlKernel and umlModuleRoot are the locations used by Debian's package user-mode-linux.
const (
	umlKernel     = "linux.uml"
	umlModuleRoot = "/usr/lib/uml/modules"
)

// Available is Available of the kind Auto.
func Available() error { return Auto.Available() }

// Available returns nil if this machine can run guests of a kind. Otherwise the error says what to install.
func (k Kind) Available() error {
	if os.Geteuid() != 0 {
		return errors.New("a kernel NFS client needs root, for a network namespace: run as root")
	}
	missing := netns.MissingPackages()
	switch {
	case k == VM:
		missing = append(missing, netns.Missing(vmPrograms)...)
	case k == UML, k == Auto && !nativeNFS():
		missing = append(missing, netns.Missing(map[string]string{umlKernel: "user-mode-linux"})...)
		if _, err := compiler(); err != nil && needsXstateShim() {
			missing = append(missing, "gcc")
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("a kernel NFS client needs packages that are not installed: apt-get install %s", strings.Join(missing, " "))
	}
	if err := netns.Permitted(); err != nil {
		return err
	}
	if k == VM {
		return vmAvailable()
	}
	return nil
}

// nativeNFS reports whether this machine's kernel has an NFS client.
func nativeNFS() bool { return loadFileSystem("nfs", "nfsv3") }

// NativeServer reports whether this machine's kernel has an NFS server.
func NativeServer() bool { return loadFileSystem("nfsd") }

// loadFileSystem reports whether the kernel has a file system. It loads the module of that name,
// and further ones, if they exist.
func loadFileSystem(name string, modules ...string) bool {
	if hasFileSystem(name) {
		return true
	}
	// A container may see the modules without being allowed to load them, so check the list of file systems afterwards.
	_ = exec.CommandContext(context.Background(), "modprobe", append([]string{"-a", name}, modules...)...).Run()
	return hasFileSystem(name)
}

func hasFileSystem(name string) bool {
	return slices.Contains(strings.Fields(readProc("/proc/filesystems")), name)
}
