package e2e

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/cluster/certs"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/testcert"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"
)

// hubCluster runs the hub of docs/tls.md, and has the directories /home and /secret.
type hubCluster struct {
	*cluster
	certs string // the hub's
}

// forAllUsers makes a directory in which only the export policy can refuse a squashed root.
var forAllUsers = nfs3.Sattr{Mode: new(uint32(0o777))}

func newHubCluster(t *testing.T) hubCluster {
	c := newCluster(harness.NewSite(t))
	c.nfs = "127.0.0.1:12049"
	c.init().start()
	root, client := c.MountLibrary(c.nfs)
	for _, name := range []string{"home", "secret"} {
		_, err := client.Mkdir(t.Context(), root, name, forAllUsers)
		c.must(err)
	}
	c.types(t, "front end")
	c.nfs = c.Addr(harness.Port)
	c.startGateway(hub)
	return hubCluster{c, filepath.Join(filepath.Dir(harness.KeyPath(c.dir, hub)), certs.Dir)}
}

// attempt runs an operator's command that may fail.
func (c hubCluster) attempt(command string, args ...string) (string, error) {
	line := append(append(strings.Fields(command), args...), "--config", c.config())
	return harness.CombinedOutput(c.T, c.Command(c.T.Context(), line...))
}

// write makes a file through the hub, with the files that machine add has written.
func (c hubCluster) write(machine, dir string) error {
	ctx, stem := kit.Within(c.T, harness.Patience), filepath.Join(c.dir, "machine-"+machine, "machine")
	own, err := tls.LoadX509KeyPair(stem+".crt", stem+".key")
	c.must(err)
	nc, err := c.Dial(ctx, c.nfs)
	c.must(err)
	nc, err = rpc.StartTLS(ctx, nc, nfs3.Program, nfs3.Version, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{own}})
	c.must(err)
	client := nfsclient.New(nc).As(0, 0)
	defer client.Close()
	root, err := client.Mount(ctx, dir)
	if err == nil {
		_, err = client.WriteFile(ctx, root, fmt.Sprint(time.Now().UnixNano()), []byte("x"), 0o644)
	}
	return err
}

// restore sets a policy that show has printed earlier, with today's version.
func (c hubCluster) restore(policy string) (string, error) {
	version := regexp.MustCompile(`(?m)^version = \d+`)
	policy = version.ReplaceAllString(policy, version.FindString(c.bfsd("export-policy show")))
	return c.attempt("export-policy set", kit.Write(c.T, filepath.Join(c.T.TempDir(), "policy.toml"), policy, 0o644))
}

func TestDoctorsAdviceGivesAMachineNoMoreRights(t *testing.T) {
	tier.Check(t)
	c := newHubCluster(t)
	c.bfsd("tls enable replica-0 replica.example")
	c.bfsd("machine add desk --export /home --read-only")
	advice := regexp.MustCompile(`\(bfsd (machine add [^)]*)\)`).FindStringSubmatch(c.bfsd("doctor"))
	if advice == nil {
		t.Fatal("doctor gives no advice")
	}
	if out, err := c.attempt("machine add desk --front-end hub"); err == nil {
		t.Errorf("a known machine gets / by default:\n%s", out)
	}
	out, _ := c.attempt(strings.NewReplacer("NAME", "desk", "GATEWAY", "hub", "PATH", "/home").Replace(advice[1]))
	if c.write("desk", "/secret") == nil {
		t.Errorf("desk could only read /home, and writes in /secret after %q:\n%s", advice[1], out)
	}
	if found := c.bfsd("doctor"); strings.Contains(found, advice[0]) {
		t.Errorf("the advice has not ended the warning:\n%s", found)
	}
}

// Repeating machine add is the only way to see the mount command again, and to renew a certificate.
func TestMachineAddSaysThatItLiftsALimit(t *testing.T) {
	tier.Check(t)
	c := newHubCluster(t)
	c.bfsd("machine add desk --export /home")
	limited := c.bfsd("machine add desk --export /home --read-only --squash all")
	if c.write("desk", "/home") == nil {
		t.Fatal("desk writes in spite of --read-only")
	}
	if again := c.bfsd("machine add desk --export /home"); !strings.Contains(again, "more than before") || strings.Contains(limited, "more than before") {
		t.Errorf("desk may now write, after --read-only --squash all:\n%s", again)
	}
}

func TestSavedPolicyBringsAMachineBack(t *testing.T) {
	tier.Check(t)
	c := newHubCluster(t)
	without := c.bfsd("export-policy show")
	c.bfsd("machine add desk --export /")
	saved := c.bfsd("export-policy show")
	for _, policy := range []string{without, saved} {
		if out, err := c.restore(policy); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	c.must(c.write("desk", "/home"))
	c.bfsd("machine remove desk")
	if out, err := c.restore(saved); err == nil {
		t.Errorf("an old policy brings a revoked machine back:\n%s", out)
	}
}

func TestMachinesOutlastTheirGateway(t *testing.T) {
	tier.Slow(t)
	c := newHubCluster(t)
	c.bfsd("machine add desk --export /home")
	c.bfsd("machine add lap --export /home --read-only")
	out := c.bfsd("gateway remove hub")
	policy := c.bfsd("export-policy show")
	for _, name := range []string{"desk", "lap"} {
		if !strings.Contains(policy, name) {
			t.Errorf("the key of %s has left the policy:\n%s%s", name, out, policy)
		}
	}
}

func TestMachineAddSaysThatAFrontEndHasNoCertificate(t *testing.T) {
	tier.Check(t)
	c := newHubCluster(t)
	c.bfsd("gateway remove hub")
	c.gateway.Stop()
	c.bfsd("gateway add hub")
	c.startGateway(hub + 1)
	if out, err := c.attempt("machine add desk --export /home"); err == nil && !strings.Contains(out, "tls enable") {
		t.Errorf("the new hub has no certificate, so this mount is refused:\n%s", out)
	}
	c.bfsd("gateway add plain")
	if out, err := c.attempt("machine add lap --export /home --front-end plain"); err == nil && !strings.Contains(out, "tls enable") {
		t.Errorf("plain has no certificate, so this mount is refused:\n%s", out)
	}
	own := filepath.Join(t.TempDir(), "own")
	testcert.Authority(t).Issue(t, "own", time.Hour).Write(t, own)
	c.bfsd("machine add own --export / --front-end plain --certificate", own+".crt")
	if out := c.bfsd("machine add own --export /home --front-end plain"); strings.Contains(out, "tls enable") {
		t.Errorf("this advice would replace a certificate of the operator's own authority:\n%s", out)
	}
}

func TestMachineAddSaysThatAReplicaIsOnLoopback(t *testing.T) {
	tier.Check(t)
	c := newCluster(harness.Local(t)).init().start()
	c.bfsd("tls enable replica-0 files.example")
	if out := c.bfsd("machine add desk --export /"); !strings.Contains(out, "other machines") && !strings.Contains(out, "loopback") {
		t.Errorf("replica 0 listens at %s, so no other machine can run this:\n%s", c.file().Replicas[0].NFS, out)
	}
}

func TestMachineAddRefusesCertificatesOfOthers(t *testing.T) {
	tier.Slow(t)
	c := newHubCluster(t)
	for name, file := range map[string]string{"authority": certs.AuthorityFile, "server": certs.CertFile} {
		if out, err := c.attempt("machine add", name, "--export", "/home", "--certificate", filepath.Join(c.certs, file)); err == nil {
			t.Errorf("the hub's %s passes for a machine's certificate:\n%s", file, out)
		}
	}
}

// Every front end without a certificate hangs up, so only the export policy tells which one needs it.
func TestDoctorAsksForTLSWhereMachinesMount(t *testing.T) {
	tier.Long(t)
	c := newHubCluster(t)
	c.bfsd("machine add desk --export /")
	c.gateway.Stop()
	c.bfsd("gateway add plain --export /")
	c.startGateway(hub + 1)
	listed := regexp.MustCompile(fmt.Sprintf(`"id": *%d\b`, hub+1))
	harness.Await(t, "the replicas to list the gateway", func() bool {
		return len(listed.FindAllString(c.bfsd("status --json"), -1)) >= c.file().N()
	}, c.gateway.Output.String)
	found, _ := c.attempt("doctor --timeout 1m")
	if log := c.gateway.Output.String(); strings.Contains(found, "TLS of plain") || strings.Contains(log, "TLS handshake") {
		t.Errorf("nobody mounts this gateway with TLS:\n%s\n%s", found, log)
	}

	// With the operator's own authority, bfsd keeps no copy of the gateway's certificate.
	own := filepath.Join(t.TempDir(), "own")
	testcert.Authority(t).Issue(t, "own", time.Hour).Write(t, own)
	c.bfsd("machine add own --export / --front-end plain --certificate", own+".crt")
	found, _ = c.attempt("doctor --timeout 1m")
	if !regexp.MustCompile(`(?m)^warning +TLS of plain.*without a valid certificate`).MatchString(found) {
		t.Errorf("the machine's mounts wait, but doctor says:\n%s", found)
	}
}

// The next start of the hub makes every mount wait.
func TestDoctorNoticesUnusableTLSFiles(t *testing.T) {
	tier.Check(t)
	c := newHubCluster(t)
	c.must(os.Chmod(filepath.Join(c.certs, certs.KeyFile), 0o644))
	found, _ := c.attempt("doctor --timeout 1m")
	if !regexp.MustCompile(`(?mi)^(warning|wrong) .*\bhub\b`).MatchString(found) {
		t.Errorf("doctor finds nothing:\n%s\nbut the hub logs:\n%s", found, c.gateway.Output)
	}

	c.bfsd("machine add desk --export /")
	c.must(os.RemoveAll(c.certs))
	for _, tc := range []struct{ mode, want string }{{"off", "refuses TLS"}, {"auto", "without a valid certificate"}} {
		c.gateway.Stop()
		c.startGateway(hub, "--tls", tc.mode) // off also erases its memory of a certificate
		warning := regexp.MustCompile(`(?m)^warning +TLS of hub.*` + tc.want)
		harness.Await(t, "a warning, once the replicas list the hub", func() bool {
			found, _ = c.attempt("doctor --timeout 1m")
			return warning.MatchString(found)
		}, func() string { return found })
	}
}

func TestTLSEnableNamesAllItsArguments(t *testing.T) {
	tier.Slow(t)
	c := hubCluster{cluster: newCluster(harness.Local(t)).init()}
	if out, _ := c.attempt("tls enable gateway"); strings.Contains(out, "bfsd tls enable <hosts>") {
		t.Errorf("the suggested command lacks the front end:\n%s", out)
	}
}

func TestTheAuthorityGetsTheOperatorsPassphrase(t *testing.T) {
	tier.Long(t)
	c := newHubCluster(t)
	first := kit.Write(t, filepath.Join(c.dir, "first"), "the first words\n", 0o600)
	second := kit.Write(t, filepath.Join(c.dir, "second"), "the second words\n", 0o600)
	c.bfsd("key replace operator --encrypt", first)
	key := filepath.Join(c.dir, "operator-102/authority/key")
	saved := kit.Read(t, key)
	c.bfsd("key replace operator --encrypt", second, "--passphrase-file", first)
	c.bfsd("machine add desk --export / --passphrase-file", second)

	kit.Write(t, key, saved, 0o600)
	if out := c.exits(1, "machine add lap --export / --passphrase-file", second); !strings.Contains(out, "--ca-passphrase-file") {
		t.Errorf("an older copy of the authority is locked, without advice: %s", out)
	}
	for range 2 {
		c.bfsd("machine add lap --export /home --passphrase-file", second, "--ca-passphrase-file", first)
	}
	c.bfsd("tls enable hub nas.example --passphrase-file", second)
	kit.Must(t, c.write("desk", "/home"), c.write("lap", "/home"))
}
