package e2e

import (
	"net"
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// The printed command names neither port nor version, and the client chooses version 4.2 by itself.
func TestAMountNeedsNoOptions(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	s := harness.NewSite(t)
	srv := s.Start("plain", "--nfs", net.JoinHostPort(s.Host(), "12049"))
	command := regexp.MustCompile(`mount -t nfs .* /mnt\n`).FindString(srv.Output.String())
	if command != "mount -t nfs -o nosuid,nodev "+s.Host()+":/ /mnt\n" {
		t.Fatalf("it prints %q", command)
	}
	out := harness.RunScript(t, s.Guest(), "mkdir /mnt/plain\n"+strings.Replace(command, "/mnt", "/mnt/plain", 1)+`
echo hello >/mnt/plain/file
grep ' /mnt/plain ' /proc/mounts
umount /mnt/plain`)
	if !strings.Contains(out, "vers=4.2") {
		t.Errorf("the mount is %s", out)
	}
}

// inBackground is a script that starts a server in a guest, and waits until it is ready.
func inBackground(command string) string {
	// By default an idle server wakes a hundred times a second, which is costly in a guest.
	return "GODEBUG=schedtrace=0 " + command + ` >/mnt/server.log 2>&1 &
until grep -qsx ready /mnt/server.log; do
  kill -0 $! || { cat /mnt/server.log; exit 1; }
  sleep 0.1
done
`
}

// plainMount is a script that mounts the server of the guest itself on /mnt/own.
const plainMount = "mkdir -p /mnt/own; mount -t nfs 127.0.0.1:/ /mnt/own; grep ' /mnt/own .*vers=4.2' /proc/mounts\n"

// machineOf boots a machine that runs bfsd itself, and neither rpcbind nor rpc.statd.
func machineOf(t *testing.T, s *harness.Site, kind kernelclient.Kind) (g *kernelclient.Guest, binary string) {
	t.Helper()
	prereq.Kernel(t, kind.Available())
	binary = testbin.Bfsd(t)
	g, err := s.Network.StartGuest(t.Context(), kernelclient.GuestOptions{Kind: kind, Modules: []string{"nfsv4", "loop"}})
	harness.Must(t, err)
	t.Cleanup(func() { _ = g.Close() }) // with its servers
	return g, binary
}

// The README's first mount works with Linux 6.1 and with the newest kernel.
func TestUpIsMountedOnItsOwnMachine(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	for name, kind := range map[string]kernelclient.Kind{"Linux 6.1": kernelclient.UML, "the newest kernel": kernelclient.VM} {
		t.Run(name, func(t *testing.T) {
			if kind == kernelclient.VM {
				tier.Hours(t)
			}
			g, binary := machineOf(t, harness.NewSite(t), kind)
			// bfsd up gives its five processes two minutes to start.
			if err := g.Prefer(); err != nil {
				t.Logf("a busy host may fail this test: %v", err)
			}
			t.Log(harness.RunScript(t, g, inBackground(binary+" up --dir /mnt/data")+plainMount+
				"echo hello >/mnt/own/file; flock /mnt/own/file grep -x hello /mnt/own/file; umount /mnt/own; uname -r"))
		})
	}
}
