package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/exit"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/cluster/certs"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netlab"
	"bfsd/internal/test/testcert"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"
	"bfsd/replica/config"
	"bfsd/replica/refusal"
)

// administered is a cluster with a hub and three machines: desk, lap, which is revoked at first,
// and own, of another authority. Replica 3 serves a fourth.
type administered struct {
	*changing
	own   testcert.Cert  // the other authority
	roots *x509.CertPool // what the machines have trusted from the start

	anybody *netlab.Host // has no certificate. The hub would take the site for its own host.
}

// accessFacts say what clients can do, as far as they can do anything.
type accessFacts map[string]string

var firstFacts = accessFacts{
	"desk /home": "writes", "desk /home/ann": "writes", "desk /home/bob": "writes",
	"own /home": "reads", "own /home/ann": "reads", "own /home/bob": "reads",
	"anybody /public": "reads", "desk /public": "reads", "lap /public": "reads", "own /public": "reads",
	"quota /home": "1 MiB", "quota /home/ann": "1 MiB", "quota /home/bob": "1 MiB",
	"client gateway": "accepted", "client hub": "accepted", "client backup": "accepted", "client operator": "accepted",
	"hosts": "files.example", "TLS of replica-3": "serves",
}

var administeredDirs = []string{"/home", "/home/ann", "/home/bob", "/public", "/secret"}

const (
	spareHost    = "192.0.2.1" // a second address in the site's namespace
	publicExport = "[[export]]\npath = '/public'\nread_only = true\nfront_ends = ['hub']\n" + forEverybody
	forEverybody = "machines = ['0.0.0.0/0', '::/0']\n"
)

func newAdministered(t *testing.T) *administered {
	c := &administered{changing: newChanging(newCluster(harness.NewSite(t))), own: testcert.Authority(t), roots: x509.NewCertPool()}
	kit.Output(t, c.Program(t.Context(), "ip", "address", "add", spareHost, "dev", "lo"))
	c.init("--gateways", "gateway,hub")
	c.addLab()
	c.anybody = c.hostAt(c.machines(1))
	harness.CheckpointFrequently(t, c.dir)
	c.startMembers()
	c.startHub()
	client := c.Library(c.nfs)
	for _, dir := range administeredDirs {
		above, err := client.Mount(t.Context(), filepath.Dir(dir))
		c.must(err)
		_, err = client.Mkdir(t.Context(), above, filepath.Base(dir), forAllUsers)
		c.must(err)
	}
	c.must(os.Mkdir(filepath.Dir(c.machineFiles("own")), 0o700))
	c.own.Issue(t, "own", 24*time.Hour).Write(t, c.machineFiles("own"))
	for _, line := range []string{
		"tls enable hub files.example",
		"machine add desk --export /home", "machine add lap --export /secret", "machine remove lap",
		"machine add own --export /home --read-only --certificate " + c.machineFiles("own") + ".crt",
		"tls enable replica-3 files.example", "machine add direct --export /secret --front-end replica-3",
		"quota set --export /home --max-bytes 1MiB",
	} {
		c.bfsd(line)
	}
	editPolicy(`\z`, "\n"+publicExport)(c)
	c.must(os.Rename(filepath.Join(c.dir, "replica-3/tls"), filepath.Join(c.members[c.file().Replicas[3].Peer].Cmd.Dir, "replica-3/tls")))
	c.roots.AppendCertsFromPEM([]byte(kit.Read(t, c.hubFile("tls/ca.crt"))))
	c.trustOwnAuthority()
	return c
}

func (c *administered) client(name string) *config.Client {
	found, err := operator.Client(c.file(), name)
	c.must(err)
	return found
}

func (c *administered) hub() *config.Client { return c.client("hub") }

func (c *administered) startHub() { c.startGateway(c.hub().ID) }

func (c *administered) hubFile(name string) string {
	return filepath.Join(clusterdir.Client(c.dir, c.hub()), name)
}

func (c *administered) authority() string {
	return filepath.Join(clusterdir.Client(c.dir, c.client("operator")), "authority")
}

func (c *administered) machineFiles(name string) string {
	return filepath.Join(c.dir, "machine-"+name, "machine")
}

func (c *administered) trustOwnAuthority() {
	kit.Write(c.T, c.hubFile("tls/ca.crt"), kit.Read(c.T, filepath.Join(c.authority(), "ca.crt"))+c.own.PEM(), 0o644)
}

// connect returns nil if the front end lets the machine wait. A refusal fails the test.
func (c *administered) connect(addr, machine string) *tls.Conn {
	c.T.Helper()
	ctx, options := kit.Within(c.T, harness.Patience), &tls.Config{RootCAs: c.roots, ServerName: "files.example"}
	dial := c.anybody.Dial
	if machine != "anybody" {
		dial = c.Dial
		own, err := tls.LoadX509KeyPair(c.machineFiles(machine)+".crt", c.machineFiles(machine)+".key")
		c.must(err)
		options.Certificates = []tls.Certificate{own}
	}
	nc, err := dial(ctx, addr)
	c.must(err)
	conn, err := rpc.StartTLS(ctx, nc, nfs3.Program, nfs3.Version, options)
	if errors.Is(err, io.EOF) {
		err = nc.Close()
	}
	c.must(err)
	return conn
}

func (c *administered) facts() accessFacts {
	quotas := func() string { return c.types("quota show --json") }
	harness.Await(c.T, "the count that follows a change of exports", func() bool { return strings.Contains(quotas(), `"counting": false`) }, quotas)
	facts := accessFacts{"TLS of replica-3": "waits"}
	if conn := c.connect(c.file().Replicas[3].NFS, "direct"); conn != nil {
		facts["TLS of replica-3"] = "serves"
		conn.Close()
	}
	for _, machine := range []string{"desk", "lap", "own", "anybody"} {
		if conn := c.connect(c.nfs, machine); conn != nil {
			hosts := certs.Hosts(conn.ConnectionState().PeerCertificates[0])
			slices.Sort(hosts)
			facts["hosts"] = strings.Join(hosts, " ")
			c.tryDirectories(facts, machine, nfsclient.New(conn).As(0, 0))
		}
	}
	var listed struct{ Keys []struct{ Name string } }
	c.must(json.Unmarshal([]byte(c.types("key show --json")), &listed))
	for _, key := range listed.Keys {
		facts["client "+key.Name] = "accepted"
	}
	return facts
}

func (c *administered) tryDirectories(facts accessFacts, machine string, client *nfsclient.Client) {
	defer client.Close()
	ctx := kit.Within(c.T, harness.Patience)
	for _, dir := range administeredDirs {
		root, err := client.Mount(ctx, dir)
		if errors.As(err, new(*nfsclient.MountError)) {
			continue
		}
		c.must(err)
		facts[machine+" "+dir] = "reads"
		if _, err := client.WriteFile(ctx, root, fmt.Sprint(time.Now().UnixNano()), nil, 0o644); err == nil {
			facts[machine+" "+dir] = "writes"
		}
		space, err := client.FSStat(ctx, root)
		c.must(err)
		if mib := space.TBytes >> 20; mib <= 2 {
			facts["quota "+dir] = fmt.Sprint(mib, " MiB")
		}
	}
}

// keepKey copies a client's key and cluster.toml. refused checks that the replicas no longer accept
// that key. Call it while the client is stopped: they would refuse a rival, too.
func (c *administered) keepKey(name string) (refused func()) {
	dir := c.T.TempDir()
	kit.Output(c.T, exec.Command("cp", "-p", c.config(), filepath.Join(clusterdir.Client(c.dir, c.client(name)), "key"), dir))
	return func() {
		cmd := c.Command(c.T.Context(), "snapshot", "list", "--config", filepath.Join(dir, "cluster.toml"), "--key", filepath.Join(dir, "key"))
		out, err := harness.CombinedOutput(c.T, cmd)
		if cmd.ProcessState.ExitCode() != exit.Failure || !strings.Contains(out, refusal.ErrKeyRefused.Error()) {
			c.T.Errorf("with the old key of %s: %v, want a refusal:\n%s", name, err, out)
		}
	}
}

// replaceByInit gives the hub and replica 2 new keys, and restarts all members.
func (c *administered) replaceByInit() string {
	refused := c.keepKey("hub")
	said := c.bfsd("key replace hub") + c.Run("init", "--dir", c.dir, "--replace", "2")
	c.gateway.Stop()
	for _, r := range c.file().Replicas {
		c.members[r.Peer].Stop()
		dir := c.members[r.Peer].Cmd.Dir
		if r.ID == 2 {
			dir = c.carry(clusterdir.Replica(c.dir, r.ID))
		}
		kit.Output(c.T, exec.Command("cp", c.config(), dir))
		c.startMember(fmt.Sprint(r.ID), r.Peer, dir)
	}
	c.wait()
	refused()
	c.startHub()
	return said
}

// rebuildHub replaces the operator's key, and the hub's machine with all its files.
func (c *administered) rebuildHub() string {
	hubRefused, operatorRefused := c.keepKey("hub"), c.keepKey("operator")
	c.gateway.Kill()
	c.must(os.RemoveAll(c.hubFile(".")))
	said := c.bfsd("key replace operator") + c.bfsd("key replace hub")
	hubRefused()
	operatorRefused()
	c.startHub()
	c.certifyHub(regexp.MustCompile(`tls enable .*`).FindString(said))
	return said
}

// certifyHub gives a new hub its files. Machines must wait until it has all of them.
func (c *administered) certifyHub(command string) {
	if c.connect(c.nfs, "own") != nil {
		c.T.Fatal("the new hub has a certificate already")
	}
	if said := c.bfsd(command); c.connect(c.nfs, "own") != nil || !strings.Contains(said, "certified own") {
		c.T.Fatalf("the hub takes a machine of another authority for a stranger, or nobody is told:\n%s", said)
	}
	c.trustOwnAuthority()
}

// restoreBackup goes on with a new cluster, as bfsd backup restore advises.
func (c *administered) restoreBackup() string {
	archive, authority := filepath.Join(c.T.TempDir(), "backup.tar"), c.authority()
	machines, err := filepath.Glob(filepath.Join(c.dir, "machine-*"))
	c.must(err)
	c.bfsd("backup create --output", archive)
	c.gateway.Stop()
	for _, r := range c.file().Replicas {
		c.members[r.Peer].Kill()
	}
	c.dir = filepath.Join(c.T.TempDir(), "restored")
	restore := []string{"backup", "restore", archive, "--no-trust", "--gateways", "hub,third", "--machines", "lap,own,direct", "--nfs-clients", c.anybody.Address.String()}
	said := c.Run(append(restore, c.Placement(c.dir)...)...)
	kit.Output(c.T, exec.Command("cp", "-a", authority, c.authority()))
	kit.Output(c.T, exec.Command("cp", append([]string{"-a", "-t", c.dir}, machines...)...))
	for _, r := range c.file().Replicas {
		c.startMember(fmt.Sprint(r.ID), r.Peer, c.dir)
	}
	c.wait()
	c.startHub()
	c.certifyHub("tls enable hub files.example")
	return said
}
