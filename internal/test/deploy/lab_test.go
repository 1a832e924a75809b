package deploy_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netlab"
	"bfsd/internal/test/tier"
)

// The guide runs in a lab. Its hosts have a network namespace, a process namespace, private copies
// of the directories that an administrator changes, and OpenSSH's server. A host that mounts has
// its own kernel. testdata/systemctl stands in for systemd. With BFSD_TIER=hours, all hosts but the
// administrator's boot Debian instead, and nothing is a stand-in (see debian_test.go).

const (
	desk = "desk.example"
	// laptop mounts the files, like desk.
	laptop = "laptop.example"
	// offsite keeps a mirror.
	offsite = "mirror.example"
	// admin is the machine on which the guide's commands are typed.
	admin = "admin.example"
)

var replicaHosts = []string{"a.example", "b.example", "c.example", "d.example"}

// private lists the directories of which every host has its own copy or, with "", an empty one.
var private = map[string]string{"/etc": "/etc", "/usr/local": "", "/var/lib": "", "/root": ""}

type lab struct {
	t      *testing.T
	dir    string // of the hosts' files
	hosts  map[string]*labHost
	guests map[string]*kernelclient.Guest // the hosts that mount
	hub    *netlab.Host                   // the switch, and where Prometheus would run
	tools  []string                       // more of the administrator's environment
	sshd   string                         // the line that starts a host's server; "": none
	debian *debian                        // what the hosts boot; nil: stand-ins
}

// labHost is one host that is made of namespaces.
type labHost struct {
	*netlab.Host
	name   string
	files  string // its private directories are below
	holder *exec.Cmd
	init   int // the host's first process, as this machine numbers it
}

// newLab starts the administrator's machine, the desk, and the named hosts.
func newLab(t *testing.T, names ...string) *lab {
	t.Helper()
	return startLab(t, tier.Third(), append([]string{desk}, names...))
}

func startLab(t *testing.T, bootDebian bool, names []string) *lab {
	t.Helper()
	network := kerneltest.Network(t, kernelclient.UML.Available)
	net, err := netlab.On(t.Context(), network.Namespace(), kernelclient.Bridge, netip.MustParsePrefix(kernelclient.Address+"/24"))
	kit.Must(t, err)
	t.Cleanup(func() { kit.Must(t, net.Close()) })
	options := kernelclient.GuestOptions{Kind: kernelclient.UML, Modules: []string{"nfsv4", "overlay"}}
	l := &lab{t: t, dir: t.TempDir(), hosts: map[string]*labHost{}, guests: map[string]*kernelclient.Guest{}, hub: net.Hub()}
	book := "127.0.0.1 localhost\n"
	mounts := func(name string) bool { return name == desk || name == laptop }
	for _, name := range names {
		if mounts(name) {
			l.guests[name], err = network.StartGuest(t.Context(), options)
			kit.Must(t, err)
			book += l.address(name) + " " + name + "\n"
		}
	}
	octets := netip.MustParseAddr(kernelclient.Address).As4()
	names = slices.DeleteFunc(append([]string{admin}, names...), mounts)
	for i, name := range names {
		octets[3] = byte(220 + i)
		book += netip.AddrFrom4(octets).String() + " " + name + "\n"
	}
	l.prepareSSH()
	if bootDebian {
		l.debian = l.unpackDebian()
	}
	for i, name := range names {
		octets[3] = byte(220 + i)
		host, err := net.AddHost(t.Context(), netip.AddrFrom4(octets))
		kit.Must(t, err)
		h := &labHost{Host: host, name: name, files: filepath.Join(l.dir, name)}
		l.hosts[name] = h
		l.install(h, book)
		l.boot(h)
	}
	for name := range l.guests {
		if bootDebian {
			l.bootGuest(name, book)
		} else {
			l.prepareGuest(name, book)
		}
	}
	if bootDebian {
		l.awaitSystems()
	}
	return l
}

// machines returns the names of all hosts.
func (l *lab) machines() []string {
	return append(slices.Sorted(maps.Keys(l.hosts)), slices.Sorted(maps.Keys(l.guests))...)
}

// install creates a host's files.
func (l *lab) install(h *labHost, book string) {
	l.t.Helper()
	if l.debian != nil && h.name != admin {
		l.debian.install(l, h.files, h.name, book)
		return
	}
	for dir, from := range private {
		mine := filepath.Join(h.files, dir)
		kit.Must(l.t, os.MkdirAll(mine, 0o755))
		if from != "" {
			outputOf(l.t, "cp", "-a", from+"/.", mine)
		}
	}
	kit.Write(l.t, filepath.Join(h.files, "etc/hosts"), bookOf(h.name, book), 0o644)
	kit.Write(l.t, filepath.Join(h.files, "etc/hostname"), h.name+"\n", 0o644)
	kit.Write(l.t, filepath.Join(h.files, "usr/local/sbin/systemctl"), kit.Read(l.t, "testdata/systemctl"), 0o755)
	kit.Must(l.t, os.Symlink("systemctl", filepath.Join(h.files, "usr/local/sbin/journalctl")))
	kit.Write(l.t, filepath.Join(h.files, "etc/ssh/ssh_config"), fmt.Sprintf(sshConfig, l.sshKey()), 0o644)
}

// boot starts a host's first process. When that process ends, so do all others of the host.
func (l *lab) boot(h *labHost) {
	l.t.Helper()
	first := []string{"sh", "-c", h.standIn(l.sshd)}
	if l.debian != nil && h.name != admin {
		first = l.debian.first(h.files, h.name)
	}
	h.holder = h.Command(context.WithoutCancel(l.t.Context()), "unshare", append(strings.Fields(newMachine), first...)...)
	out, err := h.holder.StdoutPipe()
	kit.Must(l.t, err)
	var errs bytes.Buffer
	h.holder.Stderr = &errs
	kit.Must(l.t, h.holder.Start())
	l.t.Cleanup(h.die)
	said := make([]byte, len("booted\n"))
	if _, err := io.ReadFull(out, said); err != nil || string(said) != "booted\n" {
		h.die()
		l.t.Fatalf("%s does not boot: %v: %s%s", h.name, err, said, &errs)
	}
	children := fmt.Sprintf("/proc/%d/task/%d/children", h.holder.Process.Pid, h.holder.Process.Pid)
	if h.init, err = strconv.Atoi(strings.TrimSpace(kit.Read(l.t, children))); err != nil {
		l.t.Fatalf("the first process of %s: %v", h.name, err)
	}
}

// newMachine are the options of unshare for a host's first process.
const newMachine = "--mount --uts --ipc --pid --fork --kill-child --mount-proc"

// standIn returns the script of a first process that starts the enabled units as testdata/systemctl understands them.
func (h *labHost) standIn(sshd string) string {
	script := "set -e\nmount --make-rprivate /\n"
	for _, dir := range slices.Sorted(maps.Keys(private)) {
		if dir == "/etc" || h.name != admin { // the others contain Go and its caches
			script += fmt.Sprintf("mount --bind %s %s\n", filepath.Join(h.files, dir), dir)
		}
	}
	if h.name != admin {
		script += "mount -t tmpfs -o mode=755 run /run\n" + sshd
		script += "mkdir -p /usr/local/bin\n/usr/local/sbin/systemctl default\n"
	}
	return script + "echo booted\nwhile :; do sleep 1000 & wait; done\n"
}

// die ends all processes of the host at once, as the loss of the machine would.
func (h *labHost) die() {
	_ = h.holder.Process.Kill() // it may be dead
	_ = h.holder.Wait()         // as it was told
}

// bookOf returns the content of a machine's /etc/hosts: its own name at 127.0.1.1, as Debian's installer writes it, and the addresses of
// all machines. Every other machine lacks its own address.
func bookOf(name, book string) string {
	short, _, _ := strings.Cut(name, ".")
	if name[0]%2 == 0 {
		book = regexp.MustCompile("(?m)^.* "+regexp.QuoteMeta(name)+"$").ReplaceAllString(book, "")
	}
	return "127.0.1.1 " + name + " " + short + "\n" + book
}

// prepareGuest gives a guest private directories. Its root is this machine's, read-only.
func (l *lab) prepareGuest(name, book string) {
	l.t.Helper()
	var script strings.Builder
	for _, dir := range slices.Sorted(maps.Keys(private)) {
		fmt.Fprintf(&script, "mkdir -p /run/lab%s\nmount -t tmpfs -o mode=755 tmpfs /run/lab%s\n", dir, dir)
		if from := private[dir]; from != "" { // a copy takes seconds in user-mode Linux
			fmt.Fprintf(&script, "cd /run/lab%s\nmkdir changes work\n", dir)
			fmt.Fprintf(&script, "mount -t overlay -o lowerdir=%s,upperdir=changes,workdir=work overlay %s\n", from, dir)
		} else {
			fmt.Fprintf(&script, "mount --bind /run/lab%s %s\n", dir, dir)
		}
	}
	script.WriteString("mkdir -p /usr/local/bin /usr/local/sbin\ncat > /usr/local/sbin/systemctl\nchmod 755 /usr/local/sbin/systemctl\nln -s systemctl /usr/local/sbin/journalctl\n")
	fmt.Fprintf(&script, "cat > /etc/hosts <<'END'\n%sEND\n", bookOf(name, book))
	script.WriteString(l.sshd)
	_, err := l.guests[name].Output(l.t.Context(), kernelclient.Job{Args: []string{"sh", "-euc", script.String()}, Stdin: []byte(kit.Read(l.t, "testdata/systemctl"))})
	kit.Must(l.t, err)
}

// run runs a command line on a host, as root in its home directory, and returns its output and exit code.
func (l *lab) run(ctx context.Context, host, command string, stdin []byte) (string, int, error) {
	if l.debian != nil {
		return l.overSSH(ctx, host, command)
	}
	var out bytes.Buffer
	command = "cd /root || exit\n" + command
	if guest := l.guests[host]; guest != nil {
		job := kernelclient.Job{Args: []string{"sh", "-c", command}, Env: []string{"HOME=/root"}, Stdin: stdin}
		exit, err := guest.Exec(ctx, job, &out, &out)
		return out.String(), exit, err
	}
	h := l.hosts[host]
	if h == nil {
		return "", 0, fmt.Errorf("the lab has no host %s", host)
	}
	cmd := h.command(ctx, "bash", "-c", command) // root's shell on Debian
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(stdin), &out, &out
	cmd.WaitDelay = 10 * time.Second
	err := cmd.Run()
	if errors.Is(err, exec.ErrWaitDelay) {
		return out.String() + "ssh would not return: a process in the background keeps the command's output open\n", 255, nil
	}
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return out.String(), exit.ExitCode(), nil
	}
	return out.String(), 0, err
}

// command is a process on a host.
func (h *labHost) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"--target", strconv.Itoa(h.init), "--mount", "--pid", "--net", "--"}, args...)...)
	cmd.Env = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root"}
	return cmd
}

func TestMain(m *testing.M) {
	kernelclient.Agent(nil) // in a guest this never returns
	m.Run()
	_ = os.RemoveAll(packages.dir) // only temporary files are at stake
}
