package deploy_test

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// fleet is a lab whose administrator has the cluster's directory ~/c.
type fleet struct {
	*lab
	replicas []string
	edits    int
}

// A working cluster keeps its quorum, its files and its keys through each fault. The cases share
// one cluster, and each leaves it as its directory describes it.
func TestDeployDoesNoHarm(t *testing.T) {
	tier.Long(t)
	hosts := []string{"a.example", "b.example", "c.example", "d.example"}
	f := &fleet{lab: newLab(t, hosts...), replicas: hosts}
	f.follow(f.home(), "mkdir bin && cp "+testbin.Bfsd(t)+" bin/bfsd\n./bin/bfsd init --dir c --max-bytes 1GiB --gateways desk --hosts "+strings.Join(hosts, ","))
	keys := f.succeeds("cat replica-?/key")

	f.refuses("bfsd deploy replica-0=b.example replica-1=a.example", "a.example is no address", "b.example is no address")
	f.killedAtEachStep("d.example", "bfsd deploy", func() {
		if got := f.succeeds("cat replica-?/key"); got != keys {
			t.Fatal("a key is gone before its replica is known to work")
		}
	})
	f.succeeds("bfsd deploy desk=desk.example\ntest ! -e gateway-100\ntest ! -e replica-0\ntest ! -e replica-3\ncp -r . ../old")
	defer f.watchQuorum()()

	var journal string
	for _, c := range []struct {
		name string
		run  func()
	}{
		{"twice", f.twice},
		{"killed at each step", f.killed},
		{"a host off", f.hostOff},
		{"a full disk", f.fullDisk},
		{"two hosts swapped", f.swapped},
		{"an outdated directory", f.outdated},
		{"another cluster", f.otherCluster},
	} {
		t.Log("=====", c.name)
		c.run()
		journal += c.name + "\n"
		if got := f.sh(desk, "echo "+c.name+" >>/mnt/bfsd/journal && dd if=/mnt/bfsd/journal iflag=direct status=none"); got != journal {
			t.Fatalf("%s: the file has %q", c.name, got)
		}
		if f.onReplicas("cat /etc/bfsd/*/key") != keys {
			t.Fatalf("%s: the hosts do not have just their own keys", c.name)
		}
	}
}

func (f *fleet) twice() {
	before := f.state()
	out := f.succeeds("bfsd deploy")
	if f.state() != before || strings.Count(out, "nothing to change") != 5 {
		f.t.Fatalf("a second run has changed something:\n%s", out)
	}
}

func (f *fleet) killed() {
	f.edit()
	f.succeeds("echo >>../bin/bfsd") // another build
	// install dies when the files are in place, and the old process still runs.
	f.sh("a.example", `printf '#!/bin/sh\nrm $0; kill -9 $PPID\n' >/usr/local/sbin/chown && chmod +x /usr/local/sbin/chown`)
	if out, code := f.try("bfsd deploy replica-0"); code != 1 {
		f.t.Fatalf("exit code %d after a killed install:\n%s", code, out)
	}
	f.killedAtEachStep(tier.Stretch("b.example", "example"), "bfsd deploy --skip desk", func() {})
	want := f.succeeds("cat ../bin/bfsd cluster.toml | cksum")
	got := f.onReplicas("cat /proc/$(cat /var/lib/bfsd/*/pid)/exe /etc/bfsd/cluster.toml | cksum")
	if got != strings.Repeat(want, 4) {
		f.t.Fatalf("the replicas do not all run the new program and file:\n%s", got)
	}
}

func (f *fleet) hostOff() {
	f.edit()
	f.hosts["d.example"].die()
	all := f.replicas
	f.replicas = all[:3]
	f.refuses("bfsd deploy --skip desk", "--skip replica-3")
	f.refuses("bfsd deploy --skip replica-3,desk", "would leave no quorum")
	f.replicas = all
	f.boot(f.hosts["d.example"])
	f.succeeds("bfsd wait")
	f.sh("d.example", "systemctl stop bfsd-replica@3")
	before, _, _ := strings.Cut(f.succeeds("bfsd deploy --skip desk"), ": installing")
	if !strings.HasSuffix(before, "d.example") {
		f.t.Fatalf("the stopped replica did not come first:\n%s", before)
	}
}

func (f *fleet) fullDisk() {
	f.succeeds("cp ../bin/bfsd ../next && echo >>../next")
	for _, host := range f.replicas[2:] {
		f.sh(host, "mount -t tmpfs -o size=4m small /root/.bfsd-deploy")
		defer f.sh(host, "umount /root/.bfsd-deploy")
	}
	f.refuses("bfsd deploy --skip desk --program ../next", "c.example: the disk of /root has", "d.example: the disk of /root has")
}

func (f *fleet) swapped() {
	f.refuses("bfsd deploy replica-0=b.example replica-1=a.example", "it has /etc/bfsd/replica-0", "it has /etc/bfsd/replica-1")
	f.succeeds("bfsd gateway add laptop")
	f.refuses("bfsd deploy laptop=desk.example", "it has the key of client 100")
}

func (f *fleet) outdated() {
	f.refuses("cd ../old && touch cluster.toml && bfsd deploy --skip desk", "lacks the clients [103]", "did not come from here")
	f.refuses("cd ../old && rm deploy.json && bfsd deploy replica-0", "did not come from here")
	f.succeeds("cp cluster.toml deploy.json ../old && cd ../old && bfsd deploy --dry-run") // as advised
}

func (f *fleet) otherCluster() {
	f.succeeds("bfsd init --dir ../other --hosts " + strings.Join(f.replicas, ","))
	f.refuses("cd ../other && bfsd deploy replica-0", "belongs to another cluster")
	f.refuses("cd ../other && bfsd deploy replica-0 --restore --yes", "that bfsd backup restore has made")
}

func (f *fleet) edit() {
	f.edits++
	f.succeeds(fmt.Sprintf("sed -i 's/^ *view_change_timeout_ms = .*/view_change_timeout_ms = %d/' cluster.toml", 600+f.edits))
}

func (f *fleet) try(script string) (out string, code int) {
	f.t.Helper()
	cmd := f.typed(kit.Within(f.t, commandTimeout), filepath.Join(f.home(), "c"), "PATH=~/bin:$PATH\n"+script+"\nexit")
	said, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		f.t.Fatal(err)
	}
	if strings.Contains(script, "deploy") {
		f.t.Logf("$ %s\n%s", script, said)
	}
	return string(said), cmd.ProcessState.ExitCode()
}

func (f *fleet) succeeds(script string) string {
	f.t.Helper()
	out, code := f.try(script)
	if code != 0 {
		f.t.Fatalf("%s: exit code %d\n%s\n%s", script, code, out, f.logs())
	}
	return out
}

// refuses checks that a command names all these problems, and changes no replica's host.
func (f *fleet) refuses(script string, problems ...string) {
	f.t.Helper()
	before := f.state()
	out, code := f.try(script)
	for _, problem := range problems {
		if code != 1 || !strings.Contains(out, problem) {
			f.t.Fatalf("%s: exit code %d, want 1 and %q", script, code, problem)
		}
	}
	if after := f.state(); after != before {
		f.t.Fatalf("%s has changed the hosts from\n%s\nto\n%s", script, before, after)
	}
}

// state changes with each installed file and each restart.
func (f *fleet) state() string {
	return f.onReplicas("ls -lid --full-time /usr/local/bin/bfsd /etc/bfsd/*.* /var/lib/bfsd/*/pid /root/.bfsd-deploy/* 2>&1 || true")
}

func (f *fleet) onReplicas(command string) (all string) {
	for _, host := range f.replicas {
		all += f.sh(host, command)
	}
	return all
}

// killingSSH kills its caller at the first call of each kind to a host, and then makes the call. A
// script arrives whole, and an archive in part. The lock makes later calls wait for such an orphan.
const killingSSH = `#!/bin/sh
[ "$1" != -G ] || exec %[2]s "$@"
exec 8>>"$0.lock"
flock 8
case "$*" in *%[1]s*) ;; *) exec %[2]s "$@" 8>&- ;; esac
! grep -qsxF -- "$*" "$0.seen" || exec %[2]s "$@" 8>&-
printf '%%s\n' "$*" >>"$0.seen"
head -c 100000 >"$0.input"
kill -9 $PPID
%[2]s "$@" <"$0.input" >/dev/null 2>&1 8>&-
`

// killedAtEachStep repeats a command until it ends. It dies at each step for the hosts with this name.
func (f *fleet) killedAtEachStep(hosts, command string, afterKill func()) {
	f.t.Helper()
	ssh, err := exec.LookPath("ssh")
	kit.Must(f.t, err)
	dir := f.t.TempDir()
	kit.Write(f.t, filepath.Join(dir, "ssh"), fmt.Sprintf(killingSSH, hosts, ssh), 0o755)
	const killed, steps = 128 + 9, 3 // to look, to copy and to install
	for kills := 0; ; kills++ {
		_, code := f.try("PATH=" + dir + ":$PATH " + command)
		if code == 0 && kills == steps*strings.Count(strings.Join(f.replicas, " "), hosts) {
			return
		}
		if code != killed {
			f.t.Fatalf("exit code %d after %d kills\n%s", code, kills, f.logs())
		}
		afterKill()
	}
}

// watchQuorum fails the test if two replicas are down at one moment, until stop is called.
func (f *fleet) watchQuorum() (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	hosts := f.replicas
	down := func(host string) bool {
		conn, err := f.hosts[admin].Dial(ctx, net.JoinHostPort(f.hosts[host].Address.String(), "12052"))
		if err == nil {
			conn.Close()
		}
		return err != nil && ctx.Err() == nil
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			first := ""
			for _, host := range hosts {
				if !down(host) {
					continue
				}
				if first != "" && down(first) {
					f.t.Errorf("%s and %s are both down", first, host)
					return
				}
				first = host
			}
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}
