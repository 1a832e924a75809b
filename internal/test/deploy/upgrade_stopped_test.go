package deploy_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/tier"
)

// The desk's mount stays, and its writer sees no error, while all replicas restart together.
func TestDeployUpgradesRelease010WithAPause(t *testing.T) {
	tier.Long(t)
	f := newOldFleet(t, releases.Commit("0.10"), "--max-bytes 1GiB", desk)
	f.succeeds("../old deploy\n../old deploy desk=desk.example")
	f.startWriter(desk)
	f.declinesToPause("bfsd deploy")

	page := guide(t, map[string]int{"upgrade_stopped": 1})
	f.says(agreed(page["upgrade_stopped"][0]), 0, "lock nobody out")
	f.checkStoppedUpgrade()
}

// Today's program has no link to these replicas, and their successors none to the gateway.
func TestDeployUpgradesRelease09OnlyWithItsGateway(t *testing.T) {
	tier.Long(t)
	f := newOldFleet(t, releases.Commit("0.9"), "--max-bytes 1GiB", desk)
	f.succeeds("../old deploy\n../old deploy desk=desk.example\n../old export --output ../backup.tar")
	f.startWriter(desk)
	f.refuses("bfsd deploy --pause --yes --skip desk", "the gateway desk would lose its link", "add --skip backup")
	f.refuses("bfsd deploy --pause --yes desk", "Deploy all replicas")

	f.says("bfsd deploy --pause --yes --skip backup", 0, "cannot read it from these replicas", "lock nobody out")
	f.checkStoppedUpgrade()
}

// The administrators of 0.9 stop their replicas, and run install.
func TestAStoppedUpgradeByHand(t *testing.T) {
	tier.Long(t)
	f := newOldFleet(t, releases.Commit("0.9"), "--max-bytes 1GiB", desk)
	f.succeeds("../old deploy\n../old deploy desk=desk.example")
	f.startWriter(desk)
	outputOf(t, "cp", "-r", deployDir, filepath.Join(f.home(), "deploy"))
	f.follow(f.home(), "ln -s . bin/release")

	block := guide(t, map[string]int{"upgrade_hand": 1})["upgrade_hand"][0]
	for i, host := range f.replicas {
		f.sh(host, fmt.Sprint("systemctl stop bfsd-replica@", i))
	}
	for i := range f.replicas {
		f.follow(f.home(), forReplica(block, i))
	}
	f.follow(f.home(), forClient(block, "gateway", desk, ""))
	f.succeeds("bfsd wait\nbfsd export-policy upgrade")
	f.checkStoppedUpgrade()
}

// Release 0.1 has no bfsd deploy, and tells neither its number, nor a feature level, nor its gateways.
func TestDeployUpgradesRelease01WithAPause(t *testing.T) {
	tier.Long(t)
	commit := releases.Commit("0.1")
	f := newOldFleet(t, commit, "", desk)
	for _, name := range []string{"install", "bfsd-replica@.service", "bfsd-gateway.service", "mnt-bfsd.mount"} {
		kit.Write(t, filepath.Join(f.home(), "0.1", name), outputOf(t, "git", "show", commit+":deploy/"+name), 0o755)
	}
	f.succeeds("cp ../old ../0.1/bfsd")
	const byHand = "ssh root@%[1]s mkdir bfsd\nscp -r ../0.1/* cluster.toml %[2]s root@%[1]s:bfsd/\nssh root@%[1]s bfsd/install %[3]s\nrm -r %[2]s"
	for i, host := range f.replicas {
		f.sh(host, "sed -i s/^127.0.1.1/"+f.address(host)+"/ /etc/hosts") // 0.1 listens only where its name leads
		f.succeeds(fmt.Sprintf(byHand, host, fmt.Sprint("replica-", i), fmt.Sprint("replica ", i)))
	}
	f.succeeds("../old wait --config cluster.toml\n" + fmt.Sprintf(byHand, desk, "gateway-100", "gateway"))
	f.startWriter(desk)
	f.says("bfsd deploy --dry-run", 0, "and with which release: desk", "--keep-hosts replica-0=NETWORK")
	const all = "bfsd deploy replica-0 replica-1 replica-2 replica-3 desk=desk.example"
	f.declinesToPause(all)

	f.says(all+" --pause --yes", 6, "bfsd export-policy upgrade", "bfsd handles renew")
	f.succeeds("bfsd export-policy upgrade --force") // nobody mounts the replicas, which 0.1 leaves open
	f.checkStoppedUpgrade()
}

// declinesToPause checks the advice about a cluster that is too old, and that a script needs --pause.
func (f *fleet) declinesToPause(deploy string) {
	f.t.Helper()
	before := f.state()
	f.says("bfsd status", 0, doctor.TooOldText, "bfsd deploy --pause")
	f.says("bfsd doctor || true", 0, doctor.TooOldText, "bfsd deploy --pause")
	f.says(deploy, 2, doctor.TooOldText, "repeat the command with --pause --yes")
	f.says(deploy+" --yes", 2, "repeat the command with --pause --yes")
	after := f.state()
	if after != before {
		f.t.Fatalf("without consent, the hosts have changed from\n%s\nto\n%s", before, after)
	}
}

func (f *fleet) checkStoppedUpgrade() {
	f.t.Helper()
	f.wantTodaysProgram()
	f.awaitLevel(11)
	f.awaitWriter(desk)
	f.stopWriter(desk)
	f.sh(desk, "systemctl restart bfsd-gateway\necho 3 >/proc/sys/vm/drop_caches") // no cache may answer
	f.checkWritten(f.sh(desk, "cat written"))
	out := f.succeeds("bfsd deploy --dry-run")
	if strings.Contains(out, "(new: program") || strings.Contains(out, doctor.TooOldText) {
		f.t.Errorf("the upgrade is not complete:\n%s", out)
	}
}
