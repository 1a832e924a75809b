package kernelclient

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/cpu"
	"golang.org/x/sys/unix"
)

//go:embed shim/xstate.c
var xstateSource []byte

// needsXstateShim reports whether user-mode Linux 6.1 needs shim/xstate.c on this processor.
func needsXstateShim() bool { return cpu.X86.HasAMXTile }

func compiler() (string, error) {
	for _, name := range []string{"cc", "gcc", "clang", "tcc"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", errors.New("no C compiler: install the Debian package gcc")
}

// buildXstateShim compiles shim/xstate.c into dir and returns the library.
func buildXstateShim(ctx context.Context, dir string) (string, error) {
	library := filepath.Join(dir, "xstate.so")
	if _, err := os.Stat(library); err == nil {
		return library, nil
	}
	cc, err := compiler()
	if err != nil {
		return "", err
	}
	source := filepath.Join(dir, "xstate.c")
	if err := os.WriteFile(source, xstateSource, 0o600); err != nil {
		return "", fmt.Errorf("write the source of the register-state shim: %w", err)
	}
	if out, err := exec.CommandContext(ctx, cc, "-O2", "-shared", "-fPIC", "-o", library, source).CombinedOutput(); err != nil {
		return "", fmt.Errorf("compile the register-state shim for user-mode Linux: %w: %s", err, bytes.TrimSpace(out))
	}
	return library, nil
}

// umlModuleDir returns the module directory of the installed user-mode Linux kernel.
func umlModuleDir(ctx context.Context) (string, error) {
	release, err := exec.CommandContext(ctx, umlKernel, "--version").Output()
	if err != nil {
		return "", fmt.Errorf("ask user-mode Linux for its version: %w", err)
	}
	return filepath.Join(umlModuleRoot, strings.TrimSpace(string(release))), nil
}

// quickBoot keeps the kernel from preparing what no guest uses. A boot then takes a quarter of the processor time: 0.6 s, not 2.5.
var quickBoot = []string{
	"initcall_blacklist=raid6_select_algo,init_zswap", // a benchmark of RAID 6 for most of a second, and compressed swap
	"pty.legacy_count=0",                              // 256 pairs of terminals in the style of BSD
	"rcupdate.rcu_expedited=1",                        // removes pauses of several timer ticks
	"lpj=35000000",                                    // the speed of delay loops, which only drivers of real devices use
}

// umlCommand returns the user-mode Linux process of a guest. Its init is this program, through a symbolic link without white
// space in its path, which the kernel command line cannot contain.
func (n *Network) umlCommand(ctx context.Context, g *Guest, init, agent string) (*exec.Cmd, error) {
	var err error
	if g.umlDir, err = os.MkdirTemp(n.scratch, "uml-"); err != nil {
		return nil, fmt.Errorf("make a directory for the files of user-mode Linux: %w", err)
	}
	wire, mac := g.wire(), fmt.Sprintf("02:00:00:00:00:%02x", g.number)
	if g.options.Host != nil {
		wire, mac = g.options.Host.Interface()
	}
	cmd := exec.CommandContext(context.WithoutCancel(ctx), umlKernel, // it outlives the boot context
		fmt.Sprintf("mem=%dM", g.options.MemoryMiB),
		"root=/dev/root", "rootfstype=hostfs", "rootflags=/", "ro", "init="+init,
		// Use a raw socket on one end of a veth pair, not a tap. On a busy host the guest misses the wake-up for about every
		// hundredth packet from a tap, and sees it only when the server retransmits it 200 ms later. Without gro=1, large READs
		// stall and segmentation offload messages flood the log.
		"vec0:transport=raw,ifname="+wire+",depth=128,gro=1,mac="+mac,
		"con=null", "con0=null,fd:1", "quiet", "loglevel=4", "uml_dir="+g.umlDir+"/",
		agentVariable+"="+agent,
	)
	cmd.Args = append(cmd.Args, quickBoot...)
	memory := memoryDir("/dev/shm", n.scratch, g.options.MemoryMiB)
	cmd.Env = append(os.Environ(), "HOME="+n.scratch, "TMPDIR="+memory, "TMP="+memory, "TEMP="+memory)
	if needsXstateShim() {
		shim, err := buildXstateShim(ctx, n.scratch)
		if err != nil {
			return nil, err
		}
		cmd.Env = append(cmd.Env, "LD_PRELOAD="+shim)
	}
	// The guest's processes are traced processes of the host. In a process namespace they all end with their tracer. Otherwise
	// they would be detached and continue as root processes of the host.
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Cloneflags: syscall.CLONE_NEWPID, Setsid: true}
	return cmd, nil
}

// memoryDir returns the directory for the file that backs the memory of user-mode Linux. That is shared memory, unless it is too
// small or mounted noexec, as often in containers; then it is the slower fallback.
func memoryDir(shared, fallback string, mebibytes int) string {
	var st unix.Statfs_t
	if err := unix.Statfs(shared, &st); err != nil || st.Flags&unix.ST_NOEXEC != 0 {
		return fallback
	}
	if free := st.Bavail * uint64(st.Bsize); free>>20 < uint64(mebibytes) {
		return fallback
	}
	return shared
}

// nativeCommand returns the agent as a process with its own mount and process namespaces.
func nativeCommand(ctx context.Context, init, agent string) *exec.Cmd {
	cmd := exec.CommandContext(context.WithoutCancel(ctx), init) // it outlives the boot context
	cmd.Env = append(os.Environ(), agentVariable+"="+agent)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Pdeathsig: syscall.SIGKILL, Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS, Setsid: true,
	}
	return cmd
}

// agentLink returns a path of this program without white space.
func (n *Network) agentLink() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find this program, which a guest runs: %w", err)
	}
	link := filepath.Join(n.scratch, "agent")
	if strings.ContainsAny(link, " \t\n\"") {
		return "", fmt.Errorf("the path of the temporary directory %q has white space, which the command line of user-mode Linux cannot contain: set TMPDIR", n.scratch)
	}
	if err := os.Symlink(self, link); err != nil && !errors.Is(err, os.ErrExist) {
		return "", fmt.Errorf("link this program for the guest: %w", err)
	}
	return link, nil
}
