package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// edgesOfIntegers makes offsets, times and owners at which processors could compute differently.
const edgesOfIntegers = `import fcntl, os, random, sys
os.mkdir(sys.argv[1])
os.chdir(sys.argv[1])
r = random.Random(1)
big = r.randbytes(9 << 20 | 77)
source = os.open("big", os.O_CREAT | os.O_RDWR)
os.write(source, big)

def stored(f, size, at):
    os.fsync(f)
    os.posix_fadvise(f, 0, 0, os.POSIX_FADV_DONTNEED)
    return os.pread(f, size, at)

for i in range(30):
    name = f"\u00e9{i % 11}"
    f = os.open(name, os.O_CREAT | os.O_RDWR)
    at = [0, 4095, 2**31 - 1, 2**32 - 1, 2**40][i % 5]
    data = r.randbytes([1, 4096, 70001][i % 3])
    fcntl.lockf(f, fcntl.LOCK_EX, 2**33, at)
    os.pwrite(f, data, at)
    assert stored(f, len(data), at) == data
    os.copy_file_range(source, f, 50000, i * 4096, 8192)
    os.ftruncate(f, r.randrange(at + 90000))
    os.utime(f, (0, r.choice([-5, 2**31, 2**32 + 1])))
    os.fchown(f, r.choice([1, 2**31, 2**32 - 2]), i)
    os.setxattr(f, "user.a", r.randbytes(3000))
    os.close(f)
    os.link(name, "link")
    os.rename("link", f"link{i}")
assert stored(source, len(big), 0) == big
`

// A replica for arm64 is part of every quorum, each processor opens the other's store, and an empty
// replica for arm64 catches up. QEMU does not show arm64's weaker order of memory accesses.
func TestAnArm64ReplicaAgreesWithThreeOthers(t *testing.T) {
	tier.Hours(t)
	takeTurn(t)
	c := newCluster(harness.NewSite(t)).init().start()
	native, arm64 := c.program, emulatedArm64(t)
	guest := c.Guest()
	mount := c.Mount(guest, harness.Port)
	script := kit.Write(t, filepath.Join(t.TempDir(), "work.py"), edgesOfIntegers, 0o644)
	work := func(dir string) { harness.RunScript(t, guest, fmt.Sprintf("python3 %q %s/%s", script, mount, dir)) }
	startAs := func(program string, id int) {
		c.program = program
		c.startReplica(id)
		c.AwaitEqualRoots(c.dir)
		c.wait()
	}
	work("before")
	c.running[0].Kill()
	startAs(arm64, 0)

	c.running[3].Kill()
	work("with-arm64")
	c.bfsd("snapshot create", "mixed")
	harness.RunScript(t, guest, "rm "+mount+"/before/big")
	c.bfsd("snapshot restore", "mixed", "/before/big", "--yes")
	c.AwaitEqualRoots(c.dir, 3)
	startAs(native, 3)

	c.running[0].Kill()
	c.bfsd("fsck", "--id", "0")
	startAs(native, 0)

	c.running[1].Kill()
	c.must(os.RemoveAll(filepath.Join(c.dir, "replica-1", "store")))
	startAs(arm64, 1)
	fresh := c.Guest()
	harness.RunScript(t, fresh, "cd "+c.Mount(fresh, harness.Port)+"; cmp before/big with-arm64/big")
}

// packageForArm64 builds the package and the image in the directory $1, with the native program $2,
// and unpacks the package there.
const packageForArm64 = `GOARCH=arm64 CGO_ENABLED=0 go build -trimpath -ldflags '-s -w' -o "$1/bfsd" ./cmd/bfsd
DPKG_DEB_COMPRESSOR_TYPE=none deploy/package/build "$1/bfsd" "$1" "$2"
deploy/container/image "$1/bfsd" "$1/image.tar"
cd "$1"
grep -q '"architecture":"arm64"' image.tar
test "$(dpkg-deb --field bfsd_*_arm64.deb Architecture)" = arm64
dpkg-deb --extract bfsd_*_arm64.deb .`

// emulatedArm64 returns a script that runs the program of the Debian package for arm64 under QEMU.
func emulatedArm64(t *testing.T) string {
	t.Helper()
	qemu := prereq.Program(t, "qemu-aarch64-static")
	for _, tool := range []string{"help2man", "dpkg-deb", "jq"} {
		prereq.Program(t, tool)
	}
	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "sh", "-euxc", packageForArm64, "sh", dir, testbin.Bfsd(t))
	build.Dir = "../../.."
	kit.Output(t, build)
	// Without the variable, a server would start itself again, and without QEMU.
	script := fmt.Sprintf("#!/bin/sh\nGODEBUG=schedtrace=0 exec %q %q \"$@\"\n", qemu, dir+"/usr/bin/bfsd")
	return kit.Write(t, filepath.Join(dir, "emulated"), script, 0o755)
}
