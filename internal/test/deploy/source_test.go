package deploy_test

import (
	"bufio"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// The README's first command leads from the address of a repository to a cluster that can be mounted, and its second one mounts it as the
// first one says.
func TestFirstCommandsOfTheReadme(t *testing.T) {
	tier.Long(t)
	prereq.Kernel(t, netns.Available())
	commands := shellBlock.FindAllStringSubmatch(kit.Read(t, repoDir+"README.md"), 2)
	if len(commands) != 2 || !strings.Contains(commands[0][1], " URL ") || !strings.HasPrefix(commands[1][1], "mount ") {
		t.Fatalf("the README does not begin with a command that builds and runs, and one that mounts: %q", commands)
	}
	ns, err := netns.New(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Close()
	if err := ns.IP(t.Context(), "link set lo up"); err != nil {
		t.Fatal(err)
	}
	dir := workplace(t)
	cmd := ns.Command(t.Context(), "sh", "-c", strings.Replace(commands[0][1], " URL ", " 'file://"+sourceTree(t, t.TempDir())+"' ", 1))
	cmd.Dir, cmd.Env = dir, append(os.Environ(), quickBuild, "MAKEFLAGS=")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C reaches all processes of a terminal
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	for lines := bufio.NewScanner(stdout); lines.Scan() && lines.Text() != "ready"; {
		said.WriteString(lines.Text() + "\n")
	}
	if mount := strings.TrimSpace(commands[1][1]); !strings.Contains(said.String(), mount+"\n") {
		t.Errorf("it does not print the README's %s:\n%s", mount, &said)
	}
	address := regexp.MustCompile(`^mount -t nfs -o nosuid,nodev (127\.0\.0\.1):/ `).FindStringSubmatch(commands[1][1])
	if address == nil {
		t.Fatalf("the README's mount command is %s", commands[1][1])
	}
	conn, err := ns.Dial(t.Context(), address[1]+":2049") // where mount looks
	if err != nil {
		t.Fatal(err)
	}
	c := nfsclient.New(conn)
	if _, err := c.Mount(t.Context(), "/"); err != nil {
		t.Error(err)
	}
	c.Close()
	if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGINT); err != nil {
		t.Error(err)
	}
	_ = cmd.Wait() // make fails when it is interrupted
	if _, err := os.Stat(filepath.Join(dir, "bfsd/bfsd-data/cluster.toml")); err != nil {
		t.Error(err)
	}
}
