package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// upgradeSite is a cluster of four replicas whose programs are replaced while it runs.
type upgradeSite struct {
	*harness.Site
	dir     string
	cluster *config.Cluster
	running []*harness.Server
	gateway *harness.Server
}

func (u *upgradeSite) config() string { return filepath.Join(u.dir, "cluster.toml") }

// run starts a member with the given program.
func (u *upgradeSite) run(program string, args ...string) *harness.Server {
	u.T.Helper()
	args = append([]string{args[0], "--config", u.config()}, args[1:]...)
	return u.Launch(u.Network.Command(context.WithoutCancel(u.T.Context()), program, args...))
}

func (u *upgradeSite) replica(program string, id int) *harness.Server {
	return u.run(program, "replica", "--id", strconv.Itoa(id))
}

func (u *upgradeSite) startGateway(program string) {
	u.T.Helper()
	u.gateway = u.run(program, "gateway", "--key", harness.KeyPath(u.dir, config.FirstGateway), "--nfs", net.JoinHostPort(u.Host(), strconv.Itoa(harness.Port)))
	select {
	case <-u.gateway.Ready:
	case <-u.gateway.Ended:
		u.T.Fatalf("the gateway ended: %v\n%s", u.gateway.Err, u.gateway.Output)
	}
}

// wait runs bfsd wait, as in the guide.
func (u *upgradeSite) wait(ids ...string) {
	u.T.Helper()
	args := []string{"wait", "--config", u.config(), "--timeout", "2m"}
	for _, id := range ids {
		args = append(args, "--id", id)
	}
	if out, err := u.Command(u.T.Context(), args...).CombinedOutput(); err != nil {
		u.T.Fatalf("bfsd wait: %v\n%s", err, out)
	}
}

func (u *upgradeSite) metrics(id int) string {
	u.T.Helper()
	web := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		return u.Network.Dial(ctx, addr)
	}}}
	defer web.CloseIdleConnections()
	req, err := http.NewRequestWithContext(u.T.Context(), http.MethodGet, "http://"+u.cluster.Replicas[id].Status+"/metrics", nil)
	if err != nil {
		u.T.Fatal(err)
	}
	resp, err := web.Do(req)
	if err != nil {
		u.T.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, 1<<22))
	if err != nil {
		u.T.Fatal(err)
	}
	return string(text)
}

// A cluster is upgraded one replica at a time, then the gateway, while a kernel client writes without errors. The new
// release speaks an additional protocol version. A release that has dropped the old version is refused; both sides log
// why, and the others go on.
func TestRollingUpgrade(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	u := &upgradeSite{Site: harness.NewSite(t), dir: filepath.Join(t.TempDir(), "cluster")}
	old := testbin.Bfsd(t)
	next, foreign := testbin.Build(t, testbin.Variant{Release: "v2.0-next", Tag: "bfsd_protocol_5_6"}), testbin.Build(t, testbin.Variant{Release: "v3.0-foreign", Tag: "bfsd_protocol_6"})
	for program, want := range map[string]string{old: "protocol versions 2 to 5\n", next: "bfsd v2.0-next", foreign: "protocol version 6\n"} {
		if out, err := exec.CommandContext(t.Context(), program, "--version").CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("bfsd --version says %s (%v), want %q in it", out, err, want)
		}
	}
	hosts := strings.Join([]string{u.Host(), u.Host(), u.Host(), u.Host()}, ",")
	if out, err := u.Command(t.Context(), "init", "--dir", u.dir, "--durability", "os", "--hosts", hosts).CombinedOutput(); err != nil {
		t.Fatalf("bfsd init: %v: %s", err, out)
	}
	var err error
	if u.cluster, err = config.Load(u.config()); err != nil {
		t.Fatal(err)
	}
	for i := range 4 {
		u.running = append(u.running, u.replica(old, i))
	}
	u.wait()
	u.startGateway(old)
	guest := u.Guest()
	mnt := u.Mount(guest, harness.Port)
	harness.RunScript(t, guest, "echo old >"+mnt+"/note")
	u.bfsd("snapshot create first")
	load := startCopies(u.Site, guest, mnt, "go/ast", "copy")

	for i := range 4 {
		u.running[i].Stop()
		u.running[i] = u.replica(next, i)
		u.wait(strconv.Itoa(i))
		u.bfsd("snapshot create meanwhile")
		harness.RunScript(t, guest, fmt.Sprintf("echo %d >%s/note", i, mnt))
		load.awaitMore()
		u.bfsd("snapshot delete meanwhile")
		if got := u.metrics(i); !strings.Contains(got, `version="v2.0-next"`) {
			t.Errorf("replica %d does not run the new release", i)
		}
	}
	u.gateway.Stop()
	u.startGateway(next)
	n := load.stop()
	load.compare(u.Mount(guest, harness.Port), n)
	t.Logf("%d copies of %s during the upgrade, without an error", n, load.tree)
	if out := harness.RunScript(t, guest, "cat "+mnt+"/.snapshot/first/note"); out != "old\n" {
		t.Errorf("after the upgrade the snapshot has %q", out)
	}
	u.AwaitEqualRoots(u.dir)

	// A release that speaks only the new version gets no link to one that speaks only the old one.
	u.running[2].Stop()
	u.running[2] = u.replica(old, 2)
	u.wait("2")
	u.running[3].Stop()
	u.running[3] = u.replica(foreign, 3)
	for side, want := range map[*harness.Server]string{
		u.running[3]: "this bfsd speaks version 6, the peer another",
		u.running[2]: `peer_speaks=6 this_bfsd_speaks="versions 2 to 5"`,
	} {
		harness.Await(t, "the log to say "+want, func() bool { return strings.Contains(side.Output.String(), want) }, side.Output.String)
	}
	harness.RunScript(t, guest, fmt.Sprintf("echo three > %s/without-3; cat %s/without-3", mnt, mnt))
	u.running[3].Stop()
	u.running[3] = u.replica(next, 3)
	u.wait()
	u.AwaitEqualRoots(u.dir)
}
