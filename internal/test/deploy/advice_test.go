package deploy_test

import (
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// An administrator of an installed cluster types each command that bfsd prints, and loses no file.
// The situations share one cluster, and each leaves it working.
func TestAdviceDoesNoHarm(t *testing.T) {
	tier.Long(t)
	o := newObedient(t)
	o.startGateway()
	o.write("/home/precious", "the only copy")
	for _, situation := range []struct {
		name string
		obey func(*obedient)
	}{
		{"all replicas are down", outage},
		{"a disk is not mounted", missingDisk},
		{"a replica cannot use its files", wrongPermissions},
		{"a replica cannot use its store", foreignStore},
		{"a newcomer to bfsd looks around", firstSteps},
		{"snapshots", snapshotAdvice},
		{"a restore has no space", fullRestore},
		{"backups and mirrors", backupAdvice},
		{"another host is to mount", admissionAdvice},
		{"exports and quotas", limitAdvice},
		{"the keys of clients", keyAdvice},
		{"TLS", tlsAdvice},
		{"a replica has lost its key", lostKey},
		{"a machine is gone", lostMachine},
		{"approvals", approvalAdvice},
	} {
		passed := t.Run(situation.name, func(part *testing.T) {
			o.t = part
			defer func() { o.t = t }()
			situation.obey(o)
			o.compare()
		})
		if !passed {
			return
		}
	}
}

func (o *obedient) startGateway() {
	o.t.Helper()
	o.stopGateway = o.help("init").command("bfsd gateway --nfs").start()
	o.do("mv /root/server.log /root/gateway.log")
}

func outage(o *obedient) {
	const installed = " --config /etc/bfsd/cluster.toml"
	o.do("for i in 0 1 2 3; do systemctl stop bfsd-replica@$i; done; cp /etc/bfsd/cluster.toml /root/before.toml")
	// Release 0.5 has printed these, and has left no record of its starts.
	for _, prepare := range []string{"true", "rm /etc/bfsd/replica-?/started-*"} {
		o.do(prepare)
		o.fail("bfsd replica --id 0" + installed).command("systemctl start")
		o.fail("bfsd up --dir /etc/bfsd --nfs 127.0.0.1:12149").command("systemctl start")
	}
	o.help("init").command("bfsd replica").with("I", "0").fail()
	o.do("cmp /etc/bfsd/cluster.toml /root/before.toml; ! find /etc/bfsd /root/cluster -name store | grep .")
	o.help("backup verify").command("bfsd backup create --stopped").and("0 --dir /var/lib/bfsd/replica-0 --output /root/stopped.tar").do()
	o.do("tar -xOf /root/stopped.tar bfsd-backup/files/home/precious | grep 'the only copy'")

	o.fail("bfsd doctor" + installed).command("systemctl start").do()
	for _, command := range o.reader.read(o.fail("bfsd status" + installed).text) {
		o.do(command.line)
	}
	o.do("bfsd wait")
}

func missingDisk(o *obedient) {
	const data = "/var/lib/bfsd/replica-3"
	o.do("systemctl stop bfsd-replica@3; mv " + data + " /root/moved; mkdir " + data)
	o.do("mount -t tmpfs disk " + data + "; cp -a /root/moved/. " + data + "; systemctl start bfsd-replica@3; bfsd wait")
	o.do("systemctl stop bfsd-replica@3; umount " + data + "; rm /var/lib/bfsd-replica@3*.log; systemctl start bfsd-replica@3")
	refusal := o.await("journalctl -u bfsd-replica@3 | grep -A1 'not mounted'")
	o.do("test ! -e " + data + "/store")
	refusal.command("rm").obey()
	o.do("bfsd wait")
}

func wrongPermissions(o *obedient) {
	const restart = "systemctl stop bfsd-replica@1; rm /var/lib/bfsd-replica@1*.log; "
	o.do(restart + "chmod 644 /etc/bfsd/replica-1/key; systemctl start bfsd-replica@1")
	o.await("journalctl -u bfsd-replica@1 | grep chmod").command("chmod").obey()
	o.do("bfsd wait")
	o.do(restart + "chown -R root /var/lib/bfsd/replica-1/store/*; systemctl start bfsd-replica@1")
	o.await("grep -h chown /var/lib/bfsd-replica@1*.log").command("chown").with("USER", "bfsd", "DIRECTORY", "/var/lib/bfsd/replica-1").obey()
	o.do("bfsd wait")
}

func foreignStore(o *obedient) {
	o.do("systemctl stop bfsd-replica@1; systemctl stop bfsd-replica@2; rm /var/lib/bfsd-replica@1*.log")
	o.do("cd /var/lib/bfsd; rm -r replica-1/store; cp -a replica-2/store replica-1")
	o.do("systemctl start bfsd-replica@1; systemctl start bfsd-replica@2; bfsd wait --id 0,2,3")
	refusal := o.await("grep -h 'cannot be used' /var/lib/bfsd-replica@1*.log")
	o.do("systemctl stop bfsd-replica@1")
	setAside := refusal.command("bfsd set-aside").with("DIR", "/var/lib/bfsd/replica-1")
	setAside.obey()
	setAside.obey()
	o.do("systemctl start bfsd-replica@1; bfsd wait")
}

func firstSteps(o *obedient) {
	const replica = "bfsd-replica@2"
	o.created.command("bfsd init --help").obey()
	o.fail("bfsd stop").command("systemctl stop").with("bfsd-gateway", replica).obey()
	o.fail("bfsd start").command("systemctl start").with("bfsd-gateway", replica).obey()
	o.fail("bfsd restart").command("systemctl restart").with("bfsd-gateway", replica).obey()
	o.do("bfsd wait")
	o.fail("bfsd logs").command("journalctl").with("bfsd-gateway", replica).obey()
	o.fail("bfsd logs").command("bfsd audit log").obey()
	o.do("bfsd audit policy --off --yes; bfsd audit log 2>&1").command("bfsd audit policy --on").obey()
	followChange(o, o.fail("bfsd watch").command("bfsd audit log --follow").with("PATH", "/home"), "/home/watched")
	followChange(o, o.help("audit log").command("bfsd audit log --follow --json").with("/projects/site", "/home"), "/home/piped")
	o.help("audit log").command("bfsd audit log --since").obey()
	o.help("audit log").command("bfsd audit log --since --summary").obey()
	busiest := o.source().command("bfsd top").with("%s", "cluster.toml").obey()
	busiest.command("bfsd audit log --since --summary").obey()
	busiest.command("bfsd lock list").obey()
	o.help("completion").command("bfsd completion").and("bash >/root/completion; source /root/completion; complete -p bfsd").obey()
	o.fail("bfsd health").command("bfsd doctor").obey()
	lists := o.fail("bfsd list")
	lists.command("bfsd status").obey()
	lists.command("bfsd gateway list").obey()
	lists.command("bfsd snapshot list").obey()
	lists.command("bfsd quota show").obey()
	o.do("grep -m 1 replicas <(" + o.source().command("bfsd status --watch").and("--json").line + " 2>&1)")
	o.fail("bfsd plain --nfs " + o.gateway).command("ss").obey()
	o.source().command("bfsd sim --seed").with("%d", "1").and("--duration 1s").obey()
	o.help("bench").command("bfsd bench").with("/mnt/bfsd", "/root/bfsd", "/mnt/old", "/root").and("--runs 1 --scale 1 --phases Copy").obey()

	// No command makes a second cluster over the first.
	o.fail("bfsd gateway").command("bfsd init").and("--dir . --hosts a,b,c,d").fail()
	single, _, err := config.Generate(clusterdir.Plan{Hosts: []string{"10.99.0.19"}, Port: 12050}.Options(config.Limits{}))
	kit.Must(o.t, err)
	kit.Must(o.t, single.Save(filepath.Join(o.hosts[obedientHost].files, "root/single.toml")))
	o.fail("bfsd doctor --config /root/single.toml").command("bfsd init --hosts").with("DIR", "/root/four").obey()
}

// followChange types a command that prints changes until it is ended, and makes one.
func followChange(o *obedient, c typed, file string) {
	o.t.Helper()
	stop := c.and("--since 1h").background() // the change may come before the command has started
	o.write(file, "new")
	o.await("grep " + file + " /root/server.log")
	stop()
	o.write(file, "")
}

func snapshotAdvice(o *obedient) {
	o.created.command("bfsd snapshot schedule --off").obey()
	o.do("bfsd snapshot list").command("bfsd snapshot schedule --every").obey()
	o.write("/home/alice", "first")
	examples := o.help("snapshot")
	examples.command("bfsd snapshot schedule --daily --every --hourly --weekly").obey()
	o.source().command("bfsd snapshot schedule --daily --hourly").with("--hourly N --daily N", "--hourly 48 --daily 3").obey()
	examples.command("bfsd snapshot create").obey()
	o.source().command("bfsd snapshot keep").with("NAME", "before-upgrade").obey()
	o.write("/home/alice", "second")
	o.source().command("bfsd snapshot diff").with("%s", "before-upgrade").obey()
	o.do("bfsd snapshot list").command("bfsd snapshot delete --dry-run").with("NAME", "before-upgrade").obey()

	o.files["/home/alice"] = "first"
	restored := examples.command("bfsd snapshot restore").obey()
	o.files["/home/alice"] = "second"
	restored.command("bfsd snapshot restore").obey() // undoes it
	restored.command("bfsd snapshot delete").obey()
	o.do("bfsd snapshot schedule --off").command("bfsd snapshot delete --all").obey()
}

func fullRestore(o *obedient) {
	const restore = "bfsd snapshot restore large-1 /home/large --to /home/copy"
	o.write("/home/large", strings.Repeat("large ", 1<<19))
	o.do("bfsd snapshot create large-1; bfsd resize --max-bytes 5MiB")
	waits := o.fail(restore)
	waits.command("bfsd snapshot restore --cancel").do()
	waits.command("bfsd snapshot restore").obey() // undoes it

	o.fail(restore).command("bfsd resize").and("--max-bytes 64MiB").do()
	o.await(`bfsd snapshot list --json | grep '"restoring": false'`)
	o.files["/home/copy"] = o.files["/home/large"]
	o.fail("bfsd resize").command("bfsd resize --max-bytes").obey()
	o.source().command("bfsd resize --max-files").with("N", "100000").obey()
	o.fail("bfsd du /mnt/home").command("bfsd du").obey()
	o.source().command("bfsd du --sort").obey()
	o.write("/home/large", "")
	o.write("/home/copy", "")
	o.do("bfsd snapshot delete --all; bfsd resize --max-bytes 64MiB")
}

func backupAdvice(o *obedient) {
	const archive = "/root/backup.tar"
	o.help("init").command("bfsd backup create --output").with("FILE", archive).obey()
	o.fail("bfsd verify").command("bfsd backup verify").with("FILE", archive).obey()
	o.do("mkdir -m 700 /root/unpacked")
	o.help("backup create").command("tar").with("FILE", archive, "DIR", "/root/unpacked").obey()
	o.do("grep 'the only copy' /root/unpacked/home/precious")
	examples := o.help("backup")
	examples.command("bfsd backup create --output").obey()
	examples.command("bfsd backup verify").obey()
	examples.command("bfsd backup restore --hosts --trust").with("new", "/root/new").obey()
	o.source().command("bfsd backup verify --trust").and("cluster.toml " + archive).obey()
	o.source().command("bfsd backup restore --drop-unsigned").and(archive + " --dir /root/signed --hosts a,b,c,d").obey()
	o.source().command("bfsd backup restore --accept-loss --no-trust").and(archive + " --dir /root/rest --hosts a,b,c,d").obey()
	o.do("zstd --long=31 <" + archive + " >/root/long.zst")
	long := o.fail("bfsd backup verify /root/long.zst")
	long.command("zstd").with("FILE", "/root/long.zst").and(long.command("bfsd backup verify").line).obey()
	o.do("bfsd snapshot create one-1")
	o.source().command("bfsd backup create --snapshot").and("one-1 --output /root/one.tar").obey()

	examples.command("bfsd mirror").and("--dir /root/mirror").obey()
	o.source().command("bfsd mirror --verify").and("--dir /root/mirror").obey()
	examples = o.help("mirror")
	examples.command("bfsd backup verify").with("DIR", "/root/mirror").obey()
	examples.command("bfsd backup restore").with("DIR", "/root/mirror").and("--dir /root/mirrored --hosts a,b,c,d").obey()
	examples.command("bfsd backup create --mirror").with("DIR", "/root/mirror").and("--output /root/mirror.tar").obey()

	restore := o.fail("bfsd restore").command("bfsd backup restore --hosts").with("FILE", "/root/mirror.tar", "A,B,C,D", "127.0.0.2,127.0.0.2,127.0.0.2,127.0.0.2")
	restore.with("DIR", "/root/cluster").fail()
	stop := restore.with("DIR", "/root/restored").obey().command("bfsd up").and("--nfs 127.0.0.2:12049").start()
	o.through("127.0.0.2:12049")
	stop()
	stopped := o.do("cat /root/server.log")
	stop = o.fail("bfsd status --config /root/restored/cluster.toml").command("bfsd up --nfs").start()
	o.through("127.0.0.2:12049")
	stop()
	stop = stopped.command("bfsd up --nfs").start()
	o.through("127.0.0.2:12049")
	stop()
}

// setOnly replaces the export policy by one entry for /. Its arguments are the entry's other lines.
const setOnly = `only() {
  (bfsd export-policy show | grep ^version; printf '%s\n' '[[export]]' 'path = "/"' "$@") >only.toml
  bfsd export-policy set only.toml
}
only`

// admissionAdvice moves the gateway onto the network, where the hub is another host.
func admissionAdvice(o *obedient) {
	const address, ownHost = "10.99.0.1:12049", setOnly + ` 'front_ends = ["gateway"]'`
	hub := o.hub.Address.String()
	want := func(admitted bool, when string) {
		o.t.Helper()
		if o.admits(address, "/") != admitted {
			o.t.Fatalf("%s, the hub is admitted: %t", when, !admitted)
		}
	}
	o.stopGateway()
	stop := o.help("init").command("bfsd gateway --nfs").and("--nfs 0.0.0.0:12049").start()
	want(false, "in a new cluster")
	o.await(`grep -oP 'admit_with="\K[^"]+' /root/server.log`).command("bfsd export-policy allow --export --front-end --nfs-clients").obey()
	want(true, "after the logged command")

	o.do(ownHost)
	o.source().command("bfsd export-policy allow").and("--front-end gateway --nfs-clients " + hub).obey()
	want(true, "after the command of a restore")

	const everybody = ownHost + ` 'machines = ["0.0.0.0/0", "::/0"]'`
	o.do(everybody)
	open := o.await("bfsd doctor | grep 'export-policy close --front-end'")
	open.command("bfsd export-policy close --front-end --nfs-clients").with("NETWORK", "10.50.0.0/24").obey()
	want(false, "after doctor's command")

	o.do(everybody)
	o.source().command("bfsd export-policy close --front-end").with("--config %s", "", "%s", "gateway").obey()
	want(false, "after the command of machine remove")

	o.do(ownHost)
	stop()
	o.startGateway()
}

func limitAdvice(o *obedient) {
	o.do(setOnly + ` 'machines = ["0.0.0.0/0", "::/0"]'`)
	o.await("bfsd doctor | grep 'export-policy close'").command("bfsd export-policy close").obey()
	o.do(setOnly + ` 'front_ends = ["gateway"]'`)
	examples := o.help("export-policy")
	examples.command("bfsd export-policy show").and("> policy.toml").obey()
	o.do(`printf '[[export]]\npath = "/home"\nfront_ends = ["gateway"]\n' >> policy.toml`)
	examples.command("bfsd export-policy set").obey()

	unlimited := o.do("bfsd quota show").command("bfsd quota set").and("--default")
	_, advice, _ := strings.Cut(unlimited.fail().text, ": add ")
	limit, _, _ := strings.Cut(advice, ",")
	unlimited.and(limit).obey()
	examples = o.help("quota")
	examples.command("bfsd quota set --default --max-bytes --max-files").obey()
	examples.command("bfsd quota set --max-bytes --max-files --user").obey()
	examples.command("bfsd quota set --export --max-bytes --max-files").obey()
	examples.command("bfsd quota set --max-bytes --max-files").with("/projects/x", "/home").obey()
	examples.command("bfsd quota set --each --max-bytes --max-files").with("/volumes", "/home").obey()

	weak := o.do("bfsd quota set --dir /home --max-bytes 32GiB --max-files none 2>&1")
	o.await("bfsd doctor | grep 'quota set --max-files'")
	weak.command("bfsd quota set --max-files").obey()
	o.await("! bfsd doctor | grep 'quota set --max-files'")
	o.do("bfsd quota snapshots --off")
	o.source().command("bfsd quota snapshots --on").with("on%s", "on").obey() // only upgraded clusters get this advice
	o.do("bfsd snapshot create old-1; bfsd snapshot create new-1")
	o.source().command("bfsd snapshot delete --up-to").with("%s%s", "old-1").obey()
	o.do("bfsd snapshot list >/root/left; grep new-1 /root/left; ! grep old-1 /root/left")
}

func tlsAdvice(o *obedient) {
	o.fail("bfsd machine add desk --export /").command("bfsd tls enable").and("gateway a.example").obey()
	o.do("test -f gateway-100/tls/tls.crt")
	o.do("bfsd tls enable replica-1 10.99.0.12").command("bfsd machine add --export").with("NAME", "desk", "PATH", "/").obey()
	o.help("machine remove").command("bfsd machine add").and("desk --export /").obey()
	o.do("mkdir -p ../bfsd/replica-1; mv replica-1/tls ../bfsd/replica-1; ../bfsd/install replica 1; test ! -e ../bfsd/replica-1/tls/tls.key; bfsd wait")
	found := o.do("bfsd doctor | tee /root/found; grep -q 'ok .*TLS of replica-1' /root/found")
	found.command("bfsd machine add --export --front-end").with("NAME", "desk", "PATH", "/", "GATEWAY", "gateway").obey()
	o.do("! bfsd status | grep 'with certificates may mount'")
	o.help("machine remove").command("bfsd machine list").and("| grep desk").obey()
	o.source().command("bfsd machine remove").and("desk").obey()
}

func keyAdvice(o *obedient) {
	added := o.fail("bfsd add").command("bfsd gateway add").with("NAME", "laptop").obey()
	for _, dir := range []string{"/", "/home"} {
		added.command("bfsd export-policy allow --export --front-end").with("PATH", dir).and("--squash none").obey() // the files are compared as root
	}
	o.do("cp gateway-103/key key")
	stop := added.command("bfsd gateway").and("--nfs 127.0.0.3:12049 --status 127.0.0.3:12080").start()
	o.through("127.0.0.3:12049")
	stop()
	run := o.help("gateway").command("bfsd gateway run").and("--key gateway-103/key --nfs 127.0.0.3:12049 --status 127.0.0.3:12080")
	o.fail(run.line + " --netns none").command("ip netns list").obey()

	examples := o.help("key")
	made := examples.command("bfsd key make --number --output").with("desk", "laptop").obey()
	made.command("bfsd key replace --number --public").obey()
	o.fail("bfsd key replace nobody").command("bfsd key show").obey()
	examples.command("bfsd key replace").and("laptop").obey()
	o.fail("bfsd doctor --key cluster.toml").command("bfsd key replace").and("laptop").obey()
	made = o.help("key replace").command("bfsd key make").and("103 --number 4 --output key.4").obey()
	_, public, _ := strings.Cut(strings.TrimSpace(made.text), "--public ")
	examples.command("bfsd key replace --public").and(public + " 103 --number 4").obey()
	o.fail("bfsd remove").command("bfsd gateway remove").with("NAME", "laptop").obey()
	added = o.source().command("bfsd backup add-key").with("add-key backup", "add-key offsite", "%s", "cluster.toml").obey()
	added.command("bfsd backup create --output").with("--key key", "--key backup-104/key", "FILE", "/root/offsite.tar").obey()
	o.fail("bfsd gateway --key backup-101/key")
	o.help("backup verify").command("bfsd backup create").and("--key backup-101/key --output /root/again.tar").obey()

	added = o.fail("bfsd add").command("bfsd operator add").with("NAME", "deputy").obey()
	added.command("bfsd operator list").with("--key key", "--key operator-105/key").obey()
	o.fail("bfsd remove").command("bfsd operator remove").with("NAME", "deputy").obey()
	o.fail("bfsd init --replace-client 100 --dir .").command("bfsd rescue begin").and("--dir /root/rescue cluster.toml").obey()
}

func lostKey(o *obedient) {
	o.do("systemctl stop bfsd-replica@3; rm /etc/bfsd/replica-3/key")
	missing := o.fail("bfsd replica --id 3 --key /etc/bfsd/replica-3/key --dir /var/lib/bfsd/replica-3")
	steps := missing.command("bfsd init --replace").obey()
	o.do("cp cluster.toml /etc/bfsd")
	for _, id := range []string{"0", "1", "2"} {
		o.do("systemctl restart bfsd-replica@" + id)
		steps.command("bfsd wait").with("NUMBER", id).obey()
	}
	o.do("cp cluster.toml ../bfsd; mv replica-3/key ../bfsd/replica-3; rmdir replica-3; ../bfsd/install replica 3; bfsd wait")
	o.stopGateway()
	o.startGateway()
}

func lostMachine(o *obedient) {
	o.help("member replace").command("bfsd member make-key").and("--output /root/join.key").obey()
	o.fail("bfsd replica --id 4").command("bfsd member grow").and("--hosts 10.99.0.16,10.99.0.17,10.99.0.18 --prepare").obey()
	move := o.source().command("bfsd member move").and("--hosts 10.99.0.16,10.99.0.17,10.99.0.18,10.99.0.19 --prepare")
	move.fail().command("bfsd member cancel").obey()
	move.obey().command("bfsd member cancel").obey()

	o.do("systemctl stop bfsd-replica@2; rm -r /var/lib/bfsd/replica-2 /etc/bfsd/replica-2")
	replace := o.fail("bfsd doctor").command("bfsd member replace --host").with("HOST", "10.99.0.15")
	o.help("key").command("bfsd member replace").and("2 --host 10.99.0.15 --prepare").obey()
	o.source().command("bfsd member list").obey()
	o.do("cp cluster.toml ../bfsd; mv replica-2/key ../bfsd/replica-2; ../bfsd/install replica 2")
	replace.obey()
	o.help("key").command("bfsd member rotate-keys").obey()

	// The key now lies with the data. Without --dir, it must not seem lost.
	o.do("systemctl stop bfsd-replica@0; bfsd fsck --config /etc/bfsd/cluster.toml --id 0 | grep 'is sound'")
	o.fail("bfsd replica --config /etc/bfsd/cluster.toml --id 0").command("systemctl start").obey()
}

func approvalAdvice(o *obedient) {
	const second = `--yes --key "$(cat /root/second)"`
	o.do("bfsd operator add ann; bfsd operator add ben; ls operator-*/key | tail -n 1 >/root/second")
	o.help("operator").command("bfsd operator require").and("2").obey()
	o.help("operator add").command("bfsd operator make-key").and("--help").obey()
	made := o.fail("bfsd operator add eve").command("bfsd operator make-key --output").obey()
	_, public, _ := strings.Cut(strings.TrimSpace(made.text), "--public ")
	proposed := o.help("operator make-key").command("bfsd operator add --public").and(public + " eve --propose /root/eve").obey()
	proposed.command("bfsd approve").and(second).obey()
	allow := o.source().command("bfsd export-policy allow --propose").with("FILE", "/root/allow")
	allow.and("--front-end gateway --export / --nfs-clients 192.0.2.0/24").obey()
	o.do("bfsd operator require 1 --propose /root/end; bfsd approve /root/end " + second)
}
