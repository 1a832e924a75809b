package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// teamUsers begins scripts. Ann and Ben are in the team, group 3000, and Eve is not. Max is in the
// 17 groups from 2001 on.
const teamUsers = `umask 022
as() { setpriv --reuid $1 --regid $1 --groups $2 sh -ec "$3"; }
ann() { as 1001 3000 "$*"; }
ben() { as 1002 3000 "$*"; }
eve() { as 1003 1003 "$*"; }
max() { as 1017 $(seq -s, 2001 2017) "$*"; }
says() { want=$1; shift; if out=$("$@" 2>&1); then out=success; fi
  case $out in *"$want"*) ;; *) echo "$*: $out, want $want" >&2; exit 1; esac; }
denied() { says 'Permission denied' "$@"; }
`

// keepCached is a load that keeps a file in the cache of a gateway, whose read leases would end
// between two scripts.
const keepCached = `until [ -e $stop ]; do read -r _ <$1; echo; sleep 0.1; done`

func needLists(t *testing.T) {
	t.Helper()
	prereq.Program(t, "setfacl")
	prereq.Program(t, "nfs4_setfacl")
}

// withAccounts returns a command that runs its arguments with accounts of their own, where only Max
// is known. Another user, in group 4000, has his number for a name.
func withAccounts(t *testing.T) []string {
	t.Helper()
	dir, groups := t.TempDir(), "payroll:x:4000:1017\n"
	for gid := 2001; gid <= 2017; gid++ {
		groups += fmt.Sprintf("g%d:x:%[1]d:max\n", gid)
	}
	kit.Write(t, filepath.Join(dir, "group"), groups, 0o644)
	kit.Write(t, filepath.Join(dir, "passwd"), "max:x:1017:1017::/:\n1017:x:5000:5000::/:\n", 0o644)
	const script = `for f in passwd group; do mount --bind "${0%/*}/$f" /etc/$f; done; exec "$@"`
	return []string{"unshare", "--mount", "sh", "-e", kit.Write(t, filepath.Join(dir, "run"), script, 0o644)}
}

// teamMachine has mounted its gateway by NFS 4.2 and 3.
type teamMachine struct {
	*ownMachine
	dir string // of the current case, below the root
}

// in runs a script in the case's directory by NFS 4.2. $v3 is the same directory by NFS 3.
func (m teamMachine) in(script string) string {
	m.t.Helper()
	return m.run(fmt.Sprintf("%sv3=/mnt/v3/%s; cd /mnt/own/%[2]s\n%s", teamUsers, m.dir, script))
}

// A case is named after the kernel that sets the lists. Programs start slowly on the newest one, so
// only make test-hours gives it the parts with many of them.
func TestATeamSharesADirectory(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	needLists(t)
	prereq.Program(t, "rsync")
	c, machines := ownMachines(t, kernelclient.VM)
	for _, m := range machines {
		m.killGateway()
		m.gateway = strings.Join(withAccounts(t), " ") + " env BFSD_MANAGE_GIDS=1 " + m.gateway
		m.startGateway()
		m.mount()
		m.run("mkdir /mnt/v3; mount -t nfs -o vers=3,tcp,nolock,port=12049,mountport=12049 127.0.0.1:/ /mnt/v3")
	}
	run := func(name string, first int, test func(m, other teamMachine)) {
		t.Run(kernels[first].name+"/"+name, func(t *testing.T) {
			dir := fmt.Sprint(name, first)
			m, other := teamMachine{machines[first], dir}, teamMachine{machines[1-first], dir}
			m.t, other.t = t, t
			m.run("mkdir -m 755 /mnt/own/" + dir)
			test(m, other)
		})
	}
	for first := range machines {
		run("inheritance", first, membersInherit)
	}
	for _, first := range tier.Stretch([]int{0}, []int{0, 1}) {
		run("groups", first, theSeventeenthGroupCounts)
		run("version3", first, version3KeepsLists)
	}
	for _, first := range tier.Stretch([]int{1}, []int{0, 1}) {
		run("revocation", first, aRightEndsAtOnce)
	}
	run("page", 0, typeTeamsPage)
	run("snapshots", 0, func(m, other teamMachine) { snapshotsKeepLists(m, tier.Stretch(m, other)) })
	c.AwaitEqualRoots(c.dir)
	machines[0].t = t
	backupsKeepLists(machines[0])
}

func membersInherit(m, other teamMachine) {
	m.in(`mkdir -m 711 team; nfs4_setfacl -a A:fdg:3000:RWX team
ann "echo first >team/plan; mkdir team/sub; set -C; echo >team/sub/exclusive; echo >$v3/team/old"`)
	other.in(`ben 'for f in plan sub/exclusive sub/new old; do echo second >>team/$f; done'
denied eve cat team/plan`)
	says(m.t, m.in("ann cat team/plan"), "first\nsecond")
}

func theSeventeenthGroupCounts(m, _ teamMachine) {
	m.in(`install -d -m 770 -g 2017 last; install -d -m 770 -g 4000 payroll
max "echo >last/four; echo >$v3/last/three"
denied eve 'echo >last/eve'
denied as 1017 4000 'echo >payroll/max'`)
}

// printLists prints the owners and lists of the current directory and all below it.
const printLists = "find . ! -type l | sort | getfacl -n -"

func sameLists(t *testing.T, what, want, got string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" || !strings.Contains(got, "mask::") {
		t.Errorf("the lists %s (-want +got):\n%s", what, diff)
	}
}

func version3KeepsLists(m, other teamMachine) {
	want := m.in(`cd $v3; echo >plain; (umask 077; echo >f); setfacl -m u:1001:r f
mkdir -p /mnt/tree/d; cd /mnt/tree; echo >d/plain; echo >d/f; mkfifo fifo
setfacl -m u:1001:rwx,g:3000:-,m::rx d d/f fifo; setfacl -dm g:3000:rwx d
rsync -aA . $v3/tree
` + printLists)
	sameLists(m.t, "after rsync", want, other.in("cd $v3/tree;"+printLists))
	says(m.t, other.in(`cd $v3; ann cat f; denied ben cat f; ls -l f plain`), "-rw-r-----+ ", "-rw-r--r--  ")
}

func aRightEndsAtOnce(m, other teamMachine) {
	m.in(`echo secret >f; chmod 600 f; setfacl -m u:1001:r,u:1002:r $v3/f`)
	reader := startLoad(m.c.Site, other.Guest, keepCached, "/mnt/own/"+m.dir+"/f")
	defer reader.stop()
	reader.awaitRounds(3)
	other.in(`ann cat f $v3/f`)
	m.in(`nfs4_setfacl -x A::1001:rtcy f`) // the mode stays
	other.in(`denied ann cat f; denied ann cat $v3/f; ben cat f $v3/f`)
	m.in(`chmod g-r f`)
	other.in(`denied ben cat f; denied ben cat $v3/f`)
}

// typeTeamsPage types each block of the page into a shell. Those with setfacl need NFS 3.
func typeTeamsPage(m, _ teamMachine) {
	page := kit.Read(m.t, "../../../docs/teams.md")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(page, -1)
	if len(blocks) < 3 {
		m.t.Fatalf("the page has %d blocks of commands", len(blocks))
	}
	prints := regexp.MustCompile(`# prints (.*)`)
	for _, block := range blocks {
		mount := "/mnt/own/"
		if strings.HasPrefix(block[1], "setfacl") {
			mount = "/mnt/v3/"
		}
		out := m.run(strings.ReplaceAll(block[1], "/mnt/bfsd", mount+m.dir))
		for _, want := range prints.FindAllStringSubmatch(block[1], -1) {
			says(m.t, out, want[1])
		}
	}
}

// The modes alone would let Eve read everything.
func snapshotsKeepLists(m, other teamMachine) {
	want := m.in(`cd $v3; mkdir -p closed/talk gone later; echo >closed/talk/notes; echo >f; echo >gone/f
setfacl -m u:1003:- closed f gone/f; setfacl -dm g:3000:rwx gone closed/talk
` + printLists)
	m.c.bfsd("snapshot create s")
	m.in(`cd $v3; setfacl -b closed f; setfacl -k closed/talk; setfacl -m u:1003:- later; rm -r gone`)
	other.in(`eve cat f closed/talk/notes
for d in . $v3; do
  old="$d/.snapshot/s/f $d/.snapshot/s/gone/f $d/closed/talk/.snapshot/s/notes"
  ann "cat $old; ls $d/later/.snapshot"
  for f in $old; do denied eve "exec <$f"; done
  denied eve ls $d/later/.snapshot
done`)
	sameLists(m.t, "in the snapshot", want, m.in("cd $v3/.snapshot/s;"+printLists))
	m.in(`says Read-only setfacl -b $v3/.snapshot/s/f`)
	diff := m.c.bfsd("snapshot diff s")
	for _, name := range []string{"closed/", "closed/talk/", "f", "later/"} {
		says(m.t, diff, "attributes  /"+m.dir+"/"+name+"\n")
	}
	m.c.bfsd("snapshot restore s /" + m.dir)
	other.in(`denied eve cat f`)
	fresh := m.c.MountBy(3, m.Guest, harness.Port) // the other mounts have cached the lists
	sameLists(m.t, "after a restore", want, m.run("cd "+fresh+"/"+m.dir+";"+printLists))
}

// backupsKeepLists backs up what all cases have left.
func backupsKeepLists(m *ownMachine) {
	c, archive, fresh := m.c, filepath.Join(m.t.TempDir(), "backup.tar"), filepath.Join(m.t.TempDir(), "new")
	listsIn := func(dir string) string {
		return m.run("cd " + dir + ";" + strings.Replace(printLists, ".", "*", 1)) // tar skips the root
	}
	want := listsIn(c.MountBy(3, m.Guest, harness.Port))
	c.bfsd("backup create --output", archive)
	m.run("mkdir /mnt/unpacked; tar --acls -xpf " + archive + " -C /mnt/unpacked --strip-components=2 bfsd-backup/files")
	sameLists(m.t, "that tar unpacks", want, listsIn("/mnt/unpacked"))

	c.running[3].Stop()
	c.bfsd("fsck --id 3")

	const port = harness.Port + 1000
	c.Run(append([]string{"backup", "restore", archive, "--trust", c.config(), "--gateways", "site"}, c.Placement(fresh)...)...)
	harness.StartUp(c.Site, fresh, "--nfs", c.Addr(port), "--status", c.Addr(port+49))
	sameLists(m.t, "after a restore", want, listsIn(c.MountBy(3, m.Guest, port)))
}
