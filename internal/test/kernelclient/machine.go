package kernelclient

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// receiveBuffers are the smallest, usual and largest receive buffer of a connection in user-mode Linux. The host keeps 208 KiB of packets
// for a guest and drops the rest, which costs a retransmission 200 ms later. Servers must not send more than that at once, however fast
// the way to them is.
const receiveBuffers = "4096 131072 262144"

const netmask = "255.255.255.0" // of Subnet

// prepare sets up the guest: fresh file systems where programs write, a new /proc and, for a kernel of its own, the
// network.
func (s agentSettings) prepare() error {
	if os.Getpid() != 1 {
		return fmt.Errorf("%s is set, but this process is not the first of its guest", agentVariable)
	}
	if s.Kind == Native {
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
			return fmt.Errorf("make the mounts private: %w", err)
		}
	}
	mounts := []struct{ what, dir, data string }{{"proc", "/proc", ""}, {"tmpfs", mountRoot, "mode=755"}}
	if s.Kind != Native {
		mounts = append(mounts, struct{ what, dir, data string }{"sysfs", "/sys", ""}, struct{ what, dir, data string }{"tmpfs", "/run", "mode=755"})
	}
	for _, m := range mounts {
		if err := unix.Mount(m.what, m.dir, m.what, 0, m.data); err != nil {
			return fmt.Errorf("mount %s on %s: %w", m.what, m.dir, err)
		}
	}
	if err := prepareEnvironment(); err != nil {
		return err
	}
	if s.Kind == Native {
		return nil
	}
	// The host name is part of the AUTH_SYS credentials and distinguishes clients.
	if err := unix.Sethostname([]byte("guest-" + strings.ReplaceAll(s.Address, ".", "-"))); err != nil {
		return fmt.Errorf("set the host name: %w", err)
	}
	if err := interfaceUp("lo", "127.0.0.1", "255.0.0.0"); err != nil {
		return err
	}
	if s.Kind == VM {
		return s.prepareVM()
	}
	if err := os.WriteFile("/proc/sys/net/ipv4/tcp_rmem", []byte(receiveBuffers), 0o644); err != nil {
		return fmt.Errorf("limit the buffers of connections: %w", err)
	}
	return interfaceUp("vec0", s.Address, netmask)
}

// prepareEnvironment sets a writable temporary directory and a search path.
func prepareEnvironment() error {
	temp := mountRoot + "/tmp"
	return errors.Join(
		os.Mkdir(temp, 0o700),
		os.Chmod(temp, 0o777|os.ModeSticky),
		os.Setenv("TMPDIR", temp),
		os.Setenv("HOME", temp),
		os.Setenv("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"),
	)
}

// interfaceUp sets the IPv4 address of a network interface and enables it (netdevice(7)).
func interfaceUp(name, address, mask string) error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("bring %s up: %w", name, err)
	}
	defer unix.Close(socket)
	ifreq, err := unix.NewIfreq(name)
	if err != nil {
		return fmt.Errorf("bring %s up: %w", name, err)
	}
	set := func(ioctl uint, ip string) error {
		return errors.Join(ifreq.SetInet4Addr(net.ParseIP(ip).To4()), unix.IoctlIfreq(socket, ioctl, ifreq))
	}
	if err := errors.Join(set(unix.SIOCSIFADDR, address), set(unix.SIOCSIFNETMASK, mask)); err != nil {
		return fmt.Errorf("set %s/%s on %s: %w", address, mask, name, err)
	}
	ifreq.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
	if err := unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, ifreq); err != nil {
		return fmt.Errorf("bring %s up: %w", name, err)
	}
	return nil
}

// powerOff ends the guest. Data not yet written by its mounts is lost, so the host unmounts first. A native guest is a process
// namespace: the end of its first process ends all others and the mounts.
func (s agentSettings) powerOff() {
	if s.Kind != Native {
		err := unix.Reboot(unix.LINUX_REBOOT_CMD_POWER_OFF)
		fmt.Fprintln(os.Stderr, "kernelclient agent: power off:", err)
	}
	os.Exit(0)
}
