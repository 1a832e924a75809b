package deploy_test

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/netlab"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// computer is one host of a lab whose files are on a disk of its own, so that a test can cut its power. It has the files that the guide
// copies to a.example, in /root/bfsd.
type computer struct {
	*lab
	disk    string // its image
	cluster string // the administrator's directory
	here    string // /root/bfsd
}

func newComputer(t *testing.T) *computer {
	t.Helper()
	prereq.Kernel(t, netns.Available())
	net, err := netlab.New(t.Context(), netip.MustParsePrefix("10.99.0.254/24"))
	kit.Must(t, err)
	t.Cleanup(func() { kit.Must(t, net.Close()) })
	host, err := net.AddHost(t.Context(), netip.MustParseAddr("10.99.0.1"))
	kit.Must(t, err)
	const name = "a.example"
	l := &lab{t: t, dir: t.TempDir(), hosts: map[string]*labHost{}}
	c := &computer{lab: l, disk: filepath.Join(l.dir, "disk"), cluster: filepath.Join(l.dir, "cluster")}
	outputOf(t, "truncate", "--size=1G", c.disk)
	outputOf(t, "mkfs.ext4", "-q", c.disk)
	h := &labHost{Host: host, name: name, files: c.mount(c.disk)}
	l.hosts[name] = h
	l.install(h, "10.99.0.1 a.example\n10.99.0.2 b.example\n10.99.0.3 c.example\n10.99.0.4 d.example\n")
	l.boot(h)
	c.here = filepath.Join(h.files, "root/bfsd")
	outputOf(t, testbin.Bfsd(t), "init", "--dir", c.cluster, "--hosts", "a.example,b.example,c.example,d.example", "--max-bytes", "64MiB", "--gateways", "desk,laptop")
	c.copy(testbin.Bfsd(t), deployDir+"install", deployDir+"bfsd-replica@.service", deployDir+"bfsd-gateway.service", deployDir+"mnt-bfsd.mount",
		filepath.Join(c.cluster, "cluster.toml"), filepath.Join(c.cluster, "replica-0"))
	return c
}

// mount mounts a disk until the end of the test.
func (c *computer) mount(disk string) string {
	c.t.Helper()
	dir := disk + ".mounted"
	kit.Must(c.t, os.Mkdir(dir, 0o755))
	outputOf(c.t, "mount", "-o", "loop", disk, dir)
	c.t.Cleanup(func() { _ = exec.Command("umount", "--lazy", dir).Run() }) // a test may have done it
	return dir
}

// copy copies files to /root/bfsd, as scp -r does.
func (c *computer) copy(files ...string) {
	c.t.Helper()
	kit.Must(c.t, os.MkdirAll(c.here, 0o700))
	outputOf(c.t, "cp", slices.Concat([]string{"-r", "--preserve=mode"}, files, []string{c.here})...)
}

// installs runs install on the computer and returns its output. It must succeed or fail, as wanted.
func (c *computer) installs(success bool, args string) string {
	c.t.Helper()
	out, exit, err := c.run(c.t.Context(), "a.example", "bfsd/install "+args, nil)
	if err != nil || (exit == 0) != success {
		c.t.Fatalf("install %s: %v, exit code %d:\n%s\n%s", args, err, exit, out, c.log())
	}
	return out
}

// log returns the services' logs.
func (c *computer) log() string {
	out, _, err := c.run(c.t.Context(), "a.example", "tail -n 5 /var/lib/*.log", nil)
	return fmt.Sprint(out, err)
}

func (c *computer) path(name string) string { return filepath.Join(c.hosts["a.example"].files, name) }

// An upgrade as the first release described it copies the program alone. The cluster.toml that lies there since the installation is then
// older than the one in use.
func TestInstallKeepsANewerClusterFile(t *testing.T) {
	tier.Long(t)
	c := newComputer(t)
	if out := c.installs(true, "replica 0"); !strings.Contains(out, "bfsd-replica@0 runs") || strings.Contains(out, "stays") {
		t.Errorf("after the first installation it says:\n%s", out)
	}
	installed := c.path("etc/bfsd/cluster.toml")
	old := kit.Read(t, installed)
	edited := old + "# edited\n"
	kit.Write(c.t, installed, edited, 0o644)
	c.copy(testbin.Bfsd(t))
	if out := c.installs(true, "replica 0"); !strings.Contains(out, "/etc/bfsd/cluster.toml stays, as it is newer than /root/bfsd/cluster.toml") {
		t.Errorf("it does not say that the file stays:\n%s", out)
	}
	if kit.Read(t, installed) != edited {
		t.Error("the older cluster.toml has replaced the newer one")
	}
	c.copy(filepath.Join(c.cluster, "cluster.toml"))
	c.installs(true, "replica 0")
	if kit.Read(t, installed) != old {
		t.Error("a cluster.toml copied to the machine afterwards does not replace the one in use")
	}
}

// An upgrade leaves a mount unit that the administrator has changed.
func TestInstallLeavesAnEditedMountUnit(t *testing.T) {
	tier.Long(t)
	c := newComputer(t)
	unit := c.path("etc/systemd/system/mnt-bfsd.mount")
	c.installs(true, "replica 0")
	if kit.Read(t, unit) != kit.Read(t, deployDir+"mnt-bfsd.mount") {
		t.Error("a new machine has another mount unit")
	}
	earlier := strings.Replace(kit.Read(t, deployDir+"mnt-bfsd.mount"), "vers=4", "vers=3,nolock,ro", 1)
	kit.Write(c.t, unit, earlier, 0o644)
	c.copy(deployDir + "mnt-bfsd.mount") // which is newer
	c.installs(true, "replica 0")
	if kit.Read(t, unit) != earlier {
		t.Error("the upgrade has changed the mount unit")
	}
}

// Files of another machine are refused before anything changes: its key may be in use there.
func TestInstallRefusesWhatCannotRunHere(t *testing.T) {
	tier.Long(t)
	c := newComputer(t)
	// The script must go by the findings' codes, and not by their English.
	kit.Write(t, c.path("usr/local/bfsd"), kit.Read(t, testbin.Bfsd(t)), 0o755)
	kit.Write(t, filepath.Join(c.here, "bfsd"), "#!/bin/bash\nset -o pipefail\n/usr/local/bfsd \"$@\" | sed s/wrong/reworded/\n", 0o755)
	c.copy(filepath.Join(c.cluster, "replica-2"))
	damaged := filepath.Join(c.dir, "other/cluster.toml")
	kit.Write(c.t, damaged, "version = 1\nreplica = 7\n", 0o644)
	refused := func(args, why string) {
		t.Helper()
		if out := c.installs(false, args); !strings.Contains(out, "nothing has changed") || !strings.Contains(out, why) {
			t.Errorf("install %s does not say that nothing has changed and %q:\n%s", args, why, out)
		}
		for _, name := range []string{"etc/bfsd", "usr/local/bin/bfsd", "etc/systemd/system/bfsd-replica@.service"} {
			if _, err := os.Lstat(c.path(name)); err == nil {
				t.Errorf("after install %s has failed, there is /%s", args, name)
			}
		}
	}
	refused("replica 2", "c.example:12050 (peers) is no address of this machine")
	c.copy(filepath.Join(c.cluster, "operator-103"))
	outputOf(t, "mv", filepath.Join(c.here, "operator-103"), filepath.Join(c.here, "replica-7"))
	refused("replica 7", "the cluster has replicas 0 to 3")
	c.copy(damaged)
	refused("replica 0", "cluster.toml")
	c.copy(filepath.Join(c.cluster, "cluster.toml"))
	outputOf(t, "cp", filepath.Join(c.here, "replica-2/key"), filepath.Join(c.here, "replica-0/key"))
	refused("replica 0", "is the key of replica 2, not of replica 0")
	kit.Write(c.t, filepath.Join(c.here, "bfsd"), "\x7fELF of another kind of machine", 0o755)
	refused("replica 0", "bfsd")
	for _, i := range []string{"0", "2"} {
		if _, err := os.Stat(filepath.Join(c.here, "replica-"+i, "key")); err != nil {
			t.Errorf("the refused key is gone: %v", err)
		}
	}
}

// A service that ends at every start is reported, and not started again at the next boot if it never ran.
func TestInstallReportsAServiceThatDoesNotRun(t *testing.T) {
	tier.Long(t)
	c := newComputer(t)
	c.copy(filepath.Join(c.cluster, "gateway-100"))
	out, exit, err := c.run(t.Context(), "a.example", "bfsd/bfsd plain --nfs 127.0.0.1:12049 >plain.log 2>&1 & timeout 60 tail -n +1 -F plain.log 2>/dev/null | grep -m 1 ready", nil)
	if err != nil || exit != 0 {
		t.Fatalf("taking the gateway's port: %v, exit code %d: %s", err, exit, out)
	}
	if out := c.installs(false, "gateway"); !strings.Contains(out, "bfsd-gateway does not run") {
		t.Errorf("it says:\n%s", out)
	}
	if _, exit, err := c.run(t.Context(), "a.example", "systemctl is-enabled bfsd-gateway", nil); exit == 0 || err != nil {
		t.Errorf("the service is still enabled (%v)", err)
	}
	if _, err := os.Stat(c.path("etc/bfsd/gateway/key")); err != nil {
		t.Errorf("the gateway's only key is gone: %v", err)
	}
}

// A program may fail long after its start, when it has read its files.
func TestInstallWaitsUntilAReplicaAnswers(t *testing.T) {
	tier.Long(t)
	c := newComputer(t)
	kit.Write(c.t, filepath.Join(c.here, "bfsd"), program("0.3", "sleep 4; exit 1"), 0o755)
	kit.Write(c.t, c.path("usr/local/bfsd"), kit.Read(t, testbin.Bfsd(t)), 0o755)
	if out := c.installs(false, "replica 0"); !strings.Contains(out, "bfsd-replica@0 does not run") {
		t.Errorf("it says:\n%s", out)
	}
}

// program is a bfsd of a release, in which the command replica begins with a line of shell.
func program(release, replica string) string {
	return fmt.Sprintf(`#!/bin/sh
case $1 in
--version) echo 'bfsd %s (unknown, go), protocol versions 2 to 5'; exit ;;
replica) %s ;;
esac
exec /usr/local/bfsd "$@"
`, release, replica)
}

// The files of an archive are older than their copies on the machine. The program of a later release replaces that of an earlier one all the
// same, and an older program only if it was copied there later.
func TestInstallTellsTheNewerProgram(t *testing.T) {
	tier.Long(t)
	c := newComputer(t)
	kit.Write(c.t, c.path("usr/local/bfsd"), kit.Read(t, testbin.Bfsd(t)), 0o755)
	for _, tt := range []struct {
		release, copied string
		replaces        bool
	}{{"0.9", "2026-06-02", true}, {"0.10", "2026-06-01", true}, {"0.9", "2026-06-01 00:00:00.5", true}, {"0.8", "2026-05-01", false}, {"0.9", "2026-05-01", false}} {
		text := program(tt.release, ": copied "+tt.copied)
		kit.Write(c.t, filepath.Join(c.here, "bfsd"), text, 0o755)
		c.sh("a.example", "touch --date='"+tt.copied+"' bfsd/bfsd")
		out := c.installs(true, "replica 0")
		if replaced := kit.Read(t, c.path("usr/local/bin/bfsd")) == text; replaced != tt.replaces || strings.Contains(out, "/usr/local/bin/bfsd stays") == replaced {
			t.Errorf("release %s, copied on %s: replaced %v, want %v:\n%s", tt.release, tt.copied, replaced, tt.replaces, out)
		}
	}
}

// A program that does not fit on the disk leaves the old one in place, and the running replica the space that there is.
func TestInstallLeavesAFullDiskAsItWas(t *testing.T) {
	tier.Long(t)
	c := newComputer(t)
	c.installs(true, "replica 0")
	program := kit.Read(t, c.path("usr/local/bin/bfsd"))
	kit.Write(c.t, filepath.Join(c.here, "bfsd"), program+"the next release", 0o755)
	// 4 MiB stay free, beside the 16 that ext4 keeps for itself.
	if out, exit, err := c.run(t.Context(), "a.example", `sync && fallocate --length $(($(stat --file-system --format '%f * %S' /root) - (20 << 20))) /root/filler`, nil); exit != 0 || err != nil {
		t.Fatalf("filling the disk: exit code %d, %v: %s", exit, err, out)
	}
	if out := c.installs(false, "replica 0"); !strings.Contains(out, "No space left") || !strings.Contains(out, "/usr/local/bin/bfsd stays as it was") {
		t.Errorf("it says:\n%s", out)
	}
	if kit.Read(t, c.path("usr/local/bin/bfsd")) != program {
		t.Error("the program is another one")
	}
	if _, err := os.Stat(c.path("usr/local/bin/bfsd.new")); err == nil {
		t.Error("half a program takes the last space")
	}
}

// Without systemd nothing changes: the key stays beside the script, for a start by other means.
func TestInstallRefusesAMachineWithoutSystemd(t *testing.T) {
	c := newComputer(t)
	kit.Write(c.t, c.path("usr/local/sbin/systemctl"), "#!/bin/sh\necho 'System has not been booted with systemd as init system (PID 1).' >&2\nexit 1\n", 0o755)
	if out := c.installs(false, "replica 0"); !strings.Contains(out, "nothing has changed, because this machine does not run systemd") {
		t.Errorf("it says:\n%s", out)
	}
	if _, err := os.Stat(filepath.Join(c.here, "replica-0/key")); err != nil {
		t.Errorf("the key has left its place: %v", err)
	}
}

// An administrator may have moved a replica's data to another disk. An upgrade then finds the replica's ports in use by the replica.
func TestInstallUpgradesAReplicaWhoseDataAreElsewhere(t *testing.T) {
	tier.Long(t)
	c := newComputer(t)
	c.installs(true, "replica 0")
	c.sh("a.example", `sed -i 's,--dir /var/lib/bfsd/,--dir /var/lib/bfsd/elsewhere-,' /etc/systemd/system/bfsd-replica@.service
systemctl stop bfsd-replica@0
mv /var/lib/bfsd/replica-0 /var/lib/bfsd/elsewhere-replica-0
install -d -o bfsd -g bfsd /var/lib/bfsd && systemctl restart bfsd-replica@0`)
	c.sh("a.example", `timeout 60 sh -c 'until flock --nonblock --conflict-exit-code 9 /var/lib/bfsd/elsewhere-replica-0/lock true; [ $? = 9 ]; do :; done'`)
	if out := c.installs(true, "replica 0"); !strings.Contains(out, "bfsd-replica@0 runs") {
		t.Errorf("it says:\n%s", out)
	}
}

// After a change of keys a replica's only key lies with its data, which a stopped replica cannot point to.
func TestInstallFindsTheKeyInAnotherDataDirectory(t *testing.T) {
	tier.Long(t)
	r := newObedient(t)
	r.do("bfsd wait")
	r.do("bfsd member rotate-keys")
	r.await("test ! -e /etc/bfsd/replica-0/key")
	r.do(`systemctl stop bfsd-replica@0
sed -i 's,--dir /var/lib/bfsd/,&moved/,' /etc/systemd/system/bfsd-replica@.service
install -d /var/lib/bfsd/moved
mv /var/lib/bfsd/replica-0 /var/lib/bfsd/moved
systemctl restart bfsd-replica@0`)
	r.do("bfsd wait")
	r.do("systemctl stop bfsd-replica@0")
	r.do("../bfsd/install replica 0")
	r.do("bfsd wait")

	// A rescue finds its chain there, too. The host is this machine, without the other replicas' data.
	r.do("for i in 1 2 3; do systemctl stop bfsd-replica@$i; rm -r /var/lib/bfsd/replica-$i; done")
	r.do(`printf '#!/bin/sh\n[ $1 = -T ] || exit\nshift $(($# - 1))\neval "$1"\n' >ssh; chmod +x ssh`)
	r.do("PATH=$PWD:$PATH bfsd rescue begin --dir /root/rescue --hosts " + obedientHosts)
	r.do("cmp /root/rescue/copy-10.99.0.11.chain /var/lib/bfsd/moved/replica-0/chain-*")
}

// A power cut at any moment leaves the old files or the new ones, whole, and the replica's key.
func TestInstallSurvivesAPowerCut(t *testing.T) {
	tier.Long(t)
	c := newComputer(t)
	key, program, config := kit.Read(t, filepath.Join(c.here, "replica-0/key")), program("0.3", ":"), kit.Read(t, filepath.Join(c.here, "cluster.toml"))
	// The real program stays off the disk, which is copied twenty times.
	c.sh("a.example", "cd "+c.dir+" && mv /root/bfsd/bfsd . && touch /usr/local/bfsd && mount --bind bfsd /usr/local/bfsd")
	kit.Write(c.t, filepath.Join(c.here, "bfsd"), program, 0o755)
	// Each of these steps is followed by a copy of what the disk has at that moment.
	cuts := filepath.Join(c.dir, "cuts")
	if err := os.Mkdir(cuts, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, step := range []string{"mv", "rm", "systemctl"} {
		original, err := exec.LookPath(step)
		if step == "systemctl" {
			original, err = c.path("usr/local/sbin/systemctl.real"), os.Rename(c.path("usr/local/sbin/systemctl"), c.path("usr/local/sbin/systemctl.real"))
			original = strings.TrimPrefix(original, c.hosts["a.example"].files)
		}
		if err != nil {
			t.Fatal(err)
		}
		kit.Write(c.t, c.path("usr/local/sbin/"+step), fmt.Sprintf("#!/bin/sh\n%s \"$@\" || exit\n[ \"$1\" != show ] || exit 0\ncp --sparse=always %s \"$(mktemp %s/%s.XXXXXX)\"\n", original, c.disk, cuts, step), 0o755)
	}
	outputOf(t, "sync", "--file-system", c.here)
	installed := func(root, name string, versions ...string) bool {
		t.Helper()
		b, err := os.ReadFile(filepath.Join(root, name))
		if err == nil && !slices.Contains(versions, string(b)) {
			t.Errorf("after a power cut /%s has %d bytes, which are neither the old file nor the new one", name, len(b))
		}
		return err == nil
	}
	examine := func(programs, configs []string, atLeast int) {
		t.Helper()
		images, err := filepath.Glob(filepath.Join(cuts, "*"))
		if err != nil || len(images) < atLeast {
			t.Errorf("there are %d copies of the disk (%v), want %d", len(images), err, atLeast)
		}
		for _, image := range images {
			root := c.mount(image)
			there := installed(root, "etc/bfsd/replica-0/key", key)
			if !installed(root, "root/bfsd/replica-0/key", key) && !there {
				t.Errorf("after a power cut at %s the key is lost", filepath.Base(image))
			}
			has := installed(root, "usr/local/bin/bfsd", programs...)
			has = installed(root, "etc/bfsd/cluster.toml", configs...) && has
			has = installed(root, "etc/systemd/system/bfsd-replica@.service", kit.Read(t, deployDir+"bfsd-replica@.service")) && has
			if !has && (len(programs) > 1 || strings.HasPrefix(filepath.Base(image), "systemctl")) {
				t.Errorf("after a power cut at %s an installed file is missing", filepath.Base(image))
			}
			outputOf(t, "umount", root)
			outputOf(t, "rm", "-r", root, image)
		}
	}
	c.installs(true, "replica 0")
	examine([]string{program}, []string{config}, 10)

	kit.Write(c.t, filepath.Join(c.here, "bfsd"), program+"the next release", 0o755)
	kit.Write(c.t, filepath.Join(c.here, "cluster.toml"), config+"# the next one\n", 0o644)
	c.installs(true, "replica 0")
	examine([]string{program, program + "the next release"}, []string{config, config + "# the next one\n"}, 8)
}

// The Debian package replaces the program that install put on the machine: systemd and the shell prefer its place to that of the package.
func TestThePackageUpgradesAnInstalledReplica(t *testing.T) {
	tier.Long(t)
	c := newComputer(t)
	released := kit.Read(t, testbin.Bfsd(t))
	old := released + "the old release"
	kit.Write(c.t, filepath.Join(c.here, "bfsd"), old, 0o755)
	c.installs(true, "replica 0")
	runs := func(want, when string) {
		t.Helper()
		out, exit, err := c.run(t.Context(), "a.example", `program=$(sed -n 's/^ExecStart=\([^ ]*\).*/\1/p' /etc/systemd/system/bfsd-replica@.service)
test "$(command -v bfsd)" = "$program" && cat "$program"`, nil)
		if err != nil || exit != 0 || out != want {
			t.Errorf("%s the service runs another program than it should, of %d bytes (exit code %d, %v)", when, len(out), exit, err)
		}
	}
	runs(old, "after the installation")
	exempts := func(file string) {
		t.Helper()
		const ask = `perl -e 'do(shift); for $name (keys %{$nrconf{override_rc}}) { print "$_ $nrconf{override_rc}{$name}\n" for grep /$name/, @ARGV }' `
		const want = "bfsd-replica@0.service 0\nbfsd-gateway.service 0\nbfsd-mirror.service 0\n"
		got := c.sh("a.example", ask+"/etc/needrestart/conf.d/"+file+" bfsd-replica@0.service bfsd-gateway.service bfsd-mirror.service ssh.service")
		if got != want {
			t.Errorf("%s tells needrestart %q, want %q", file, got, want)
		}
	}
	exempts("bfsd-install.conf")
	c.copy(onlyFile(t, buildPackages(t), "*.deb"))
	c.sh("a.example", privatePackages)
	if out := c.sh("a.example", "dpkg --install bfsd/bfsd_*.deb 2>&1"); !strings.Contains(out, "rm /etc/systemd/system/bfsd-gateway.service /etc/systemd/system/bfsd-replica@.service && systemctl daemon-reload") {
		t.Errorf("the package does not say how to use its units:\n%s", out)
	}
	runs(released, "after the package's installation")
	c.copy(filepath.Join(c.cluster, "cluster.toml"))
	c.installs(true, "replica 0")
	runs(released, "after another change with install, beside which the old program lies,")
	// The package replaces the mount unit that an earlier release has installed.
	kit.Write(t, c.path("etc/systemd/system/mnt-bfsd.mount"), kit.Read(t, "testdata/nfs3.mount"), 0o644)
	out := c.sh("a.example", "dpkg --install /root/bfsd/bfsd_*.deb >/dev/null && grep ^Options= /etc/systemd/system/mnt-bfsd.mount")
	if !strings.HasPrefix(out, "Options=vers=4,") || !strings.Contains(out, ",nosuid,nodev") {
		t.Errorf("after the package's upgrade the mount unit has %s", out)
	}
	// The services stay when the package goes.
	c.sh("a.example", "dpkg --remove bfsd && test ! -L /usr/local/bin/bfsd && test ! -e /usr/bin/bfsd")
	runs(released, "after the package's removal")
	exempts("bfsd.conf")
	c.sh("a.example", "systemctl restart bfsd-replica@0")
	// Without installed units, they depend on the package.
	c.sh("a.example", `dpkg --install bfsd/bfsd_*.deb
rm /etc/systemd/system/bfsd-*.service
mkdir -p /etc/systemd/system/multi-user.target.wants && ln -s /usr/lib/systemd/system/bfsd-replica@.service /etc/systemd/system/multi-user.target.wants/bfsd-replica@0.service`)
	if out := c.sh("a.example", "dpkg --remove bfsd && test ! -L /usr/local/bin/bfsd"); !strings.Contains(out, "cannot start again without this package: bfsd-replica@0.service") {
		t.Errorf("the package does not say which services need it:\n%s", out)
	}
}
