package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// oldServer exports /mnt/disk, which stands for /home, and the file system carol inside it. Its
// clients desk, laptop and stranger are three more addresses of the same machine.
const oldServer = `cd /mnt/disk; chmod 755 .; mkdir carol build; mount -t tmpfs -o mode=755 nested carol
for d in . carol; do mkdir -m 700 $d/private; echo secret >$d/private/key; chown -R 1001 $d/private; done
echo a >rc; ln -s rc .bashrc; ln -s lists door; echo monday >thesis
for i in 1 2 3; do ip address add 10.98.0.$i/32 dev lo; done
exportfs -i -o rw,no_subtree_check,fsid=1 10.98.0.1:/mnt/disk
exportfs -i -o ro,no_subtree_check,fsid=1 10.98.0.2:/mnt/disk
exportfs -i -o ro,no_subtree_check,fsid=2 10.98.0.1:/mnt/disk/carol
`

// onOneMachine lets the page's commands act here. /mnt stands for root's home on the old server.
const onOneMachine = `ssh() { shift; (cd /mnt; "$@"); }
scp() { ln -s "$1" /mnt/mover; cp "$2" "$3" /mnt/mover; }
append() { cat /mnt/entries >>"$1"; }
EDITOR=append; export TMPDIR=/mnt
`

// rights returns what root and the owner may do with the private files of both exports, by way of
// each server. A server is its address, its NFS port and its mount port.
func (m mover) rights(servers ...string) string {
	return m.sh(`mkdir -p /mnt/client
try() { for d in /mnt/disk /mnt/disk/carol; do
  mount -t nfs -o vers=3,tcp,nolock,retry=0,port=$2,mountport=$3 $1:$d /mnt/client || { printf 'refused;'; continue; }
  for user in 0 1001; do
    if setpriv --reuid $user grep -q secret /mnt/client/private/key; then printf "$user reads,"; fi
    if setpriv --reuid $user chmod 644 /mnt/client/private/key; then printf "$user writes,"; fi
  done
  printf ';'; umount /mnt/client
done 2>/dev/null; echo; }
try ` + strings.Join(servers, "; try "))
}

func (m mover) runGateway(key string, port int) {
	m.sh(fmt.Sprintf(`setsid bfsd gateway --key %s --nfs 0.0.0.0:%d >gateway.log 2>&1 &
until grep -q ':%04[2]X 0*:0000 0A' /proc/net/tcp*; do kill -0 $!; sleep 0.1; done`, key, port))
}

func (m mover) entries(toml string) { m.sh("cat >/mnt/entries <<'END'\n" + toml + "END") }

// movingPage has the blocks of docs/moving.md.
type movingPage struct{ add, send, setPolicy, entries, first, last, remove, backEntry, back string }

func readMovingPage(t *testing.T) movingPage {
	text := strings.ReplaceAll(kit.Read(t, "../../../docs/moving.md"), "/home", "/mnt/disk")
	b := regexp.MustCompile("(?s)```(?:sh|toml)\n(.*?)```").FindAllStringSubmatch(text, -1)
	if len(b) != 9 {
		t.Fatalf("the page has %d blocks", len(b))
	}
	const there = "cd /mnt/mover\n"
	return movingPage{b[0][1], b[1][1], b[2][1], b[3][1], there + b[4][1], there + b[5][1], b[6][1], b[7][1], b[8][1]}
}

var printedKey = regexp.MustCompile(`gateway-\d+/key`)

func forCarol(entries string) string {
	return strings.ReplaceAll(entries, "/mnt/disk", "/mnt/disk/carol")
}

func TestThePageOnMovingInWorksWithKnfsd(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	moveIn(t, readMovingPage(t)).putFromMounts()
}

func TestTheWayBackFromAMoveKeepsWhatItReplaces(t *testing.T) {
	tier.Hours(t)
	takeTurn(t)
	page := readMovingPage(t)
	moveIn(t, page).goBack(page)
}

// moveIn follows the page up to the switch, and compares each client's rights with those before.
func moveIn(t *testing.T, page movingPage) mover {
	m := newMover(t, "other,desk,laptop")
	m.startKnfsd(m.guest, "")
	m.sh(oldServer + everyKind + "mkdir -p .snapshot/daily /mnt/bfsd/mnt/disk/carol")
	before := m.rights("10.98.0.1 2049 20048", "10.98.0.2 2049 20048", "10.98.0.3 2049 20048")
	if before != "1001 reads,1001 writes,;1001 reads,;\n1001 reads,;refused;\nrefused;refused;\n" {
		t.Fatalf("the old server gives:\n%s", before)
	}

	// After each step the operator may give up, and even type the way back that is meant for later.
	const digest = "tar -C /mnt/disk -c --sort=name --acls --xattrs --pax-option=delete=atime . 2>/dev/null | cksum"
	disk := m.sh(digest)
	step := func(block string) string {
		out := m.sh(onOneMachine + block)
		if block == page.first || tier.Third() {
			m.sh(onOneMachine + "! {\n" + strings.Replace(page.back, "-o ro,", "-o ro,retry=0,", 1) + "}")
		}
		if m.sh(digest) != disk || strings.HasSuffix(disk, " 0\n") {
			t.Fatalf("the old server's disk (%s) has changed by:\n%s", disk, block)
		}
		return out
	}
	step(strings.Replace(page.send, "gateway-ID/key", printedKey.FindString(step(page.add)), 1))
	nested := strings.Split(forCarol(page.entries), "\n\n")
	m.entries(page.entries + nested[0] + "\n" + strings.Replace(nested[2], "laptop", "desk", 1))
	step(page.setPolicy)
	step(page.first)
	m.sh(`bfsd snapshot create hourly; cd /mnt/disk; rm -r shared absolute sparse door build; mkdir sparse door; mv large moved
sed -i s/a/b/ .bashrc; echo more | tee -a build lists/f f carol/late`)
	disk = m.sh(digest)
	says(t, m.sh(strings.TrimSpace(page.first)+" --delete --dry-run 2>/dev/null"), "would delete /mnt/disk/shared/f", "needed at most")
	says(t, step(page.last), "deleted 9 files", "files and directories equal")
	step(page.remove)

	m.runGateway("gateway-101/key", 12149)
	m.runGateway("gateway-102/key", 12249)
	stranger := mover{m.cluster, m.Guest()} // a gateway takes every address of its machine for its own host
	harness.RunScript(t, stranger.guest, "mkdir /mnt/cluster")
	after := m.rights("127.0.0.1 12149 12149", "127.0.0.1 12249 12249") + stranger.rights(m.guest.Address()+" 12149 12149")
	if after != before {
		t.Errorf("the rights were\n%sand are\n%s", before, after)
	}
	says(t, m.rights(m.Host()+" 2049 2049"), "refused;refused;")
	return m
}

// goBack compares the copy with the disk, changes both, and follows the page back.
func (m mover) goBack(page movingPage) {
	key := printedKey.FindString(m.sh("bfsd gateway add back --export / --squash none"))
	m.entries(page.backEntry + forCarol(page.backEntry))
	m.sh("bfsd export-policy show | sed '/^version/r /mnt/entries' >policy.toml; bfsd export-policy set policy.toml")
	m.runGateway(key, 12049)
	m.sh("umount /mnt/bfsd /mnt/v3\n! {\n" + page.back + "}")
	m.sh(`cd /mnt; mount -t nfs -o vers=4.2,port=12049 127.0.0.1:/ bfsd
mount -t nfs -o vers=3,tcp,nolock,port=12049,mountport=12049 127.0.0.1:/ v3`)
	m.same("/mnt/disk")

	m.sh(`mount -t nfs -o vers=4.2,port=12149 127.0.0.1:/mnt/disk /mnt/client; cd /mnt/client
setpriv --reuid 1001 sh -ec 'echo later | tee -a lists/f private/new; rm private/key; setfattr -n user.new -v 1 private/new'
cd /mnt/disk; echo friday >>thesis; echo results >carol/new; setfattr -n trusted.own rc; echo 2 >/proc/sys/vm/drop_caches`)
	m.sh(onOneMachine + page.back)
	kept := m.sh(`cd /mnt/disk; test -d .snapshot/daily; setfattr -x trusted.own rc; cat private/new
cd replaced.*; stat -c %a .; cat thesis carol/new private/key; cd ..; rm -r replaced.*; touch -r /mnt/bfsd/mnt/disk .`)
	says(m.T, kept, "later\n700\nmonday\nfriday\nresults\nsecret\n")
	m.same("/mnt/disk")
}

// putFromMounts copies knfsd's first export by NFS 4.2 and 3, whose clients cache for an hour.
func (m mover) putFromMounts() {
	put := "bfsd put --key " + printedKey.FindString(m.sh("bfsd gateway add again --export / --squash none"))
	m.sh(fmt.Sprintf(`cd /mnt; mkdir old3 old4 disk/small; mount --bind disk/small /run/export; exportfs -f; cd disk/small
echo | tee tagged grows listed; setfattr -n user.tag -v blue . tagged grows; setfacl -m u:1001:r listed
mount -t nfs -o vers=4.2,actimeo=3600 %[1]s:/ /mnt/old4
mount -t nfs -o vers=3,nolock,actimeo=3600 %[1]s:/run/export /mnt/old3`, m.guest.Address()))
	says(m.T, m.sh(put+" /mnt/old4 /small"), "not kept", "capabilities", "mask")
	says(m.T, m.sh(put+" /mnt/old3 /small --check"), "extended attributes", "nested file systems", "4 of 4 files and directories equal")
	m.sh("cd /mnt/disk/small; chmod 600 tagged; echo more >>grows; echo new >new")
	m.sh(put + " /mnt/old3 /small --delete")
	says(m.T, m.sh(put+" /mnt/disk/small /small --check --delete"), "5 of 5 files and directories equal")

	m.sh("mkdir -p /mnt/bfsd/outer/source; echo >/mnt/bfsd/outer/source/f")
	says(m.T, m.sh("! "+put+" --delete /mnt/bfsd/outer/source/ /outer"), "the source itself")
	m.sh("cat /mnt/v3/outer/source/f")
}
