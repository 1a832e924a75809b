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
// states. The situations share one cluster with a past, and each leaves all its machines working.
// Each block is typed twice.
func TestThePageOfRecovery(t *testing.T) {
	tier.Long(t)
	r := newRescuer(t)
	r.livePast()
	r.write("/home/alice", "the only copy")
	for _, situation := range []struct {
		name   string
		rescue func(*rescuer)
	}{
		{"the mount hangs", (*rescuer).stoppedGateway},
		{"replicas are down", (*rescuer).twoDown},
		{"an upgrade beside a broken replica", (*rescuer).brokenUpgrade},
		{"a disk is damaged", (*rescuer).damagedDisk},
		{"too many stores were set aside", (*rescuer).threeSetAside},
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
			r.checkMachines()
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

// The primary's machine misses the rescue, and returns with a file that lists the lost operator.
// Then two more replicas get that file.
func TestARescueBesideADeadMachine(t *testing.T) {
	tier.Long(t)
	r := newRescuer(t)
	r.do("bfsd wait")
	r.do("mkdir /root/lost")
	r.do("mv * /root/lost")
	r.do("systemctl stop bfsd-replica@0")

	leftOut := []string{" a.example", "", " 0:a.example", "", "bfsd wait", "bfsd wait --id 1,2,3"}
	r.do(r.script(r.next("The operator's key is lost"), leftOut...))
	r.do(r.script(r.next("The operator's key is lost"), leftOut...))
	r.do("mv /root/bfsd-rescue/* .")
	r.do("bfsd snapshot create rescued")

	r.do("cp /root/lost/cluster.toml /etc/bfsd") // the lab's replicas share this file
	r.do("systemctl start bfsd-replica@0")
	r.await("bfsd status | grep '^replica 0: .*client 102, .*every replica needs the new cluster.toml'")
	const restart = "for i in %s; do ../bfsd/install replica $i; bfsd wait; done"
	r.do("bfsd wait")
	r.do(fmt.Sprintf(restart, "1 2")) // now a quorum has the old file
	r.await("test $(grep -l 'it has a former operator' /var/lib/bfsd-replica@*.log | wc -l) = 3")
	r.fail("bfsd snapshot create stolen --timeout 1s --config /root/lost/cluster.toml")
	r.do("bfsd snapshot create still")
	r.fail("bfsd doctor --config /root/lost/cluster.toml >/root/said")
	r.do("grep '^wrong .*/root/lost/cluster.toml is outdated: its operator 102' /root/said")

	r.do("cp cluster.toml ../bfsd")
	r.do(fmt.Sprintf(restart, "0 1 2"))
	r.do("cp /root/lost/cluster.toml ../bfsd")
	r.fail("../bfsd/install replica 0 2>/root/said")
	r.do("grep 'from before a rescue' /root/said && cmp cluster.toml /etc/bfsd/cluster.toml")
	r.do("bfsd key replace --member gateway")
	r.do("bfsd gateway remove gateway")
	r.await("bfsd status >/root/said && ! grep 'outdated keys' /root/said")
	r.do("bfsd doctor")
	status := r.do("bfsd status").text
	if strings.Contains(status, "does not count") {
		t.Errorf("a replica's file is still overruled:\n%s", status)
	}
}

func TestInstallDropsAnOperatorOnlyOnRequest(t *testing.T) {
	tier.Long(t)
	r := newRescuer(t)
	r.do("bfsd wait")
	r.do("cp cluster.toml old.toml")
	r.do("bfsd gateway add second --operator")
	r.do("cp cluster.toml ../bfsd")
	r.do("for i in 0 1 2; do ../bfsd/install replica $i; bfsd wait; done")
	r.await("bfsd doctor --config old.toml >/root/said; grep 'would drop the operators 103' /root/said")

	r.do("cp old.toml ../bfsd/cluster.toml")
	r.fail("../bfsd/install replica 0 2>/root/said")
	r.do("cmp cluster.toml /etc/bfsd/cluster.toml")
	r.do("sed -n 's/^If you mean that: //p' /root/said | sh -e")
	r.do("cmp old.toml /etc/bfsd/cluster.toml")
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
	r.guide = guide(t, map[string]int{"upgrade_check": 1, "upgrade": 1, "upgrade_back": 1, "restore": 3, "restore_mirror": 1, "mirror": 1, "edit": 4})
	for section := range strings.SplitSeq(kit.Read(t, "../docs/recovery.md"), "\n## ") {
		heading, text, _ := strings.Cut(section, "\n")
		for _, block := range shellBlock.FindAllStringSubmatch(text, -1) {
			r.page[heading] = append(r.page[heading], block[1])
		}
	}
	return r
}

// oneMachine makes ssh and scp act on this machine.
const oneMachine = `ssh() { shift; (cd /root; bash -c "$*"); }
scp() { local to=${!#}; cp -r "${@:1:$#-1}" "/root/${to#*:}"; }
`

// labNames turns the guide's names into the lab's. The program and the units are in place already.
var labNames = strings.NewReplacer(
	"a.example,b.example,c.example,d.example", obedientHosts,
	"--gateways desk", "--gateways gateway",
	"bfsd/install gateway", "sh -e bfsd/install-gateway",
	"bfsd/install mirror", "sh -e bfsd/install-mirror",
	"cat /mnt/bfsd/hello", "true",
	"~/bfsd-cluster", "/root/cluster",
	"bin/release/bfsd deploy/install deploy/*.service deploy/*.mount", "/usr/local/bin/bfsd",
	"bin/release/bfsd deploy/install deploy/*.service ", "",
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

// types runs a block twice. Both runs must succeed.
func (r *rescuer) types(block string, pairs ...string) message {
	r.t.Helper()
	r.do(r.script(block, pairs...))
	return r.do(r.script(block, pairs...))
}

// typesOnce is types for a block whose second run may refuse, because its work is done.
func (r *rescuer) typesOnce(block string, pairs ...string) {
	r.t.Helper()
	r.do(r.script(block, pairs...))
	r.shell(r.script(block, pairs...))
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
	if regexp.MustCompile(`scp .*cluster\.toml`).MatchString(r.guide["upgrade"][0]) {
		r.t.Error("the upgrade installs a cluster.toml, which may be outdated")
	}
	r.do("systemctl stop bfsd-replica@1")
	before := r.do(processes).text
	r.fail(r.script(r.guide["upgrade"][0], impatient...))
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
	r.fail("bfsd set-aside --dir " + data) // the replica runs
	r.fail("bfsd set-aside --dir " + data + "/store")
	r.fail("bfsd set-aside --mirror /var/lib/bfsd")
	r.do("test ! -e " + data + "/store/store.old-1; systemctl start bfsd-replica@3")

	r.do("systemctl stop bfsd-replica@2; find " + data + "/store -type f -exec truncate -s 100 {} +")
	r.types(block)
	r.do("test -d " + data + "/store/store.old-2; ! find " + data + " -user root | grep .")

	// Root does not follow a replica's link to files that the replica cannot move.
	r.do("cd /var/lib; install -d -o bfsd linked; mkdir roots; touch roots/1.log roots/high-water; ln -s ../roots linked/store")
	r.fail("bfsd set-aside --dir /var/lib/linked")
	r.do("test -f /var/lib/roots/1.log")

	r.do("mkdir -p /root/shop/store /root/shop/nodes; touch /root/shop/store/2026.log /root/shop/nodes/list")
	r.fail("bfsd set-aside --dir /root/shop")
	r.fail("bfsd set-aside --mirror /root/shop")
	r.do("ls /root/shop/store/2026.log /root/shop/nodes/list")
	r.fail("bfsd set-aside --mirror /var/lib/bfsd-mirror") // it runs, or waits for its next run
}

// threeSetAside takes a plain store, a mount point and a link.
func (r *rescuer) threeSetAside() {
	const each = "for i in 1 2 3; do data=/var/lib/bfsd/replica-$i; %s || exit; done"
	r.do("systemctl stop bfsd-replica@1")
	r.do("bfsd set-aside --dir /var/lib/bfsd/replica-1 2>&1").command("bfsd set-aside --undo").obey()
	r.do("test -f /var/lib/bfsd/replica-1/store/high-water")
	r.do("systemctl start bfsd-replica@1; bfsd wait")

	r.write("/home/recent", "in no checkpoint")
	r.do("bfsd wait")
	r.do(fmt.Sprintf(each, "systemctl stop bfsd-replica@$i"))
	r.do(fmt.Sprintf(each, "bfsd set-aside --dir $data | grep -o '/var[^;]*' >/root/old-$i"))
	r.do(fmt.Sprintf(each, "systemctl start bfsd-replica@$i"))
	r.await("(bfsd doctor --timeout 500ms || true) | grep 'bfsd set-aside --undo'")

	const old = " $i --config /etc/bfsd/cluster.toml --dir $(cat /root/old-$i)"
	r.do(fmt.Sprintf(each, "bfsd fsck --id"+old))
	r.do(fmt.Sprintf(each, "bfsd export --output - --stopped"+old+" | tar -t | grep home/recent"))

	r.types(r.next("Too many stores were set aside"), "2:c.example", "2:c.example 3:d.example")
	r.do(fmt.Sprintf(each, "rm -rf $data/store.old-* $data/store/store.old-*"))
}

func (r *rescuer) fullDisk() {
	const data = "/var/lib/bfsd/replica-2/store"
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
		r.typesOnce(r.next("Files are gone"), "NAME", "good", "GATEWAY", "infected", "TIME", "1h")
	}
	r.files = before
	r.types(r.next("Files are gone"))
	r.do(fmt.Sprintf("test \"$(cat ~/found/home/alice)\" = %q; rm last.tar", before["/home/alice"]))
}

// lostOperator loses the whole directory to a thief, while replica 0 lies about its files.
func (r *rescuer) lostOperator() {
	r.do("mv /root/cluster /root/lost; mkdir /root/cluster; cd /root/lost; bfsd gateway add spy; bfsd gateway add boss --operator")
	r.do("cd /root/lost; bfsd key replace --member laptop; bfsd key replace --member operator")
	r.do("cd /root/lost; bfsd member replace 2 --host 10.99.0.15 --prepare --key operator-102/key")
	begin, finish := r.next("The operator's key is lost"), r.next("The operator's key is lost")
	const lie = "cp /root/lost/cluster.toml copy-a.example.toml; echo nonsense >copy-a.example.chain; "
	begun := r.types(begin, "bfsd rescue", lie+"bfsd rescue")
	begun.command("bfsd rescue finish").and("--timeout 1s").fail() // too early
	r.do("cd /root/bfsd-rescue; mkdir hidden; mv operator-* hidden")
	r.fail(r.script(begin)) // the restarts would leave no operator
	r.do("cd /root/bfsd-rescue; mv hidden/* .; rmdir hidden")
	found := r.do(r.script(finish))
	r.fail(r.script(finish)) // after a later theft, it would end nobody's access
	for _, want := range []string{`spy +gateway +0`, `laptop +gateway +2`, `mirror +backup`, `10\.99\.0\.14`, `office, the TLS authority is missing`} {
		if !regexp.MustCompile(want).MatchString(found.text) {
			r.t.Errorf("the list lacks %q:\n%s", want, found.text)
		}
	}
	r.fail(r.script(begin)) // after a later theft, it must not appoint the same key
	r.do("cd /root/bfsd-rescue; bfsd member cancel | grep 'No change is planned'")

	r.do("mv /root/bfsd-rescue/* /root/lost/backup-101 .; cp -a /root/lost/operator-102/authority operator-*/")
	found.command("bfsd gateway remove").with("NAME", "spy").do()
	found.command("bfsd key replace --member").with("NAME", "laptop").do()
	r.do("bfsd gateway list >/root/said; ! grep -E 'spy|boss|^102' /root/said")
	r.fail("bfsd snapshot create stolen --timeout 1s --config /root/lost/cluster.toml")
	r.types(r.guide["edit"][3])
	r.types(r.guide["edit"][3], "install-gateway", "install-mirror")
	r.renewByHand("gateway-103", "backup-101")
	r.do("cp cluster.toml /root/trusted.toml; bfsd member rotate-keys") // which all machines must follow
}

// loseStores stops replicas, and empties their stores.
func (r *rescuer) loseStores(ids string) {
	r.t.Helper()
	r.do("for i in " + ids + "; do systemctl stop bfsd-replica@$i; rm -rf /var/lib/bfsd/replica-$i/store/*; done")
}

// startImported follows the page's link to the machines of the old cluster.
func (r *rescuer) startImported() {
	r.t.Helper()
	replicas, gateway, directory := r.guide["restore"][0], r.guide["restore"][1], r.guide["restore"][2]
	r.do(r.script(replicas))
	r.types(gateway)
	r.write("/home/restored", r.t.Name()) // the second run must keep it
	r.do(r.script(replicas))
	r.typesOnce(directory)
	r.fail(r.script(replicas))
	r.do("cp -a /root/lost/operator-102/authority operator-104")
	r.renewByHand("gateway-101", "backup-102")

	mirror := r.guide["restore_mirror"][0]
	r.do(r.script(mirror, "rm -r", "true")) // as if it were interrupted there
	r.typesOnce(mirror)
	r.do("bfsd fsck --mirror /var/lib/bfsd-mirror/mirror.old-1 --trust /root/trusted.toml")
	r.do("cd /var/lib/bfsd; test -L replica-3/store; test -f replica-0/store/store.old-1/high-water")
}

func (r *rescuer) lostQuorum() {
	r.write("/home/latest", "in no checkpoint")
	r.do("bfsd wait") // replica 0 does not lag
	r.loseStores("1 2 3")
	save := r.next("Too few replicas can come back")
	r.typesOnce(save)
	r.fail(r.script(save, "bfsd export", "false")) // the last disk has died, and the archive must stay
	r.typesOnce(r.page["Everything is lost"][0], "last.tar --trust cluster.toml", "replica-0.tar")
	r.startImported()
}

func (r *rescuer) lostCluster() {
	r.write("/home/unsaved", "after the mirror's last run")
	r.loseStores("2")
	r.typesOnce(r.next("Everything is lost"), "last.tar", "/var/lib/bfsd-mirror")
	r.startImported()
	r.do("cd /var/lib; test -d bfsd-mirror/mirror.old-2; test ! -e bfsd-mirror/mirror.old-3")
	r.do("cd /var/lib/bfsd; ls replica-1/store.old-1/high-water replica-3/store/store.old-1/high-water")
	delete(r.files, "/home/unsaved")
}
