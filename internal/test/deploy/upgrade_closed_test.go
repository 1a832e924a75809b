package deploy_test

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// lastOpen is the last release whose gateways serve every host by default.
var lastOpen = releases.Commit("0.11")

// newOpenFleet lets lastOpen install four replicas, and then makes today's program the administrator's.
// That release stays as ../old. guests are the hosts that mount.
func newOpenFleet(t *testing.T, guests ...string) *fleet {
	t.Helper()
	f := newOldFleet(t, lastOpen, "--max-bytes 1GiB", guests...)
	f.succeeds("../old deploy")
	return f
}

// newOldFleet makes a cluster directory with the program of a commit, and installs nothing.
func newOldFleet(t *testing.T, commit, initFlags string, guests ...string) *fleet {
	t.Helper()
	old := testbin.Commit(t, commit)
	f := &fleet{lab: startLab(t, false, append(guests, replicaHosts...)), replicas: replicaHosts}
	f.follow(f.home(), "mkdir bin\ncp "+testbin.Bfsd(t)+" bin/bfsd\ncp "+old+" old")
	f.follow(f.home(), "./old init --dir c "+initFlags+" --gateways desk --hosts "+strings.Join(replicaHosts, ","))
	return f
}

// says runs a script that must end with this code, and print these phrases.
func (f *fleet) says(script string, code int, phrases ...string) string {
	f.t.Helper()
	out, got := f.try(script)
	if got != code {
		f.t.Fatalf("%s: exit code %d, want %d\n%s\n%s", script, got, code, out, f.logs())
	}
	for _, phrase := range phrases {
		if !strings.Contains(out, phrase) {
			f.t.Fatalf("%s does not say %q:\n%s", script, phrase, out)
		}
	}
	return out
}

// levels returns the feature level in force at each replica.
func (f *fleet) levels() (levels []int) {
	f.t.Helper()
	out, _ := f.try("bfsd status --json 2>/dev/null") // it fails while the level is held
	var report struct {
		Replicas []struct {
			Rules struct {
				InForce int `json:"in_force"`
			}
		}
	}
	decode(f.t, []byte(out), &report)
	for _, r := range report.Replicas {
		levels = append(levels, r.Rules.InForce)
	}
	return levels
}

// awaitLevel waits until all replicas tell this level. No level ever falls.
func (f *fleet) awaitLevel(level int) {
	f.t.Helper()
	reached := func() bool { return slices.Equal(f.levels(), slices.Repeat([]int{level}, len(f.replicas))) }
	harness.Await(f.t, fmt.Sprint("feature level ", level), reached, func() string { return fmt.Sprint(f.levels()) })
}

// wantTodaysProgram fails unless the replicas and the desk's gateway run it.
func (f *fleet) wantTodaysProgram() {
	f.t.Helper()
	const running = "cksum </proc/$(cat /var/lib/lab-units/bfsd-*.pid)/exe"
	want := strings.Repeat(f.succeeds("cksum <../bin/bfsd"), len(f.replicas)+1)
	got := f.onReplicas(running) + f.sh(desk, running)
	if got != want {
		f.t.Fatalf("the members run these programs:\n%swant:\n%s", got, want)
	}
}

func TestDeployUpgradesGatewaysOnLoopbackWithoutAFurtherStep(t *testing.T) {
	tier.Long(t)
	f := newOpenFleet(t, desk)
	f.succeeds("../old deploy desk=desk.example")
	f.sh(desk, "echo before >/mnt/bfsd/journal")

	out := f.says("bfsd deploy --yes", 0, "lock nobody out")
	if strings.Contains(out, "would lock out") || strings.Contains(out, "ports above") {
		t.Errorf("it warns, although no other host can mount:\n%s", out)
	}
	f.wantTodaysProgram()
	f.awaitLevel(11)
	f.succeeds("bfsd status\nbfsd doctor")
	got := f.sh(desk, "echo after >>/mnt/bfsd/journal\ndd if=/mnt/bfsd/journal iflag=direct status=none")
	if got != "before\nafter\n" {
		t.Errorf("the file has %q", got)
	}
}

func TestADecisionBeforeTheUpgradeLetsTheLevelRise(t *testing.T) {
	tier.Long(t)
	page := guide(t, map[string]int{"upgrade_keep": 1})
	f := newOpenFleet(t)
	f.succeeds(page["upgrade_keep"][0])
	f.awaitLevel(10)

	f.succeeds("bfsd deploy --yes")
	f.awaitLevel(11)
	f.says("bfsd export-policy show", 0, "10.1.2.0/24")
}

const gatewayOnTheNetwork = `mkdir -p /etc/systemd/system/bfsd-gateway.service.d
cat >/etc/systemd/system/bfsd-gateway.service.d/override.conf <<END
[Service]
ExecStart=
ExecStart=/usr/local/bin/bfsd gateway --config /etc/bfsd/cluster.toml --key /etc/bfsd/gateway/key --nfs 0.0.0.0:12049
END`

var keepCommand = regexp.MustCompile(`\S*bfsd export-policy upgrade .*--keep-hosts.*`)

// The laptop has no gateway. It mounts that of the desk, and writes throughout.
func TestDeployUpgradesAnOpenGatewayBesideAWriter(t *testing.T) {
	tier.Long(t)
	f := newOpenFleet(t, desk, laptop)
	f.sh(desk, gatewayOnTheNetwork)
	f.succeeds("../old deploy desk=desk.example")
	f.sh(laptop, "mkdir -p /mnt/bfsd\nmount -t nfs -o vers=4,hard,port=12049,nosuid,nodev "+f.address(desk)+":/ /mnt/bfsd")
	f.startWriter(laptop)

	state := func() string { return f.state() + f.sh(desk, "systemctl show -p MainPID bfsd-gateway") }
	before := state()
	lockout, keep := "would lock out "+f.address(laptop), "--keep-hosts desk="+f.address(laptop)
	stranger := f.callFromHighPort(desk)
	f.says("bfsd deploy --dry-run", 0, lockout, keep, "BFSD_RESERVED_PORTS=0", "These hosts do so now: "+f.address(admin)+"\n")
	kit.Must(t, stranger.Close())
	f.says("bfsd doctor", 0, lockout, keep, "BFSD_RESERVED_PORTS=0")
	f.says("bfsd deploy", 2, lockout, keep, "repeat the command with --yes")
	after := state()
	if after != before {
		t.Fatalf("without consent, the hosts have changed from\n%s\nto\n%s", before, after)
	}

	out := f.says("bfsd deploy --yes", 6, "bfsd doctor:")
	f.wantTodaysProgram()
	f.awaitLevel(10)
	f.says("bfsd status", 1, "bfsd export-policy upgrade")
	f.awaitWriter(laptop)

	_, findings, _ := strings.Cut(out, "bfsd doctor:")
	decision := keepCommand.FindString(findings)
	if !strings.Contains(decision, keep) {
		t.Fatalf("the last findings lack a command that keeps the laptop:\n%s", findings)
	}
	f.succeeds(decision)
	f.awaitLevel(11)
	f.succeeds("bfsd status\nbfsd doctor")
	f.awaitWriter(laptop)

	f.stopWriter(laptop)
	f.sh(laptop, "umount /mnt/bfsd")
	f.checkWritten(f.sh(laptop, "cat written")) // the desk's kernel has cached none of these files
}

// startWriter runs busyWriter on a host that mounts.
func (f *fleet) startWriter(host string) {
	f.t.Helper()
	f.sh(host, "touch written\ncat >writer <<'END'\n"+busyWriter+"\nEND\nsetsid sh -c 'sh writer; touch gone' >writer.log 2>&1 </dev/null &")
	f.awaitWriter(host)
}

// stopWriter fails if the writer has met an error.
func (f *fleet) stopWriter(host string) {
	f.t.Helper()
	f.sh(host, "touch stop\nuntil [ -e gone ]; do sleep 0.2; done\ncat writer.log\ntest -e ended")
}

// checkWritten compares the files at the desk with the numbers that a writer has noted.
func (f *fleet) checkWritten(written string) {
	f.t.Helper()
	journal := f.sh(desk, "cat /mnt/bfsd/journal")
	if journal != written {
		f.t.Fatalf("the writer has appended\n%s\nbut the file has\n%s", written, journal)
	}
	files := strings.Count(written, "\n")
	f.sh(desk, fmt.Sprintf("for n in $(seq %d); do seq $n $((n + 999)); done >want\ncd /mnt/bfsd\ncat $(seq %[1]d) | cmp - /root/want", files))
	f.t.Logf("%d files and appends are whole", files)
}

// callFromHighPort leaves a connection from the administrator's machine to a gateway open.
func (f *fleet) callFromHighPort(gateway string) *nfsclient.Client {
	f.t.Helper()
	ctx := kit.Within(f.t, harness.Patience)
	var conn net.Conn
	kit.Must(f.t, f.hosts[admin].Do(func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(f.address(gateway), "12049"))
		return err
	}))
	c := nfsclient.New(conn)
	_, err := c.Mount(ctx, "/")
	kit.Must(f.t, err)
	return c
}

// awaitWriter waits until a host's busyWriter has made ten more files.
func (f *fleet) awaitWriter(host string) {
	f.t.Helper()
	f.sh(host, `goal=$(($(wc -l <written) + 10))
until [ "$(wc -l <written)" -ge $goal ]; do
  [ ! -e gone ] || { cat writer.log; exit 1; }
  sleep 0.2
done`)
}
