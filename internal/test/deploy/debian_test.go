package deploy_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

// debianArchive is the Debian that the lab's hosts boot in make test-hours, which
// download it. Otherwise the hosts have a stand-in for systemd.
const debianArchive = repoDir + "bin/debian.tar"

// bootTimeout bounds the time until all machines accept ssh.
const bootTimeout = 5 * time.Minute

// debian is what the hosts of a lab share if they boot Debian.
type debian struct {
	root  string // a directory with the unpacked archive, which stays as it is
	group string // the control group above those of the machines
	boot  string // testdata/machine
}

func (l *lab) unpackDebian() *debian {
	l.t.Helper()
	_, err := os.Stat(debianArchive)
	prereq.Installed(l.t, "Debian (make bin/debian.tar)", err)
	boot, err := filepath.Abs("testdata/machine")
	kit.Must(l.t, err)
	d := &debian{root: filepath.Join(l.dir, "debian"), group: fmt.Sprintf("bfsd-guide-%d", os.Getpid()), boot: boot}
	kit.Must(l.t, os.Mkdir(d.root, 0o755))
	outputOf(l.t, "tar", "--extract", "--preserve-permissions", "--exclude=./dev/*", "--file", debianArchive, "--directory", d.root)
	l.t.Cleanup(l.removeGroups) // after the machines' end
	return d
}

// install writes what differs between the machines.
func (d *debian) install(l *lab, files, name, book string) {
	l.t.Helper()
	short, _, _ := strings.Cut(name, ".")
	changes := filepath.Join(files, "changes")
	kit.Write(l.t, filepath.Join(changes, "etc/hosts"), bookOf(name, book), 0o644)
	kit.Write(l.t, filepath.Join(changes, "etc/hostname"), short+"\n", 0o644)
	kit.Write(l.t, filepath.Join(changes, "etc/machine-id"), "", 0o444) // systemd makes one
	kit.Write(l.t, filepath.Join(changes, "root/.ssh/authorized_keys"), kit.Read(l.t, l.sshKey()+".pub"), 0o600)
}

// first returns the command that becomes a machine's first process.
func (d *debian) first(files, name string) []string {
	short, _, _ := strings.Cut(name, ".")
	return []string{"sh", d.boot, d.root, files, d.group + "/" + short, short}
}

// bootGuest boots Debian on a guest, whose kernel has an NFS client.
func (l *lab) bootGuest(name, book string) {
	l.t.Helper()
	files := filepath.Join(l.dir, name)
	l.debian.install(l, files, name, book)
	script := "cp -a " + files + " /run/machine\nsetsid unshare " + newMachine + " " + strings.Join(l.debian.first("/run/machine", name), " ") +
		" >/run/machine.log 2>&1 </dev/null &\ntimeout 60 tail -n +1 -f /run/machine.log | grep -m 1 -x booted || { cat /run/machine.log; exit 1; }"
	_, err := l.guests[name].Output(l.t.Context(), kernelclient.Job{Args: []string{"sh", "-c", script}})
	kit.Must(l.t, err)
}

// awaitSystems waits until all machines accept ssh and have started everything.
func (l *lab) awaitSystems() {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), bootTimeout)
	defer cancel()
	for _, name := range l.machines() {
		if name == admin {
			continue
		}
		for {
			conn, err := l.hosts[admin].Dial(ctx, net.JoinHostPort(l.address(name), "22"))
			if err == nil {
				conn.Close()
				break
			}
			select {
			case <-ctx.Done():
				l.t.Fatalf("%s does not accept ssh: %v", name, err)
			case <-time.After(200 * time.Millisecond):
			}
		}
		out, _, err := l.run(ctx, name, "systemctl is-system-running --wait", nil)
		if err != nil {
			l.t.Fatalf("starting %s: %v: %s", name, err, out)
		}
		l.t.Logf("%s: %s", name, strings.TrimSpace(out))
	}
}

// overSSH runs a command line on a machine, as root.
func (l *lab) overSSH(ctx context.Context, host, command string) (string, int, error) {
	out, err := l.hosts[admin].command(ctx, "ssh", "root@"+host, command).CombinedOutput()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return string(out), exit.ExitCode(), nil
	}
	return string(out), 0, err
}

// journals returns the end of every machine's journal about bfsd.
func (l *lab) journals() string {
	var all strings.Builder
	for _, name := range l.machines() {
		if name == admin {
			continue
		}
		out, _, err := l.run(context.WithoutCancel(l.t.Context()), name, "journalctl --no-pager -n 100 -u 'bfsd*' -u mnt-bfsd.mount", nil)
		if err != nil {
			out = err.Error()
		}
		all.WriteString("--- " + name + "\n" + out)
	}
	return all.String()
}

// removeGroups removes the machines' control groups, which outlast their processes. Those end a moment after a machine dies.
func (l *lab) removeGroups() {
	const script = `mount -t cgroup2 none /mnt
[ ! -d "/mnt/$1" ] || until find "/mnt/$1" -depth -type d -exec rmdir {} + 2>/dev/null; do sleep 0.1; done`
	ctx, cancel := context.WithTimeout(context.WithoutCancel(l.t.Context()), 20*time.Second)
	defer cancel()
	if out, err := exec.CommandContext(ctx, "unshare", "--mount", "sh", "-euc", script, "sh", l.debian.group).CombinedOutput(); err != nil {
		l.t.Errorf("removing the control groups of the machines: %v\n%s", err, out)
	}
}
