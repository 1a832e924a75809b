package e2e

import (
	"fmt"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// everyKind fills the current directory. Only the directory lists has access control lists.
const everyKind = `mkdir -p lists/d closed/inner shared/plain empty
for name in ' a b ' -rf '*' 'back\slash' "$(printf 'new\nline\033[2J\377')" ünï .hidden $(printf %0255d 0); do echo "$name" >"./$name"; done
echo one >f; : >nothing; echo >closed/inner/f; echo >program; echo >unreadable; echo >lists/d/before; : >lists/d/nothing; echo >lists/f
ln -s f link; ln -s /etc absolute; ln -s ./loop loop; mkfifo fifo lists/fifo; mknod char c 1 3; mknod block b 259 70000
perl -MSocket -e 'socket S, AF_UNIX, SOCK_STREAM, 0; bind S, pack_sockaddr_un "socket" or die'
ln f link fifo closed; ln f shared
seq 400000 >large; truncate -s 3M sparse; echo middle >>sparse; truncate -s 6M sparse hole
chown -h 1001:3000 program link shared closed fifo; chown 4000000000:4000000000 nothing
chmod 6755 program; chmod 3775 shared; chmod 0 unreadable; chmod 500 closed/inner closed
setfattr -n user.tag -v blue f closed nothing; setfattr -n user.empty f; setfattr -n user.long -v $(printf %05000d 0) large
setfacl -m u:1001:rw,g:3000:r,g::-,o::- lists/f lists/fifo; setfacl -m u:1003:-,d:g:3000:rwx lists/d; mkdir lists/d/after
touch -h -d @1000000000.123456789 f link closed empty
`

// mover is a machine with a local disk, /mnt/disk. It has mounted the gateway desk at /mnt/bfsd,
// and by NFS 3 at /mnt/v3.
type mover struct {
	*cluster
	guest *kernelclient.Guest
}

func newMover(t testing.TB, gateways string) mover {
	t.Helper()
	for _, program := range []string{"rsync", "setfacl", "setfattr", "perl"} {
		prereq.Program(t, program)
	}
	m := mover{cluster: newCluster(harness.NewSite(t)).init("--gateways", gateways).start()}
	m.guest = m.boot()
	m.must(m.guest.MountDisk(t.Context(), "/mnt/disk"))
	harness.RunScript(t, m.guest, fmt.Sprintf(`cd /mnt; mkdir bfsd v3 cluster bin; ln -s %s bin/bfsd
mount -t nfs %[2]s:/ bfsd; mount -t nfs -o vers=3,tcp,nolock,lookupcache=none,port=2049,mountport=2049 %[2]s:/ v3
cd %s; cp -a cluster.toml gateway-* operator-* /mnt/cluster`, m.program, m.Host(), m.dir))
	return m
}

// boot starts a machine that can also be an NFS server.
func (m mover) boot() *kernelclient.Guest {
	prereq.Kernel(m.T, kernelclient.UML.Available())
	g, err := m.Network.StartGuest(m.T.Context(), kernelclient.GuestOptions{Kind: kernelclient.UML, Modules: []string{"nfsv4", "nfsd", "loop"}})
	m.must(err)
	m.T.Cleanup(g.Kill)
	return g
}

// startKnfsd serves ext4 from a file of the host, or else a tmpfs.
func (m mover) startKnfsd(g *kernelclient.Guest, image string) {
	prereq.Program(m.T, "rpc.nfsd")
	harness.RunScript(m.T, g, "EXPORT=/run/export MOUNT_PORT=20048 VERSION=4 DISK="+image+"\n"+kit.Read(m.T, "../../../bench/andrew/knfsd.sh"))
}

func (m mover) sh(script string) string {
	m.T.Helper()
	return harness.RunScript(m.T, m.guest, "PATH=/mnt/bin:$PATH; cd /mnt/cluster\n"+script)
}

// same compares the disk with a directory of the cluster. rsync sees extended attributes only by
// NFS 4.2, and lists only by NFS 3.
func (m mover) same(dir string) {
	m.T.Helper()
	out := m.sh(fmt.Sprintf(`echo 2 >/proc/sys/vm/drop_caches; flags='--numeric-ids --delete --modify-window=-1 --exclude=.snapshot'
rsync -aHAXSnci $flags --exclude /lists /mnt/disk/ /mnt/bfsd%[1]s/
rsync -aHASnci $flags --exclude /many /mnt/disk/ /mnt/v3%[1]s/`, dir))
	if out != "" {
		m.T.Errorf("%s differs from its source:\n%s", dir, out)
	}
}

func TestPutCopiesEveryKindOfFileThroughCrashes(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	m := newMover(t, "desk,mover")
	m.sh("cd /mnt/disk\n" + everyKind + "mkdir many; for i in $(seq 400); do echo $i >many/$i; done; setfacl -dm u:1003:rwx /mnt/v3")
	says(t, m.exits(1, "put --timeout 5m --key", harness.KeyPath(m.dir, 100), t.TempDir(), "/"), "another program uses the key")

	const put = "bfsd put --key gateway-101/key /mnt/disk "
	begin := func(dir string) string {
		// A process that is stopped when its shell ends gets SIGHUP, unless it has its own session.
		return "setsid " + put + dir + " >log 2>&1 &\nuntil [ -e /mnt/v3" + dir + "/many ] || [ -s log ]; do :; done\n"
	}
	m.sh(begin("/killed") + "kill -9 $!; ! wait $!")
	m.sh(put + "/killed")
	m.same("/killed")

	pid := m.sh(begin("/survived") + "kill -STOP $!; test ! -s log; echo $!")
	m.running[int(m.Status(m.dir).Primary)].Kill()
	says(t, m.sh("kill -CONT "+pid+"until grep -e ^copied -e '^bfsd put:' log; do sleep 0.1; done"), "copied")
	says(t, m.sh(put+"/survived"), "copied 0 of")
	m.same("/survived")

	// The gateway has cached these files.
	m.sh("cd /mnt/disk; echo two >>f; chmod 600 sparse; setfattr -x user.long large; setfacl -b lists/f; setfacl -k lists/d; rm -r many/*")
	says(t, m.sh(put+"/survived; cat /mnt/v3/survived/f;"+put+"/survived --check"), "one\ntwo")

	out := m.sh("mkdir -p /mnt/odd/d; setfattr -n trusted.a /mnt/odd /mnt/odd/d; bfsd put --key gateway-101/key /mnt/odd /odd")
	if strings.Count(out, "not kept") != 1 {
		t.Errorf("one kind of loss gives:\n%s", out)
	}
	says(t, m.sh("! bfsd put --key gateway-101/key /mnt/v3/odd /odd/d/again"), "the target itself")
}

func TestPutCopiesUsrShare(t *testing.T) {
	tier.Hours(t)
	m, tree := newMover(t, "desk,mover"), tier.Stretch("/usr/share/perl", "/usr/share/doc")
	ctx := kit.Within(t, m.Lifetime()) // the tree may have any size, so the usual deadline is too short
	t.Log(kit.Output(t, m.Command(ctx, "put", "--config", m.config(), "--key", harness.KeyPath(m.dir, 101), tree, "/share")))
	if out := m.sh("rsync -aHAXSnci --numeric-ids --delete " + tree + "/ /mnt/bfsd/share/"); out != "" {
		t.Errorf("the copy differs:\n%.4000s", out)
	}
}
