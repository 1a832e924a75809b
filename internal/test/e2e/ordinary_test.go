package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// desk is a shell in a directory of a machine's mount.
type desk struct {
	*ownMachine
	dir string
}

func (d desk) sh(script string) string {
	d.t.Helper()
	return d.run("cd " + d.dir + "\n" + script)
}

// prints compares the words that a script prints.
func (d desk) prints(script, want string) {
	d.t.Helper()
	if got := strings.Join(strings.Fields(d.sh(script)), " "); got != want {
		d.t.Errorf("%s\nprints %q, want %q", script, got, want)
	}
}

func (d desk) number(script string) int {
	d.t.Helper()
	n, err := strconv.Atoi(d.sh(script))
	kit.Must(d.t, err)
	return n
}

// Two machines mount their own gateways without options. Programs on each do what works on a local
// disk, and the other machine sees the result.
func TestOrdinaryProgramsWorkAsOnALocalDisk(t *testing.T) {
	tier.Hours(t)
	for _, program := range []string{"setfattr", "getfattr", "rsync", "mkfs.ext4", "perl"} {
		prereq.Program(t, program)
	}
	_, machines := ownMachines(t, kernelclient.VM)
	for _, m := range machines {
		m.run(plainMount)
		if err := m.MountDisk(t.Context(), "/mnt/disk"); err != nil {
			t.Fatal(err)
		}
	}
	readLater := removeOpenFiles(machines)
	for n, tc := range []struct {
		name string
		test func(a, b desk)
	}{
		{"extended attributes", keepAttributes},
		{"holes", makeAndFindHoles},
		{"cp", copyOnTheReplicas},
		{"open files", readRemovedFiles},
		{"an open file and one gateway", readAFileThatAnotherMountReplaces},
		{"df", seeOwnQuota},
		{"locks", excludeEachOther},
	} {
		for i, kernel := range kernels {
			t.Run(tc.name+"/"+kernel.name, func(t *testing.T) {
				dir := fmt.Sprintf("/mnt/own/%d-%d", n, i)
				a, b := desk{machines[i], dir}, desk{machines[1-i], dir}
				a.t, b.t = t, t
				a.run("mkdir -m 777 " + dir)
				tc.test(a, b)
			})
		}
	}
	t.Parallel()
	t.Run("a file that is open for long", readLater)
}

func keepAttributes(a, b desk) {
	a.sh(`echo >set; setfattr -n user.tag -v blue set
mkdir /mnt/disk/d; echo >/mnt/disk/d/f; setfattr -n user.tag -v blue /mnt/disk/d /mnt/disk/d/f
rsync -aX /mnt/disk/d/ rsync
mkdir tar; tar --xattrs -C /mnt/disk/d -c . | tar --xattrs -C tar -x
mv /mnt/disk/d mv
cp -a mv cp`)
	b.prints("getfattr --only-values -n user.tag set rsync rsync/f tar tar/f mv mv/f cp cp/f", strings.Repeat("blue", 9))

	// Both kernels and both gateways have cached the attribute. Opening a file revalidates it.
	a.prints("getfattr -d set", `# file: set user.tag="blue"`)
	b.sh("setfattr -x user.tag set; setfattr -n user.other -v red set")
	a.prints("getfattr -d set <set", `# file: set user.other="red"`)
}

func makeAndFindHoles(a, b desk) {
	a.sh("fallocate -l 10M empty")
	b.prints("stat -c %s empty; du -m empty; cmp -n 65536 empty /dev/zero; rm empty", "10485760 10 empty")

	const used = "echo $(($(stat -c '%b * %B' image) >> 20))"
	const free = "echo $(($(stat -f -c '%f * %S' .) >> 20))"
	a.prints("yes | head -c 2M >image; truncate -s 1G image; echo end >>image\n"+used, "2")
	before := a.number(free)
	a.prints("fallocate -p -o 0 -l 1M image\n"+used, "1")
	// A snapshot of the full hour would hold the space.
	if after := a.number(free); after <= before && a.sh("ls .snapshot") == "" {
		a.t.Errorf("%d MiB were free before the hole, and %d are after it", before, after)
	}
	// 3 is SEEK_DATA, and 4 is SEEK_HOLE.
	b.prints(`cmp -n 1048576 image /dev/zero
perl -le 'while ($at = sysseek STDIN, $at, 3) { print $at; print $at = sysseek STDIN, $at, 4 }' <image`,
		fmt.Sprint(1<<20, 2<<20, 1<<30, 1<<30+4))
}

func copyOnTheReplicas(a, b desk) {
	// Loopback leads to the gateway, and the other interface to the replicas.
	const traffic = `sum=0; for f in /sys/class/net/*/statistics/?x_bytes; do read n <$f; sum=$((sum + n)); done; echo $sum`
	size := fsop.CopyMax + 12345 // more than one step
	sum := b.sh(fmt.Sprintf("head -c %d /dev/urandom | tee large | cksum", size))
	before := a.number(traffic)
	a.sh("cp large copy")
	if sent := a.number(traffic) - before; sent > size/4 {
		a.t.Errorf("a copy of %d bytes has put %d on the network", size, sent)
	}
	a.prints("cksum <copy", sum)
}

// readsOn lets the holder read the next line of an open file, which the kernel must fetch.
func (d desk) readsOn(fd int, want string) {
	d.t.Helper()
	forget := fmt.Sprintf(`perl -e "exit syscall %d, 0, 0, 0, %d"`, unix.SYS_FADVISE64, unix.FADV_DONTNEED)
	if d.tell(fmt.Sprintf("{ %s && head -c %d; } <&%d >/mnt/line", forget, len(want)+1, fd)) != "succeeds" {
		d.t.Errorf("reading %q from descriptor %d: %s", want, fd, d.run("tail -n 1 "+d.holder+"/holder.log"))
		return
	}
	d.prints(`read -r line </mnt/line; echo "$line"`, want)
}

func readRemovedFiles(a, b desk) {
	b.sh(`for f in replaced removed unseen; do printf '%s\n' one two three >$f; done; echo new >new`)
	a.startHolder("cd " + a.dir + "; exec 7<replaced 8<removed 9<unseen")
	defer a.killHolder()
	b.sh("mv new replaced; rm removed")
	a.readsOn(7, "one")
	a.readsOn(8, "one")

	const second = "cat replaced removed 2>&1 || true"
	const sees = "new cat: removed: No such file or directory"
	a.prints(second, sees)
	a.readsOn(7, "two")
	a.readsOn(8, "two")

	a.killGateway()
	b.sh("rm unseen")
	a.startGateway()
	a.readsOn(7, "three")
	a.readsOn(8, "three")
	a.readsOn(9, "one")
	a.prints(second, sees)
	b.prints("ls -A", "replaced")
}

// A second mount does not know that the file is open, so the kernel does not rename it instead.
func readAFileThatAnotherMountReplaces(a, _ desk) {
	a.prints(`mkdir /mnt/again; mount -t nfs -o nosharecache 127.0.0.1:/ /mnt/again
there=/mnt/again/${PWD##*/}
echo old >$there/f; exec 3<f
echo new >$there/g; mv $there/g $there/f
cat f - f <&3
umount /mnt/again`, "new old new")
}

// removeOpenFiles lets each machine open a file that the other removes. readLater reads them after
// the time for which the replicas keep a removed file that nobody has open.
func removeOpenFiles(machines [2]*ownMachine) (readLater func(*testing.T)) {
	var readers [2]desk
	for i, m := range machines {
		readers[i] = desk{new(*m), "/mnt/own"}
		readers[i].holder = "/mnt/reader"
		file := fmt.Sprint("/mnt/own/open", i)
		machines[1-i].run("echo old >" + file)
		readers[i].startHolder("exec 9<" + file)
		machines[1-i].run("rm " + file)
	}
	expired := time.After(time.Duration(fsop.RemovedFor) + time.Minute)
	return func(t *testing.T) {
		<-expired
		readers[0].t, readers[1].t = t, t
		for i, reader := range readers {
			readers[1-i].sh(fmt.Sprint("echo new >open", i))
			reader.readsOn(9, "old")
		}
	}
}

func excludeEachOther(holder, waiter desk) {
	t := holder.t
	for _, kind := range []string{"fcntl", "flock"} {
		ex := lockRequest{File: kind, Kind: kind, Type: unix.F_WRLCK}
		if !holder.ask(t, ex).Held || waiter.ask(t, ex).Held {
			t.Fatalf("%s: not granted, or granted to both", kind)
		}
		done := waiter.later(t, ex)
		waits(t, done)
		holder.free(t, kind, kind)
		granted(t, done)
		waiter.free(t, kind, kind)
	}
}

func seeOwnQuota(a, b desk) {
	const user, df = "setpriv --reuid 1234 --regid 1234 --clear-groups ", "df -m --output=size,avail ."
	a.c.bfsd("quota set --user 1234 --max-bytes 2MiB")
	a.prints(user+df, "1M-blocks Avail 2 2")
	a.prints(user+"fallocate -l 1M reserved; "+user+df, "1M-blocks Avail 2 1")
	says(a.t, a.sh("! "+user+"dd if=/dev/zero of=f bs=256k count=5 oflag=direct 2>&1"), "quota exceeded")
	a.sh("yes | head -c 1M | " + user + "dd of=reserved bs=64k conv=notrunc,fsync")
	b.prints("grep -c y reserved", "524288")
	a.prints(user+df, "1M-blocks Avail 2 0")
	if size := a.number("df -m --output=size . | tail -n 1"); size <= 2 {
		a.t.Errorf("root sees a file system of %d MiB", size)
	}
	b.sh("rm f reserved") // they stay for a while, but count for no quota
	a.prints(user+df, "1M-blocks Avail 2 2")
}
