package e2e

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testcert"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"
	"bfsd/replica/config"
)

// hub is the gateway that docs/tls.md adds to a new cluster.
const hub = config.FirstGateway + 3

// tlsPage returns the commands of docs/tls.md that have a label.
func tlsPage(t *testing.T, label string) string {
	t.Helper()
	found := regexp.MustCompile("(?s)<!-- test: " + label + " -->\n```sh\n(.*?)```").FindStringSubmatch(kit.Read(t, "../../../docs/tls.md"))
	if found == nil {
		t.Fatalf("docs/tls.md has no commands %q", label)
	}
	return strings.ReplaceAll(found[1], "10.0.0.5", kernelclient.Address)
}

// types runs commands of docs/tls.md in the operator's directory.
func (c *cluster) types(t *testing.T, label string) string {
	t.Helper()
	cmd := c.Program(t.Context(), "sh", "-euc", fmt.Sprintf("bfsd() { %s \"$@\"; }\n%s", c.program, tlsPage(t, label)))
	cmd.Dir = c.dir
	return kit.Output(t, cmd)
}

// capture records the TCP segments of port 2049 at a site, and returns what has come so far.
func capture(t *testing.T, s *harness.Site) (take func() []byte) {
	t.Helper()
	var socket int
	kit.Must(t, s.Network.Namespace().Do(func() (err error) {
		const everything = unix.ETH_P_ALL << 8 // in network order
		socket, err = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, everything)
		return err
	}))
	t.Cleanup(func() { unix.Close(socket) })
	kit.Must(t, unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 256<<20))
	return func() (all []byte) {
		packet := make([]byte, 1<<17)
		for n, err := unix.Read(socket, packet); err == nil; n, err = unix.Read(socket, packet) {
			const plainIPv4, protocol, ports = 0x45, 9, 20
			ours := binary.BigEndian.Uint16(packet[ports:]) == harness.Port || binary.BigEndian.Uint16(packet[ports+2:]) == harness.Port
			if packet[0] == plainIPv4 && packet[protocol] == unix.IPPROTO_TCP && ours {
				all = append(all, packet[:n]...)
			}
		}
		if stats, err := unix.GetsockoptTpacketStats(socket, unix.SOL_PACKET, unix.PACKET_STATISTICS); err != nil || stats.Drops > 0 {
			t.Fatalf("the capture is incomplete: %+v, %v", stats, err)
		}
		return all
	}
}

// tlsMachine is a machine with Linux 6.12 and tlshd, and its cluster.
type tlsMachine struct {
	*ownMachine
	certs string // the directory of the hub's certificate
}

const tlshd = "/var/cache/bfsd-tests/tlshd/tlshd"

func newTLSMachine(t *testing.T, c *cluster) tlsMachine {
	prereq.Program(t, tlshd)
	prereq.Kernel(t, kernelclient.VM.Available())
	g, err := c.Network.StartGuest(t.Context(), kernelclient.GuestOptions{Kind: kernelclient.VM, Modules: []string{"nfsv4", "tls", "gcm", "ghash-generic", "overlay"}})
	c.must(err)
	t.Cleanup(func() { _ = g.Close() }) // with its mounts
	own := &ownMachine{lockClient: &lockClient{Guest: g, t: t, version: 4}, t: t, c: c, holder: "/run/holder"}
	own.run(fmt.Sprintf(`mkdir /run/upper /run/work /run/other /run/a /run/b /run/files
mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work etc /etc
echo %s files.example >/etc/hosts`, c.Host()))
	return tlsMachine{own, filepath.Join(filepath.Dir(harness.KeyPath(c.dir, hub)), "tls")}
}

// follow runs the commands of machine add in a text. The guest has no systemd, and needs its /mnt.
// tlshd takes requests once it has a netlink socket.
func (m tlsMachine) follow(dir, text, point string) {
	commands := strings.Join(regexp.MustCompile(`(?m)^ *(mkdir|cp|mount) .*\n`).FindAllString(text, -1), "")
	m.run(fmt.Sprintf(`listens() { awk '$2 == 16 && $4 != "00000000" { found = 1 } END { exit !found }' /proc/net/netlink; }
systemctl() {
  [ $1 = restart ] || return 0
  if [ -f /run/tlshd.pid ]; then kill -9 $(cat /run/tlshd.pid); while listens; do sleep 0.1; done; fi
  %s -s >/run/tlshd.log 2>&1 &
  echo $! >/run/tlshd.pid
  until listens; do kill -0 $!; sleep 0.1; done
}
cd %s
%s`, tlshd, dir, strings.ReplaceAll(commands, " /mnt\n", " "+point+"\n")))
}

func (m tlsMachine) refused(script string) {
	m.t.Helper()
	if out := m.run("{ " + script + "; } 2>&1 && echo succeeds || true"); strings.Contains(out, "succeeds") {
		m.t.Errorf("%s succeeds", script)
	}
}

func (m tlsMachine) awaitLog(text string, times int) {
	m.t.Helper()
	log := m.c.gateway.Output
	harness.Await(m.t, "the log to say "+text, func() bool { return strings.Count(log.String(), text) >= times }, log.String)
}

// The machine follows docs/tls.md. It also mounts a replica in the clear, as another client.
func TestLinuxMountsWithTLS(t *testing.T) {
	tier.Long(t)
	c := newCluster(harness.NewSite(t))
	c.nfs = "127.0.0.1:12049"
	c.init().start().mountable()
	m := newTLSMachine(t, c)
	m.run(fmt.Sprintf("mount -t nfs -o port=%d,actimeo=0 files.example:/ /run/other; mkdir -m 777 /run/other/home /run/other/open", harness.ReplicaNFSPort(t, c.dir, 0)))

	c.types(t, "front end")
	c.nfs = c.Addr(harness.Port)
	c.startGateway(hub)
	printed := c.types(t, "admit")
	page := tlsPage(t, "machine")
	for line := range strings.Lines(page) {
		if !strings.Contains(printed, line) {
			t.Errorf("machine add does not print %q:\n%s", line, printed)
		}
	}
	m.follow(c.dir, page, "/run/files")

	for _, step := range []struct {
		name string
		run  func(tlsMachine)
	}{
		{"the wire", showsNothingOnTheWire},
		{"a restart", keepsLockAndDataAcrossARestart},
		{"revocation", isRevoked},
		{"other authorities", needsAValidCertificate},
	} {
		passed := t.Run(step.name, func(t *testing.T) {
			m.t = t
			step.run(m)
		})
		m.t = t
		if !passed {
			t.Fatalf("%s\n%s", c.gateway.Output, m.run("tail /run/tlshd.log; dmesg | tail"))
		}
	}
}

func showsNothingOnTheWire(m tlsMachine) {
	address := m.run("ip -4 -o address show eth0 | awk '{ print $4 }' | cut -d / -f 1")
	m.c.SetExports(m.c.dir, m.c.bfsd("export-policy show")+fmt.Sprintf("[[export]]\npath = '/open'\nfront_ends = ['hub']\nmachines = [%q]\n", address))
	take := capture(m.t, m.c.Site)
	use := func(dir, word string) (visible bool) {
		m.run(fmt.Sprintf("cd %s; yes %[2]s | head -c 300K >/run/sent; cp /run/sent %[2]s; dd if=%[2]s iflag=direct bs=1M status=none | cmp - /run/sent; ls", dir, word))
		wire := take()
		if len(wire) < 600<<10 {
			m.t.Errorf("%s: only %d bytes were captured", word, len(wire))
		}
		return bytes.Contains(wire, []byte(word))
	}
	m.run("umount /run/other; mount -t nfs files.example:/open /run/a")
	if !use("/run/a", "said-in-the-clear") {
		m.t.Error("the capture misses what is sent in the clear")
	}
	m.run("mount -t nfs -o xprtsec=tls files.example:/open /run/b") // beside the mount in the clear
	if use("/run/b", "said-by-tls") || use("/run/files", "said-by-mtls") {
		m.t.Error("a file's name or content is on the wire")
	}
	m.run(fmt.Sprintf("umount /run/a /run/b; mount -t nfs -o port=%d,actimeo=0 files.example:/ /run/other", harness.ReplicaNFSPort(m.t, m.c.dir, 0)))
	m.refused("mount -t nfs -o retry=0,vers=4.2 files.example:/home /run/a")
	m.refused("mount -t nfs -o retry=0,vers=4.2,xprtsec=tls files.example:/home /run/a")
}

// The front end comes back as on a new machine: without its certificate, or a memory of it.
func keepsLockAndDataAcrossARestart(m tlsMachine) {
	m.hold("/run/files/locked")
	m.run("mkfifo /run/wrote /run/go")
	// Closing any copy of the descriptor would flush the file.
	m.tell("{ echo unsynced; : </run/wrote; : </run/go; sync /run/files/locked; echo $? >/run/synced; } >&9 & true")
	m.run(": >/run/wrote")
	m.c.gateway.Kill()
	if m.run("cat /run/other/home/locked") != "" {
		m.t.Fatal("the data have been written too early for this test")
	}
	m.c.must(os.Rename(m.certs, m.certs+".away"))
	m.c.must(os.Remove(m.certs + "-offered"))
	m.c.startGateway(hub)
	m.run(": >/run/go")
	m.awaitLog("TLS handshake: there is no valid certificate", 2)
	m.c.must(os.Rename(m.certs+".away", m.certs))
	m.tell("wait")
	if got := m.run("cat /run/synced /run/other/home/locked"); got != "0\nunsynced" {
		m.t.Errorf("the result of the sync, and the file: %q", got)
	}
	m.refused("flock -n /run/other/home/locked true")

	m.c.gateway.Stop()
	m.c.startGateway(hub, "--tls", "required")
	if m.tell("echo more >&9 && sync /run/files/locked") != "succeeds" {
		m.t.Error("a write under the lock fails after an orderly restart")
	}
	m.refused("flock -n /run/other/home/locked true")
	m.refused("mount -t nfs -o retry=0,vers=4.2 files.example:/open /run/a")
}

func isRevoked(m tlsMachine) {
	if status := m.c.bfsd("status"); !strings.Contains(status, "client hosts with certificates: desk") {
		m.t.Errorf("the status does not name the machine:\n%s", status)
	}
	m.c.types(m.t, "revoke")
	m.refused("cat /run/files/said-by-mtls")
	m.refused("touch /run/files/late")
	m.run("timeout 60 sh -c 'until flock -n /run/other/home/locked true; do sleep 0.5; done'")
	m.killHolder()
	m.run("umount -l /run/files")
	if all := m.c.gateway.Output.String() + m.c.bfsd("export-policy show") + m.c.bfsd("status", "--json"); regexp.MustCompile(`\bff0[01]:`).MatchString(all) {
		m.t.Errorf("people see the address of a key:\n%s", all)
	}
}

func needsAValidCertificate(m tlsMachine) {
	const mount = "mount -t nfs -o retry=0,vers=4.2,xprtsec=mtls files.example:/home /run/a"
	own := testcert.Authority(m.t)
	valid := own.Issue(m.t, "laptop", 24*time.Hour)
	install := func(c testcert.Cert) string {
		stem := filepath.Join(m.t.TempDir(), "machine")
		c.Write(m.t, stem)
		m.run("cp " + stem + ".* /etc/bfsd/machine/")
		return stem + ".crt"
	}
	authorities := filepath.Join(m.certs, "ca.crt")
	kit.Write(m.t, authorities, kit.Read(m.t, authorities)+own.PEM(), 0o644)
	m.c.bfsd("machine add", "laptop", "--export", "/home", "--certificate", install(valid))
	m.run(mount + "; grep -q unsynced /run/a/locked; umount /run/a")
	if found := m.c.bfsd("doctor"); !strings.Contains(found, "machine laptop: its certificate expires") {
		m.t.Errorf("doctor does not warn:\n%s", found)
	}
	for reason, bad := range map[string]testcert.Cert{
		"has expired":       own.Renew(m.t, valid, -time.Hour),
		"unknown authority": testcert.Authority(m.t).Renew(m.t, valid, time.Hour),
	} {
		install(bad)
		m.refused(mount)
		m.awaitLog(reason, 1)
	}
}

// BenchmarkReadByTLS compares the gateway's processor time for a large read with TLS and without.
func BenchmarkReadByTLS(b *testing.B) {
	const size = 256 << 20 // more than the gateway keeps of a stream
	c := newCluster(harness.Local(b)).init().start()
	c.bfsd("tls enable", "gateway", c.Host())
	root, plain := c.MountLibrary(c.nfs)
	_, err := plain.WriteFile(b.Context(), root, "large", bytes.Repeat([]byte("bfsd"), size/4), 0o644)
	c.must(err)
	file, err := plain.Lookup(b.Context(), root, "large")
	c.must(err)
	nc, err := c.Dial(b.Context(), c.nfs)
	c.must(err)
	nc, err = rpc.StartTLS(b.Context(), nc, nfs3.Program, nfs3.Version, &tls.Config{InsecureSkipVerify: true})
	c.must(err)
	sealed := nfsclient.New(nc).As(0, 0)
	defer sealed.Close()
	var spent [2]float64
	for b.Loop() {
		for i, client := range []*nfsclient.Client{plain, sealed} {
			spent[i] -= processorTime(b, c.gateway.Cmd.Process.Pid)
			data, err := client.ReadFile(b.Context(), file.Object)
			if err != nil || len(data) != size {
				b.Fatalf("%d bytes, %v", len(data), err)
			}
			spent[i] += processorTime(b, c.gateway.Cmd.Process.Pid)
		}
	}
	b.ReportMetric(spent[0]*1000/float64(b.N*size>>20), "plain-ms/MiB")
	b.ReportMetric(spent[1]/spent[0], "tls/plain")
}
