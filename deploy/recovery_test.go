package deploy_test

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// An administrator types docs/recovery.md, and has all files afterwards, or lacks only what the page
// states. The situations share one cluster, and each leaves it working.
func TestThePageOfRecovery(t *testing.T) {
	tier.Long(t)
	r := newRescuer(t)
	r.write("/home/alice", "the only copy")
	for _, situation := range []struct {
		name   string
		rescue func(*rescuer)
	}{
		{"the mount hangs", (*rescuer).stoppedGateway},
		{"replicas are down", (*rescuer).twoDown},
		{"an upgrade beside a broken replica", (*rescuer).brokenUpgrade},
		{"a disk is damaged", (*rescuer).damagedDisk},
		{"a disk is full", (*rescuer).fullDisk},
		{"the file system is full", (*rescuer).fullFiles},
		{"files are gone", (*rescuer).lostFiles},
		{"the operator's key is lost", (*rescuer).lostOperator},
		{"too few replicas can come back", (*rescuer).lostQuorum},
		{"everything is lost", (*rescuer).lostCluster},
	} {
		passed := t.Run(situation.name, func(part *testing.T) {
			r.t = part
			defer func() { r.t = t }()
			situation.rescue(r)
			r.compare()
		})
		if !passed {
			return
		}
	}
	for heading, blocks := range r.page {
		if len(blocks) > 0 {
			t.Errorf("no situation types these commands of %q:\n%s", heading, blocks[0])
		}
	}
}

// Alerts and messages name pages and headings that exist.
func TestAdviceNamesPagesThatExist(t *testing.T) {
	reference := regexp.MustCompile(`(docs/[a-z]+\.md)(?:#([a-z0-9-]+))?`)
	texts := productLiterals(t)
	texts["prometheus/alerts.yml"] = kit.Read(t, "prometheus/alerts.yml")
	headings := 0
	for path, text := range texts {
		for _, m := range reference.FindAllStringSubmatch(text, -1) {
			page := kit.Read(t, "../"+m[1])
			if m[2] == "" {
				continue
			}
			headings++
			if !anchors(page)[m[2]] {
				t.Errorf("%s names %s, which has no such heading", path, m[0])
			}
		}
	}
	if headings < 10 {
		t.Errorf("found only %d references to headings", headings)
	}
}

// rescuer types the pages on the obedient's machine, which stands for all machines.
type rescuer struct {
	*obedient
	page  map[string][]string // the blocks of commands that are not typed yet, by heading
	guide map[string][]string // those of other pages, by part
}

func newRescuer(t *testing.T) *rescuer {
	t.Helper()
	r := &rescuer{obedient: newObedient(t), page: map[string][]string{}}
	r.guide = guide(t, map[string]int{"upgrade_check": 1, "upgrade": 1, "upgrade_back": 1, "restore": 3})
	for section := range strings.SplitSeq(kit.Read(t, "../docs/recovery.md"), "\n## ") {
		heading, text, _ := strings.Cut(section, "\n")
		for _, block := range shellBlock.FindAllStringSubmatch(text, -1) {
			r.page[heading] = append(r.page[heading], block[1])
		}
	}
	// install would also mount the gateway, which takes a kernel.
	outputOf(t, "cp", "bfsd-gateway.service", r.hosts[obedientHost].files+"/etc/systemd/system")
	r.do("id bfsd-gateway || useradd --system --user-group bfsd-gateway")
	r.installGateway(".")
	return r
}

func (r *rescuer) installGateway(dir string) {
	r.t.Helper()
	r.do("install -D -m 600 -o bfsd-gateway " + dir + "/gateway-100/key /etc/bfsd/gateway/key; systemctl restart bfsd-gateway")
}

// oneMachine makes ssh and scp act on this machine.
const oneMachine = `ssh() { shift; (cd /root; bash -c "$*"); }
scp() { local to=${!#}; cp -r "${@:1:$#-1}" "/root/${to#*:}"; }
`

// labNames turns the guide's names into the lab's. The program and the units are in place already.
var labNames = strings.NewReplacer(
	"a.example,b.example,c.example,d.example", obedientHosts,
	"--gateways desk", "--gateways gateway",
	"~/bfsd-cluster", "/root/cluster",
	"bin/release/bfsd deploy/install deploy/*.service deploy/*.mount", "/usr/local/bin/bfsd",
	"bin/release/", "",
	"make release\n", "",
	"rm /etc/bfsd/genesis", "rm -f /etc/bfsd/genesis", // the replicas share it
)

// script is a block as the lab runs it. pairs are further words and their replacements.
func (r *rescuer) script(block string, pairs ...string) string {
	return oneMachine + strings.NewReplacer(pairs...).Replace(labNames.Replace(block))
}

// next returns the next block below a heading of the page.
func (r *rescuer) next(heading string) string {
	r.t.Helper()
	blocks := r.page[heading]
	if len(blocks) == 0 {
		r.t.Fatalf("docs/recovery.md has no more commands below %q", heading)
	}
	r.page[heading] = blocks[1:]
	return blocks[0]
}

// types runs a block, which must succeed. set -e alone overlooks a failure before &&.
func (r *rescuer) types(block string, pairs ...string) message {
	r.t.Helper()
	return r.do(r.script(strings.TrimSpace(block), pairs...) + "\n[ $? = 0 ]" + loopEnd)
}

// impatient shortens the five minutes after which a block gives up.
var impatient = []string{"bfsd wait", "bfsd wait --timeout 1s"}

func (r *rescuer) stoppedGateway() {
	r.do("systemctl stop bfsd-gateway")
	r.types(r.next("The mount hangs"))
}

func (r *rescuer) twoDown() {
	r.do("systemctl stop bfsd-replica@1; systemctl stop bfsd-replica@2")
	r.fail("bfsd doctor --timeout 500ms >/root/said")
	r.do("grep docs/recovery.md /root/said")
	r.types(r.next("Replicas are down"))
	r.do("bfsd doctor --config /etc/bfsd/cluster.toml --id 1 | grep '^ok  *disk: /var/lib/bfsd/replica-1 '")
}

// brokenUpgrade follows docs/upgrading.md while replica 1 does not work.
func (r *rescuer) brokenUpgrade() {
	const processes = "for unit in replica@0 replica@2 replica@3 gateway; do systemctl show -p MainPID bfsd-$unit; done"
	r.types(r.guide["upgrade_check"][0])
	r.do("systemctl stop bfsd-replica@1")
	before := r.do(processes).text
	r.do(r.script(r.guide["upgrade"][0], impatient...))
	if after := r.do(processes).text; after != before {
		r.t.Fatalf("the loop has restarted a member while no replica could fail:\n%s\n%s", before, after)
	}
	r.types(r.guide["upgrade_back"][0])
	r.do("bfsd wait")
}

func (r *rescuer) damagedDisk() {
	const data = "/var/lib/bfsd/replica-2"
	block := r.next("A disk is damaged")
	r.do("systemctl stop bfsd-replica@3")
	r.fail(r.script(block, impatient...))
	r.do("test ! -e " + data + "/store.old*; systemctl start bfsd-replica@3")

	r.do("systemctl stop bfsd-replica@2; find " + data + "/store -type f -exec truncate -s 100 {} +")
	r.types(block)
	r.types(block) // beside the first one's old store
}

func (r *rescuer) fullDisk() {
	const data = "/var/lib/bfsd/replica-2"
	r.do("systemctl stop bfsd-replica@2; mv " + data + " /root/moved; mkdir " + data + "; mount -t tmpfs disk " + data)
	r.do("cp -a /root/moved/. " + data + "; rm /var/lib/bfsd-replica@2*.log; systemctl start bfsd-replica@2; bfsd wait")
	r.do("mount -o remount,size=$(df --output=used " + data + " | tail -n 1 | tr -d ' ')k " + data)
	r.write("/home/large", strings.Repeat("large ", 1<<20))
	r.await("grep -ih 'no space left' /var/lib/bfsd-replica@2*.log")
	r.do("mount -o remount,size=50% " + data)
	r.types(r.next("A disk is full"))
}

func (r *rescuer) fullFiles() {
	r.do("bfsd resize --max-bytes 6656KiB")
	r.await("bfsd status | grep 'nearly full'")
	r.types(r.next("The file system is full"), "SIZE", "64MiB")
	r.write("/home/more", r.files["/home/large"])
	r.compare()
	r.write("/home/more", "")
	r.write("/home/large", "")
}

func (r *rescuer) lostFiles() {
	r.do("bfsd snapshot create good; bfsd export --output last.tar")
	before := maps.Clone(r.files)
	r.write("/home/alice", "")
	r.write("/home/ransom", "pay")
	r.do("bfsd gateway add infected")
	for range 4 { // TestTheBadNight of package e2e takes these words from the output
		r.types(r.next("Files are gone"), "NAME", "good", "GATEWAY", "infected", "TIME", "1h")
	}
	r.files = before
	r.types(r.next("Files are gone"))
	r.do(fmt.Sprintf("test \"$(cat ~/found/home/alice)\" = %q; rm last.tar", before["/home/alice"]))
}

// lostOperator loses the whole directory, after changes that the replicas' cluster.toml lacks.
func (r *rescuer) lostOperator() {
	r.do("bfsd gateway add laptop; bfsd member rotate-keys; mv /root/cluster /root/lost; mkdir /root/cluster")
	r.types(r.next("The operator's key is lost"))
	r.types(r.next("The operator's key is lost"))
	r.do("mv /root/bfsd-rescue/* /root/lost/backup-101 .; bfsd snapshot create appointed; bfsd gateway list | grep laptop")
	r.fail("bfsd snapshot create stolen --timeout 1s --config /root/lost/cluster.toml")
}

// loseStores stops replicas, and empties their stores.
func (r *rescuer) loseStores(ids string) {
	r.t.Helper()
	r.do("for i in " + ids + "; do systemctl stop bfsd-replica@$i; rm -rf /var/lib/bfsd/replica-$i/store/*; done")
}

// startImported follows the page's link to the machines of the old cluster.
func (r *rescuer) startImported() {
	r.t.Helper()
	r.types(r.guide["restore"][0])
	r.installGateway("/root/bfsd-new")
	r.types(r.guide["restore"][2])
}

func (r *rescuer) lostQuorum() {
	r.write("/home/latest", "in no checkpoint")
	r.do("bfsd wait") // replica 0 does not lag
	r.loseStores("1 2 3")
	r.types(r.next("Too few replicas can come back"))
	r.types(r.page["Everything is lost"][0], "last.tar --trust cluster.toml", "replica-0.tar")
	r.startImported()
}

func (r *rescuer) lostCluster() {
	r.do("bfsd mirror --dir /root/mirror")
	r.write("/home/unsaved", "after the mirror's last run")
	r.loseStores("0 1 2 3")
	r.types(r.next("Everything is lost"), "last.tar", "/root/mirror")
	r.startImported()
	delete(r.files, "/home/unsaved")
}
