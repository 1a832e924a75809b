package deploy_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// unreliableSSH disturbs the first copy of the restored files to two hosts. That to a.example takes
// at least so many seconds, and that to b.example breaks off after so many bytes.
const unreliableSSH = `#!/bin/sh
case "$*" in
*a.example*fullblock*) { for _ in $(seq %[2]d); do head -c 1M; sleep 1; done; cat; } | %[1]s "$@" ;;
*b.example*fullblock*) head -c %[3]d | %[1]s "$@" ;;
*) exec %[1]s "$@" ;;
esac
`

// killLoad kills replica 2 once it has freed a part of its genesis file.
const killLoad = `cd /var/lib/bfsd/replica-2
(until [ "$(stat -c '%b * %B < %s / 2' genesis-*.loading | { read -r sum && echo $(($sum)); })" = 1 ]; do sleep 0.05; done
kill -9 $(cat pid)) </dev/null >/dev/null 2>&1 &`

// From 3 GiB on, the advised disk cannot hold the files twice.
func TestAFullBackupIsRestoredOntoDisksOfTheAdvisedSize(t *testing.T) {
	tier.Long(t)
	const timeout = 30 * time.Second
	mib := 512
	slowCopy := timeout + 5*time.Second
	if tier.Third() {
		mib = 3072
		slowCopy += time.Minute // which a step has beyond --timeout
	}
	f := &fleet{lab: startLab(t, tier.Third(), replicaHosts), replicas: replicaHosts}
	hosts := " --hosts " + strings.Join(replicaHosts, ",")
	f.follow(f.home(), "mkdir bin c files && cp "+testbin.Bfsd(t)+" bin/bfsd")
	advice := f.succeeds(fmt.Sprintf("bfsd init --dir . --max-bytes %dMiB", mib) + hosts)
	for id, host := range f.replicas {
		f.sh(host, "for dir in /root/.bfsd-deploy /etc/bfsd; do mkdir -p $dir; mount -t tmpfs -o size=128m,mode=755 small $dir; done")
		path := fmt.Sprint("/var/lib/bfsd/replica-", id)
		if id == 3 {
			path += "/store"
		}
		f.mountDisk(host, path, advisedDisk(t, advice))
	}
	f.succeeds(fmt.Sprintf(`set -e
head -c %dM /dev/urandom | split -b 16M - ../files/
bfsd deploy
bfsd put ../files /files --key gateway-*/key
bfsd backup create --output ../all.tar
bfsd backup restore ../all.tar --trust cluster.toml --dir ../new%s
rm ../all.tar`, mib*9/10, hosts))

	restore := fmt.Sprint("cd ../new && bfsd deploy --restore --yes --timeout ", timeout)
	if tier.Third() {
		f.refuses(restore, "An old store stays on that disk")
	}
	for id, host := range f.replicas { // as docs/deploy.md advises
		f.sh(host, fmt.Sprintf("systemctl disable --now bfsd-replica@%d\ncd /var/lib/bfsd/replica-%[1]d\nbfsd set-aside --dir .\nrm -rf store.old-1 store/store.old-1", id))
	}

	ssh, err := exec.LookPath("ssh")
	kit.Must(t, err)
	tools := t.TempDir()
	kit.Write(t, filepath.Join(tools, "ssh"), fmt.Sprintf(unreliableSSH, ssh, int(slowCopy.Seconds()), 101<<20), 0o755)
	f.sh("c.example", killLoad)
	out, code := f.try("PATH=" + tools + ":$PATH\n" + restore)
	if code != 1 || !strings.Contains(out, "a.example: copied ") || !strings.Contains(out, "only a part of the file has arrived") {
		t.Fatalf("exit code %d, want 1, the progress of the slow copy, and the broken one\n%s", code, f.logs())
	}
	f.sh("c.example", "systemctl start bfsd-replica@2") // install may have switched it off
	f.sh("c.example", "timeout 300 sh -c 'until journalctl -u bfsd-replica@2 | grep -q \"repeat bfsd deploy\"; do sleep 0.2; done'")

	out = f.succeeds(restore)
	for line, want := range map[string]bool{
		"a.example: copying the restored files":      false,
		"b.example: resuming after 100":              true,
		"c.example: discarding its interrupted load": true,
		"c.example: copying the restored files":      true,
		"d.example: discarding":                      false,
	} {
		if strings.Contains(out, line) != want {
			t.Errorf("the second run says %q: %v", line, !want)
		}
	}
	f.succeeds("cd ../new && bfsd wait && bfsd put ../files /files --check --key gateway-*/key")
	if left := f.onReplicas("find /etc/bfsd /root/.bfsd-deploy /var/lib/bfsd -name 'genesis*'"); left != "" {
		t.Errorf("copies of all files are left:\n%s", left)
	}
	t.Log(advice, f.onReplicas("df -h | grep /var/lib/bfsd"))
}

// advisedDisk returns the bytes of disk that the output of bfsd init names.
func advisedDisk(t *testing.T, output string) int64 {
	t.Helper()
	match := regexp.MustCompile(`([\d.]+) GiB of disk`).FindStringSubmatch(output)
	if match == nil {
		t.Fatalf("bfsd init advises no disk:\n%s", output)
	}
	gib, err := strconv.ParseFloat(match[1], 64)
	kit.Must(t, err)
	return int64(gib*1024) << 20
}

// mountDisk gives a host a new disk with ext4 and exactly so many free bytes. It goes with the host.
func (l *lab) mountDisk(host, path string, size int64) {
	l.t.Helper()
	image := filepath.Join(l.dir, host+".disk")
	kit.Write(l.t, image, "", 0o600)
	kit.Must(l.t, os.Truncate(image, size+size/4))
	outputOf(l.t, prereq.Program(l.t, "mkfs.ext4"), "-q", image)
	device := strings.TrimSpace(outputOf(l.t, "losetup", "--find", "--show", image))
	defer outputOf(l.t, "losetup", "--detach", device) // takes effect at the unmount
	numbers := strings.TrimSpace(outputOf(l.t, "stat", "-c", "0x%t 0x%T", device))
	l.sh(host, fmt.Sprintf(`[ -b %s ] || mknod %[1]s b %s
mkdir -p %s
mount %[1]s %[3]s
cd %[3]s
fallocate -l $(($(stat -f -c '%%a * %%S' .) - %d)) lost+found/ballast`, device, numbers, path, size))
}
