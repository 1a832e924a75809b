package e2e

import (
	"fmt"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// twoUsers begins the scripts of the cases.
const twoUsers = `alice() { setpriv --reuid 1000 --regid 1000 --clear-groups bash -c "$*"; }
bob() { setpriv --reuid 1001 --regid 1001 --clear-groups bash -c "$*"; }
fails() { if "$@"; then echo "$* has succeeded"; exit 1; fi; }
`

// snapshotCases are scripts in a directory of Alice's, before and after the snapshot $s is taken.
var snapshotCases = []struct{ name, before, after string }{
	{
		"the owner's listing opens no closed file", `alice 'chmod 700 . && mkdir talk && echo salaries >talk/notes'`,
		`alice 'rm talk/notes && chmod 755 .'
fails bob cat talk/.snapshot/$s/notes
alice "ls -l talk/.snapshot && cat talk/.snapshot/$s/notes"
fails bob cat talk/.snapshot/$s/notes
fails bob ls talk/.snapshot/$s/`,
	},
	{
		"cd .. leads into no closed home", `alice mkdir -p home/work`,
		`alice 'chmod 700 home && echo new >home/work/plan'
mkfifo -m 666 /mnt/there$s /mnt/go$s
bob "cd .snapshot/$s/home/work; echo >/mnt/there$s; read </mnt/go$s; test -d ../../home/work && ! cat ../../plan || exit 1" &
read -r _ </mnt/there$s
alice ls -l home/work/.snapshot
echo >/mnt/go$s; wait $!`,
	},
	{
		"find keeps its way", `for i in 1 2 3; do mkdir -p $i/a/b/c/d/e/f/g; echo >$i/a/b/c/d/e/f/g/leaf; done`,
		`test "$(find .snapshot/$s -name leaf -print -exec sh -c 'ls -l 1/.snapshot 2/.snapshot 3/.snapshot >/dev/null' \; | wc -l)" = 3`,
	},
	{
		"a removed program or device gives no privilege", `cp /usr/bin/id tool; chmod 4755 tool; mknod -m 666 zero c 1 5
test "$(bob ./tool -u)" = 0; bob head -c 1 zero`,
		`rm tool zero
fails bob .snapshot/$s/tool -u
fails bob "exec 3<.snapshot/$s/tool; .snapshot/$s/tool -u"
fails bob "exec 3<.snapshot/$s/tool; /proc/self/fd/3 -u"
fails bob head -c 1 .snapshot/$s/zero
cp -a .snapshot/$s/tool .; test "$(stat -c %a tool)" = 4755`,
	},
	{"the directory is there before the first snapshot", `test "$(ls .snapshot)" = ""`, `ls .snapshot | grep -qx $s`},
	{
		"tar unpacks a directory with the name", `mkdir -p /mnt/from$s/a/.snapshot; echo mine >/mnt/from$s/a/.snapshot/f`,
		`tar -C /mnt/from$s -cf - a | tar -xf -; grep -x mine a/.snapshot/f`,
	},
}

// A kernel shares its lookups among its users, and has each directory in one place.
func TestSnapshotsKeepSecretsAmongTheUsersOfAMachine(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	for _, kernel := range kernels {
		t.Run(kernel.name, func(t *testing.T) {
			if kernel.kind == kernelclient.VM {
				tier.Hours(t)
			}
			u := upWithoutSchedule(harness.NewSite(t))
			guest, _ := machineOf(t, u.Site, kernel.kind)
			for _, version := range []int{3, 4} {
				mount := u.MountBy(version, guest, harness.Port)
				for i, c := range snapshotCases {
					t.Run(fmt.Sprint(version, "/", c.name), func(t *testing.T) {
						name := fmt.Sprint(version, "-", i)
						in := fmt.Sprintf("%ss=%s; cd %s\n", twoUsers, name, mount)
						harness.RunScript(t, guest, in+"mkdir $s; chown 1000:1000 $s; cd $s\n"+c.before)
						u.bfsd("snapshot create " + name)
						harness.RunScript(t, guest, in+"cd $s\n"+c.after)
						u.bfsd("snapshot delete " + name)
					})
				}
			}
		})
	}
}

// Two machines have the files in their caches, and in those of their own gateways. A shell on one is still in the removed directory.
func TestMachinesSeeARestoreAndANewNameOfTheHiddenDirectory(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	prereq.Program(t, "git")
	u, machines := ownMachines(t, secondKernel())
	m := machines[0]
	const look = "cd /mnt/own; ls; ls papers; cat papers/draft notes"
	for _, m := range machines {
		m.mount()
	}
	m.run("cd /mnt/own; mkdir papers; echo words >papers/draft; echo right >notes")
	u.bfsd("snapshot create before")
	m.run("cd /mnt/own/papers; sleep infinity >/dev/null 2>&1 &\ncd ..; rm -r papers; echo wrong | dd of=notes conv=notrunc status=none; touch -r .snapshot/before/notes notes; touch 'a\nb'")
	for _, m := range machines {
		says(t, m.run("cd /mnt/own; ls; cat notes"), "wrong")
	}
	want := "added       $'/a\\x0ab'\nchanged     /notes\nremoved     /papers/\nremoved     /papers/draft\n"
	if out := u.bfsd("snapshot diff before"); out != want {
		t.Errorf("the diff is\n%s, want\n%s", out, want)
	}
	u.bfsd("snapshot restore before /")
	says(t, u.bfsd("snapshot diff before --json"), `"changes": []`)
	for _, m := range machines {
		if out := strings.Join(strings.Fields(m.run(look)), " "); out != "notes papers draft words right" {
			t.Errorf("a machine sees %s", out)
		}
	}

	says(t, u.bfsd("snapshot directory .old"), ".old")
	m.run(`export HOME=/mnt; git init -q /mnt/source; cd /mnt/source; mkdir .snapshot; echo mine >.snapshot/f
git add .; git -c user.name=a -c user.email=a@example.org commit -qm files; git clone -q . /mnt/own/clone`)
	for _, m := range machines {
		m.run("cd /mnt/own; ls; grep -x mine clone/.snapshot/f; grep -x words papers/.old/before/draft")
	}
}
