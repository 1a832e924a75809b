package deploy_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// An administrator types docs/recovery.md, and has all files afterwards, or lacks only what the page
// states. The situations share one cluster with a past, and each leaves all its machines working.
// Each block is typed twice.
func TestThePageOfRecovery(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	hosts := []string{offsite}
	if tier.Third() { // its kernel takes minutes; TestGuide types the desk's blocks, too
		hosts = append(hosts, desk)
	}
	r := newRescuer(t, hosts...)
	r.livePast()
	r.write("/home/alice", "the only copy")
	for _, situation := range []struct {
		name   string
		rescue func(*rescuer)
	}{
		{"the mount hangs", (*rescuer).stoppedGateway},
		{"a disk is damaged", (*rescuer).damagedDisk},
		{"too many stores were set aside", (*rescuer).threeSetAside},
		{"a disk is full", (*rescuer).fullDisk},
		{"the file system is full", (*rescuer).fullFiles},
		{"files are gone", (*rescuer).lostFiles},
		{"the operator's key is lost", (*rescuer).lostOperator},
		// These two update the replicas' cluster.toml, which the rescue is to find outdated.
		{"replicas are down", (*rescuer).twoDown},
		{"an upgrade beside a broken replica", (*rescuer).brokenUpgrade},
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
	t.Parallel()
	r := newRescuer(t)
	r.installReplicas()
	r.do("mkdir /root/lost")
	r.do("mv * /root/lost")
	r.hosts["a.example"].die()

	leftOut := []string{"a.example,", "", "bfsd deploy", "bfsd deploy --skip replica-0 --pause"}
	r.do(r.script(r.next("The operator's key is lost"), leftOut...))
	r.do(r.script(r.next("The operator's key is lost"), leftOut...))
	r.do("mv /root/bfsd-rescue/* .")
	r.do("bfsd snapshot create rescued")

	r.boot(r.hosts["a.example"])
	r.await("bfsd status | grep '^replica 0: .*the whole file is outdated: it has none of the present operators'")
	r.do("bfsd wait")
	// Now a quorum gets the old file.
	r.at("cp bfsd/cluster.toml /etc/bfsd; bfsd/install replica $i; bfsd wait", 1, 2)
	for _, host := range replicaHosts[:3] {
		r.await("ssh " + host + " 'cat /var/lib/*.log' | grep 'it has a former operator'")
	}
	r.fail("bfsd snapshot create stolen --timeout 1s --config /root/lost/cluster.toml")
	r.do("bfsd snapshot create still")
	r.fail("bfsd doctor --config /root/lost/cluster.toml >/root/said")
	r.do("grep '^wrong .*/root/lost/cluster.toml is outdated: it has none of the present operators' /root/said")

	r.do("bfsd deploy")
	r.fail("bfsd deploy --replace-config --config /root/lost/cluster.toml")
	r.fail("ssh a.example 'touch bfsd/cluster.toml; bfsd/install replica 0' 2>/root/said")
	r.do("grep 'from before a rescue' /root/said; ssh a.example cat /etc/bfsd/cluster.toml | cmp - cluster.toml")
	r.do("bfsd key replace desk")
	r.do("bfsd gateway remove desk")
	r.await("bfsd status >/root/said && ! grep 'outdated keys' /root/said")
	r.do("bfsd doctor")
	status := r.do("bfsd status").text
	if strings.Contains(status, "does not count") {
		t.Errorf("a replica's file is still overruled:\n%s", status)
	}
}

func TestInstallingAnOldFileDropsNoOperator(t *testing.T) {
	tier.Long(t)
	r := newObedient(t)
	r.do("bfsd wait")
	r.do("cp cluster.toml old.toml")
	r.do("bfsd operator add second")
	r.do("cp cluster.toml ../bfsd")
	r.do("for i in 0 1 2; do ../bfsd/install replica $i; bfsd wait; done")
	r.await("bfsd doctor --config old.toml >/root/said; grep 'lacks the clients 103, which keep their access' /root/said")

	r.do("cp old.toml ../bfsd/cluster.toml")
	r.do("for i in 0 1 2; do ../bfsd/install replica $i; bfsd wait; done")
	r.do("cmp old.toml /etc/bfsd/cluster.toml")
	r.do("bfsd snapshot create still --key operator-103/key")
}

// Alerts and messages name pages and headings that exist.
func TestAdviceNamesPagesThatExist(t *testing.T) {
	reference := regexp.MustCompile(`(docs/[a-z]+\.md)(?:#([a-z0-9-]+))?`)
	texts := productLiterals(t)
	texts["prometheus/alerts.yml"] = kit.Read(t, deployDir+"prometheus/alerts.yml")
	headings := 0
	for path, text := range texts {
		for _, m := range reference.FindAllStringSubmatch(text, -1) {
			page := kit.Read(t, repoDir+m[1])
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

// rescuer types the pages on the obedient's machine. The members have hosts of their own.
type rescuer struct {
	*obedient
	page  map[string][]string // the blocks of commands that are not typed yet, by heading
	guide map[string][]string // those of other pages, by part
}

// newRescuer makes a cluster's directory, and starts the hosts of its replicas and the named ones.
func newRescuer(t *testing.T, names ...string) *rescuer {
	t.Helper()
	l := startLab(t, false, slices.Concat(replicaHosts, names, []string{obedientHost}))
	o := &obedient{lab: l, reader: newCommandReader(t), gateway: laptopAddress, files: map[string]string{}}
	files := l.hosts[obedientHost].files
	outputOf(t, "cp", testbin.Bfsd(t), files+"/usr/local/bin/bfsd")
	outputOf(t, "cp", "-r", deployDir+".", files+"/root/deploy")
	l.sh(obedientHost, "mkdir bin; ln -s /usr/local/bin bin/release")
	l.sh(obedientHost, "bfsd init --dir cluster --max-bytes 64MiB --gateways desk --hosts "+strings.Join(replicaHosts, ","))

	r := &rescuer{obedient: o, page: recoveryPage(t)}
	r.guide = guide(t, map[string]int{"hand": 1, "upgrade_check": 1, "upgrade": 3, "upgrade_back": 1, "restore": 3, "restore_mirror": 1})
	return r
}

// recoveryPage returns the blocks of docs/recovery.md, by heading.
func recoveryPage(t *testing.T) map[string][]string {
	t.Helper()
	page := map[string][]string{}
	for section := range strings.SplitSeq(kit.Read(t, repoDir+"docs/recovery.md"), "\n## ") {
		heading, text, _ := strings.Cut(section, "\n")
		for _, block := range shellBlock.FindAllStringSubmatch(text, -1) {
			page[heading] = append(page[heading], block[1])
		}
	}
	return page
}

func (r *rescuer) hasDesk() bool { return r.guests[desk] != nil }

// script is a block as the lab runs it. pairs are further words and their replacements.
func (r *rescuer) script(block string, pairs ...string) string {
	return strings.NewReplacer(pairs...).Replace(strings.ReplaceAll(block, "~/bfsd-cluster", "/root/cluster"))
}

// inTree runs a block beside the source tree's bin and deploy.
func (r *rescuer) inTree(block string, pairs ...string) {
	r.t.Helper()
	r.do("cd /root\n" + r.script(block, pairs...))
}

// at runs a script on the hosts of replicas. $i is the replica, and $data its directory.
func (r *rescuer) at(script string, ids ...int) string {
	r.t.Helper()
	var out strings.Builder
	for _, i := range ids {
		out.WriteString(r.sh(replicaHosts[i], fmt.Sprintf("set -o pipefail; i=%d; data=/var/lib/bfsd/replica-$i\n%s", i, script)))
	}
	return out.String()
}

const (
	stopReplica  = "systemctl stop bfsd-replica@$i"
	startReplica = "systemctl start bfsd-replica@$i"
)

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
	block := r.next("The mount hangs")
	if r.hasDesk() {
		r.sh(desk, "systemctl stop bfsd-gateway")
		r.types(block)
	}
}

func (r *rescuer) twoDown() {
	r.at(stopReplica, 1, 2)
	r.fail("bfsd doctor --timeout 500ms >/root/said")
	r.do("grep docs/recovery.md /root/said")
	r.types(r.next("Replicas are down"))
	r.do("ssh b.example bfsd doctor --config /etc/bfsd/cluster.toml --id 1 | grep '^ok  *disk: /var/lib/bfsd/replica-1 '")
}

// brokenUpgrade follows docs/upgrading.md while replica 1 does not work.
func (r *rescuer) brokenUpgrade() {
	processes := func() string {
		ids := r.at("systemctl show -p MainPID bfsd-replica@$i", 0, 2, 3)
		if r.hasDesk() {
			ids += r.sh(desk, "systemctl show -p MainPID bfsd-gateway")
		}
		return ids
	}
	r.types(r.guide["upgrade_check"][0])
	r.do("cp /usr/local/bin/bfsd /root/next; echo >>/root/next")
	r.at(stopReplica+"; chmod 700 /var/lib/bfsd", 1)
	before := processes()
	r.fail(r.script(agreed(r.guide["upgrade"][1]), "bfsd", "/root/next"))
	if after := processes(); after != before {
		r.t.Fatalf("the upgrade has restarted a member while no replica could fail:\n%s\n%s", before, after)
	}
	r.do("ssh b.example cmp - /usr/local/bin/bfsd </root/next")
	r.at(stopReplica+"; chmod 755 /var/lib/bfsd", 1)
	r.types("saved=$(ls -d ~/before-upgrade-* | tail -n 1)\n"+agreed(r.guide["upgrade_back"][0]), "bfsd deploy", "/root/next deploy")
	r.do("ssh b.example cmp - /usr/local/bin/bfsd </usr/local/bin/bfsd")
}

func (r *rescuer) damagedDisk() {
	const setAside = "ssh c.example bfsd set-aside "
	block := r.next("A disk is damaged")
	r.at(stopReplica, 3)
	r.fail(r.script(block, impatient...))
	r.fail(setAside + "--dir /var/lib/bfsd/replica-2") // the replica runs
	r.fail(setAside + "--dir /var/lib/bfsd/replica-2/store")
	r.fail(setAside + "--mirror /var/lib/bfsd")
	r.at("test ! -e $data/store/store.old-1", 2)
	r.at(startReplica, 3)

	r.at(stopReplica+"; find $data/store -type f -exec truncate -s 100 {} +", 2)
	r.types(block)
	r.at("test -d $data/store/store.old-2; ! find $data -user root | grep .", 2)

	// Root does not follow a replica's link to files that the replica cannot move.
	r.at("cd /var/lib; install -d -o bfsd linked; mkdir roots; touch roots/1.log roots/high-water; ln -s ../roots linked/store", 2)
	r.fail(setAside + "--dir /var/lib/linked")
	r.at("test -f /var/lib/roots/1.log", 2)

	r.do("mkdir -p /root/shop/store /root/shop/nodes; touch /root/shop/store/2026.log /root/shop/nodes/list")
	r.fail("bfsd set-aside --dir /root/shop")
	r.fail("bfsd set-aside --mirror /root/shop")
	r.do("ls /root/shop/store/2026.log /root/shop/nodes/list")
	r.fail("ssh mirror.example bfsd set-aside --mirror /var/lib/bfsd-mirror") // it runs, or waits for its next run
}

// threeSetAside takes a plain store, a mount point and a link.
func (r *rescuer) threeSetAside() {
	r.at(stopReplica, 1)
	undo := r.do("ssh b.example bfsd set-aside --dir /var/lib/bfsd/replica-1").command("bfsd set-aside --undo")
	r.at(undo.line+"; test -f $data/store/high-water", 1)
	r.at(startReplica+"; bfsd wait", 1)
	r.compare()

	r.write("/home/recent", "in no checkpoint")
	r.do("bfsd wait")
	r.at(stopReplica, 1, 2, 3)
	r.at("bfsd set-aside --dir $data | grep -o '/var[^;]*' >old", 1, 2, 3)
	r.at(startReplica, 1, 2, 3)
	r.await("(bfsd doctor --timeout 500ms || true) | grep 'bfsd set-aside --undo'")

	const old = " $i --config /etc/bfsd/cluster.toml --dir $(cat old)"
	r.at("bfsd fsck --id"+old, 1, 2, 3)
	r.at("bfsd backup create --output - --stopped"+old+" | tar -t | grep home/recent", 1, 2, 3)

	r.types(r.next("Too many stores were set aside"), "2:c.example", "2:c.example 3:d.example")
	r.at("rm -rf $data/store.old-* $data/store/store.old-*", 1, 2, 3)
}

func (r *rescuer) fullDisk() {
	r.at("mount -o remount,size=$(df --output=used $data/store | tail -n 1 | tr -d ' ')k $data/store", 2)
	r.write("/home/large", strings.Repeat("large ", 1<<20))
	r.await("ssh c.example 'cat /var/lib/*.log' | grep -i 'no space left'")
	r.at("mount -o remount,size=50% $data/store", 2)
	r.types(r.next("A disk is full"))
}

func (r *rescuer) fullFiles() {
	r.do("bfsd resize --max-bytes 6656KiB")
	r.await("bfsd status | grep -E 'the file system is (nearly )?full'")
	r.types(r.next("The file system is full"), "SIZE", "64MiB")
	r.write("/home/more", r.files["/home/large"])
	r.compare()
	r.write("/home/more", "")
	r.write("/home/large", "")
}

func (r *rescuer) lostFiles() {
	r.do("bfsd snapshot create good; bfsd backup create --output last.tar")
	before := maps.Clone(r.files)
	r.write("/home/alice", "")
	r.write("/home/ransom", "pay")
	r.do("bfsd gateway add infected")
	for range 4 { // TestTheBadNight of package e2e takes these words from the output
		r.typesOnce(r.next("Files are gone"), "NAME", "good", "GATEWAY", "infected", "TIME", "1h", "ann/budget", "alice")
	}
	r.next("Files are gone") // it needs a mount: TestTheBadNight types it
	r.types(r.next("Files are gone"), "NAME", "good")
	r.files = before
	r.types(r.next("Files are gone"))
	r.do(fmt.Sprintf("test \"$(cat ~/found/home/alice)\" = %q; rm last.tar", before["/home/alice"]))
}

// lostOperator loses the whole directory to a thief, while replica 0 lies about its files.
func (r *rescuer) lostOperator() {
	r.do("mv /root/cluster /root/lost; mkdir /root/cluster; cd /root/lost; bfsd gateway add spy; bfsd operator add boss")
	r.do("cd /root/lost; bfsd key replace laptop; bfsd key replace operator")
	r.do("cd /root/lost; bfsd member replace 2 --host e.example --prepare --key operator-102/key")
	begin, finish := r.next("The operator's key is lost"), r.next("The operator's key is lost")
	r.do("scp /root/lost/cluster.toml a.example:/etc/bfsd/")
	r.at("mkdir /var/lib/bfsd/lie; echo nonsense >/var/lib/bfsd/lie/chain-0", 0)
	begun := r.types(begin)
	begun.command("bfsd rescue finish").and("--timeout 1s").fail() // too early
	r.do("cd /root/bfsd-rescue; mkdir hidden; mv operator-* hidden")
	r.fail(r.script(begin)) // the restarts would leave no operator
	r.do("cd /root/bfsd-rescue; mv hidden/* .; rmdir hidden")
	begun.command("bfsd deploy").do()
	found := r.do(r.script(finish))
	r.fail(r.script(finish)) // after a later theft, it would end nobody's access
	for _, want := range []string{`spy +gateway +0`, `laptop +gateway +2`, `mirror +backup`, `d\.example`, `office, the certificate authority \(CA\) is missing`} {
		if !regexp.MustCompile(want).MatchString(found.text) {
			r.t.Errorf("the list lacks %q:\n%s", want, found.text)
		}
	}
	r.fail(r.script(begin)) // after a later theft, it must not appoint the same key
	r.do("cd /root/bfsd-rescue; bfsd member cancel | grep 'No change is planned'")

	r.do("mv /root/bfsd-rescue/* /root/lost/backup-101 .; cp -a /root/lost/operator-102/authority operator-*/")
	found.command("bfsd gateway remove").with("NAME", "spy").do()
	found.command("bfsd key replace").with("NAME", "laptop").do()
	r.do("bfsd gateway list >/root/said; ! grep -E 'spy|boss|^102' /root/said")
	r.fail("bfsd snapshot create stolen --timeout 1s --config /root/lost/cluster.toml")
	clients := r.next("The operator's key is lost")
	if !r.hasDesk() {
		clients = strings.ReplaceAll(clients, "desk="+desk, "")
	}
	r.types(clients)
	r.renewByHand(".", "gateway-103", "backup-101")
	r.do("cp cluster.toml /root/trusted.toml; bfsd member rotate-keys") // which all machines must follow
}

// loseStores stops replicas, and empties their stores.
func (r *rescuer) loseStores(ids ...int) {
	r.t.Helper()
	r.at(stopReplica+"; rm -rf $data/store/*", ids...)
}

// startImported follows the page's link to the machines of the old cluster.
func (r *rescuer) startImported() {
	r.t.Helper()
	replicas, gateway, directory := agreed(r.guide["restore"][0]), r.guide["restore"][1], r.guide["restore"][2]
	r.do(r.script(replicas))
	if r.hasDesk() {
		r.types(gateway)
	}
	r.renewByHand("/root/bfsd-new", "gateway-101", "backup-102")
	r.write("/home/restored", r.t.Name()) // the second run must keep it
	r.do(r.script(replicas))
	r.typesOnce(directory)
	r.fail(r.script(replicas))
	r.do("cp -a /root/lost/operator-102/authority operator-104")

	r.types(r.guide["restore_mirror"][0])
	r.do("scp /root/trusted.toml mirror.example:")
	r.sh(offsite, "bfsd fsck --mirror /var/lib/bfsd-mirror/mirror.old-1 --trust trusted.toml")
	r.at("test ! -e /etc/bfsd/genesis", 0, 1, 2, 3)
	r.at("test -L $data/store", 3)
	r.at("test -f $data/store/store.old-1/high-water", 0)
}

func (r *rescuer) lostQuorum() {
	r.write("/home/latest", "in no checkpoint")
	r.do("bfsd wait") // replica 0 does not lag
	r.loseStores(1, 2, 3)
	save := r.next("Too few replicas can come back")
	r.typesOnce(save)
	r.fail(r.script(save, "bfsd backup create", "false")) // the last disk has died, and the archive must stay
	r.typesOnce(r.page["Everything is lost"][0], "last.tar --trust cluster.toml", "replica-0.tar --no-trust --machines office")
	r.startImported()
}

func (r *rescuer) lostCluster() {
	r.write("/home/unsaved", "after the mirror's last run")
	r.loseStores(2)
	r.do("ssh mirror.example 'cd /var/lib; flock -s bfsd-mirror/readers tar -c bfsd-mirror' | tar -x -C /root")
	r.typesOnce(r.next("Everything is lost"), "last.tar", "/root/bfsd-mirror --machines office")
	r.startImported()
	r.sh(offsite, "cd /var/lib; test -d bfsd-mirror/mirror.old-2; test ! -e bfsd-mirror/mirror.old-3")
	r.at("ls $data/store.old-1/high-water", 1)
	r.at("ls $data/store/store.old-1/high-water", 3)
	delete(r.files, "/home/unsaved")
}
