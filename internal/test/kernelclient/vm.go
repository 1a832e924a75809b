package kernelclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// vmFiles holds the kernel of virtual machines, as unpacked from Debian's package by .ci/deps: boot/vmlinuz-RELEASE and
// lib/modules/RELEASE.
const vmFiles = "/var/cache/bfsd-tests/linux"

const (
	vmProgram = "qemu-system-x86_64"
	vmServer  = "/usr/lib/qemu/virtiofsd" // not in any search path
	vmTun     = "/dev/net/tun"
)

var vmPrograms = map[string]string{vmProgram: "qemu-system-x86", vmServer: "qemu-system-common"}

// vmAvailable looks for what a virtual machine needs beyond packages.
func vmAvailable() error {
	if _, err := vmRelease(); err != nil {
		return err
	}
	if _, err := os.Stat(vmTun); err != nil {
		return fmt.Errorf("a virtual machine on a network needs %s: load the kernel module tun (%w)", vmTun, err)
	}
	return nil
}

// vmRelease returns the version of the installed kernel, such as 6.12.121+deb12-cloud-amd64.
func vmRelease() (string, error) {
	found, err := filepath.Glob(vmFiles + "/lib/modules/*/modules.dep")
	if err != nil || len(found) != 1 {
		return "", fmt.Errorf("a virtual machine needs one kernel in %s, which has %d: run 'make deps'", vmFiles, len(found))
	}
	return filepath.Base(filepath.Dir(found[0])), nil
}

func vmModuleDir(context.Context) (string, error) {
	release, err := vmRelease()
	return filepath.Join(vmFiles, "lib/modules", release), err
}

// quickVMBoot keeps the kernel from preparing what no guest uses: tracing, BPF and self-tests.
var quickVMBoot = []string{
	"initcall_blacklist=tracer_init_tracefs,trace_eval_init,ftrace_check_for_weak_functions,init_kprobe_trace,btf_module_init,slab_sysfs_init",
	"cryptomgr.notests", "init_on_alloc=0", "lsm=capability", "no_timer_check",
}

// vmCommand starts a server of the host's files, and returns the virtual machine's process, which uses them as its root. So the
// guest's programs are the host's, as in user-mode Linux, and no disk image has to be made.
func (n *Network) vmCommand(ctx context.Context, g *Guest, init, agent string) (*exec.Cmd, error) {
	release, err := vmRelease()
	if err != nil {
		return nil, err
	}
	socket := filepath.Join(n.scratch, fmt.Sprintf("files%d", g.number))
	if err := g.serveFiles(ctx, socket); err != nil {
		return nil, fmt.Errorf("serve the host's files to a virtual machine: %w", err)
	}
	memory := fmt.Sprintf("%dM", g.options.MemoryMiB)
	cmd := exec.CommandContext(context.WithoutCancel(ctx), vmProgram, // it outlives the boot context
		"-accel", "tcg", // in software: inside another virtual machine, KVM may accept a guest that it cannot run
		"-smp", strconv.Itoa(max(1, g.options.CPUs)),
		"-cpu", "qemu64,+rdrand", "-m", memory, "-nodefaults", "-no-user-config", "-no-reboot", "-display", "none", "-serial", "stdio",
		"-object", "memory-backend-memfd,id=memory,share=on,size="+memory, "-numa", "node,memdev=memory", // shared with the file server
		"-chardev", "socket,id=files,path="+socket, "-device", "vhost-user-fs-pci,chardev=files,tag=host",
		"-netdev", "tap,id=wire,script=no,downscript=no,ifname="+g.wire(),
		"-device", fmt.Sprintf("virtio-net-pci,netdev=wire,romfile=,mac=02:00:00:00:00:%02x", g.number),
		"-kernel", filepath.Join(vmFiles, "boot/vmlinuz-"+release),
		"-append", "root=host rootfstype=virtiofs ro init="+init+" console=ttyS0 quiet loglevel=4 panic=-1 mitigations=off "+
			strings.Join(quickVMBoot, " ")+" "+agentVariable+"="+agent,
	)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}
	return cmd, nil
}

// serveFiles starts the server of the host's files, which listens at a new socket.
func (g *Guest) serveFiles(ctx context.Context, socket string) error {
	if err := os.Remove(socket); err != nil && !errors.Is(err, os.ErrNotExist) { // of an earlier boot
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "unix", socket)
	if err != nil {
		return err
	}
	defer listener.Close()
	listener.(*net.UnixListener).SetUnlinkOnClose(false)
	file, err := listener.(*net.UnixListener).File()
	if err != nil {
		return err
	}
	defer file.Close()
	files := exec.CommandContext(context.WithoutCancel(ctx), vmServer, "--fd=3", "-o", "source=/", "-o", "sandbox=chroot", "-o", "cache=always")
	files.ExtraFiles = []*os.File{file}
	files.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}
	g.files, err = start(g.network.namespace, "virtiofsd", files)
	return err
}

// stopFiles ends the server of the host's files, if there is one.
func (g *Guest) stopFiles() {
	if g.files != nil {
		_ = g.files.Wait(0) // kills it, unless it has ended with the virtual machine
	}
}

// prepareVM brings up the network. The kernel has the driver as a module.
func (s agentSettings) prepareVM() error {
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		return fmt.Errorf("ask the kernel for its version: %w", err)
	}
	driver, err := moduleFiles(filepath.Join(vmFiles, "lib/modules", unix.ByteSliceToString(name.Release[:])), "virtio_net")
	if err != nil {
		return err
	}
	if err := insertModules(driver); err != nil {
		return err
	}
	return interfaceUp("eth0", s.Address, netmask)
}
