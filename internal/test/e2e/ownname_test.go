package e2e

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/netlab"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// Debian's installer gives a machine's own name the address 127.0.1.1 in /etc/hosts. Replicas on four such machines reach each other.
func TestReplicasWhoseOwnNamesAreLoopbackReachEachOther(t *testing.T) {
	tier.Slow(t)
	takeTurn(t)
	prereq.Kernel(t, netns.Available())
	lab, err := netlab.New(t.Context(), netip.MustParsePrefix("10.7.0.1/24"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := lab.Close(); err != nil {
			t.Error("closing the lab:", err)
		}
	})
	s := harness.Local(t)
	tmp := t.TempDir()
	dir := filepath.Join(tmp, "cluster")
	var hosts []*netlab.Host
	var names []string
	book := "127.0.0.1 localhost\n"
	for i := range 4 {
		host, err := lab.AddHost(t.Context(), netip.AddrFrom4([4]byte{10, 7, 0, byte(11 + i)}))
		if err != nil {
			t.Fatal(err)
		}
		hosts = append(hosts, host)
		names = append(names, fmt.Sprintf("m%d.example", i))
		book += host.Address.String() + " " + names[i] + "\n"
	}
	// on prepares a bfsd process on a host that has this /etc/hosts.
	on := func(host *netlab.Host, book string, args ...string) *exec.Cmd {
		t.Helper()
		file := filepath.Join(tmp, "hosts-"+host.Address.String())
		if err := os.WriteFile(file, []byte(book), 0o600); err != nil {
			t.Fatal(err)
		}
		bfsd := s.Command(t.Context(), args...)
		cmd := host.Command(context.WithoutCancel(t.Context()), "unshare", append([]string{"--mount", "sh", "-euc", `mount --bind "$0" /etc/hosts; exec "$@"`, file}, bfsd.Args...)...)
		cmd.Env = bfsd.Env
		return cmd
	}
	if out, err := on(lab.Hub(), book, "init", "--dir", dir, "--hosts", strings.Join(names, ",")).CombinedOutput(); err != nil {
		t.Fatalf("bfsd init: %v: %s", err, out)
	}
	file := filepath.Join(dir, "cluster.toml")
	for i, host := range hosts {
		own := strings.Replace(book, host.Address.String(), "127.0.1.1", 1)
		s.Launch(on(host, own, "replica", "--config", file, "--id", strconv.Itoa(i)))
	}
	out, err := harness.CombinedOutput(t, on(lab.Hub(), book, "wait", "--config", file))
	if err != nil {
		t.Errorf("the replicas do not reach each other: %v: %s", err, out)
	}
}
