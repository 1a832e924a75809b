package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// unsigned are the commands with an operator's key that sign nothing while approvals are required.
var unsigned = []string{
	"approve", "audit log", "du", "export-policy show", "export-policy upgrade", "gateway list", "key show", "lock list",
	"machine list", "operator list", "quota show", "rescue finish", "snapshot diff", "snapshot list", "tls enable",
}

func TestEveryCommandThatSignsCanPropose(t *testing.T) {
	for name, command := range shownCommands(t) {
		_, isOperators := command.Target.Interface().(interface {
			open(*process) (*operator.Operator, error)
		})
		signs := isOperators && !slices.Contains(unsigned, name)
		if has := shownFlags(command)["propose"] != nil; has != signs {
			t.Errorf("bfsd %s has --propose: %v, but signs: %v", name, has, signs)
		}
	}
}

const asBob, asCat = " --key operator-105/key", " --key operator-107/key"

// newGuardedCluster is newSampleCluster with three operators, of whom two must sign.
func newGuardedCluster(t *testing.T) (bfsd string) {
	t.Helper()
	bfsd = newSampleCluster(t)
	typeIn(t, "operator require 2", exit.Failure, "the cluster needs 3")
	typeIn(t, "operator add cat", exit.OK)
	typeIn(t, "operator require 2", exit.OK, "2 operators must sign", "this machine has the keys of operators operator, bob and cat")
	return bfsd
}

// approved gives a command that needs approval, and has bob approve it.
func approved(t *testing.T, line string, shows ...string) {
	t.Helper()
	typeIn(t, line, exit.Failure, "--propose FILE")
	before := cliOK(t, "audit", "log")
	typeIn(t, line+" --propose p", exit.OK, "bfsd approve p")
	if after := cliOK(t, "audit", "log"); after != before {
		t.Fatalf("bfsd %s --propose has sent a command:\n%s", line, after)
	}
	typeIn(t, "approve p --yes"+asBob, exit.OK, append(shows, "Signed by operator,", "have executed it")...)
}

func TestEveryCommandWorksWithApproval(t *testing.T) {
	tier.Long(t)
	newGuardedCluster(t)
	typeIn(t, "operator list", exit.OK, "2 operators must sign")
	typeIn(t, "operator list --json", exit.OK, `"required": 2`)
	if _, out, _ := cliRun(t, "doctor"); !strings.Contains(out, "2 operators must sign") {
		t.Errorf("doctor does not show the requirement:\n%s", out)
	}

	approved(t, "snapshot restore first /home --to /copy", "Copy /home of the snapshot first to the new path /copy")
	// The replicas go on with it, and their records would look like the next proposal's.
	list := func() string { return cliOK(t, "snapshot", "list") }
	harness.Await(t, "the end of the restore", func() bool { return !strings.Contains(list(), "is running") }, list)
	approved(t, "snapshot schedule --every 1h --hourly 7", "every 1h, and keep 7 hourly")
	approved(t, "snapshot directory .past", ".past")
	approved(t, "snapshot delete first", "Delete the snapshot first for good")
	approved(t, "quota set --user 7 --max-files 5", "user 7", "5 for inodes")
	approved(t, "quota set --dir /home --max-bytes 1MiB", "/home to 1.0 MiB")
	approved(t, "quota snapshots --off", "does not count")
	approved(t, "quota off", "End all quotas")
	approved(t, "audit policy --days 1", "on, 1 day", "now: on, 30 days")
	approved(t, "resize --max-bytes 32MiB", "to 32.0 MiB")
	approved(t, "export-policy allow --front-end gateway --export / --nfs-clients 10.0.0.0/8", "NEW: ", "10.0.0.0/8")
	approved(t, "machine add office --export /home", "office (key ff00:")
	typeIn(t, "audit log --front-end bob", exit.OK, "operator, bob", "snapshot delete first")

	for _, harmless := range []string{
		"snapshot create second", "snapshot keep second", "machine remove office", "machine remove kiosk", "gateway remove desk",
		"resize --max-bytes 64MiB", "audit policy --days 2557 --max-bytes 1GiB", "member cancel",
	} {
		typeIn(t, harmless, exit.OK)
	}

	// These send several commands, and have work on the proposer's machine afterwards.
	approved(t, "gateway add laptop --export /home", "Add the gateway laptop", "the new laptop")
	typeIn(t, "gateway add laptop --export /home", exit.OK, "It may read and change /home")
	approved(t, "backup remove-key offsite", "Revoke the backup key offsite")
	typeIn(t, "backup remove-key offsite", exit.OK, "revoked")
	approved(t, "key replace operator", "Replace the key of the OPERATOR operator")
}

func TestNobodyMakesAnotherOperatorsKeyWhileApprovalsAreRequired(t *testing.T) {
	tier.Long(t)
	newGuardedCluster(t)
	public := regexp.MustCompile(`(--number \d+ )?--public \S+`)
	typeIn(t, "operator remove cat --propose p", exit.Failure, "must keep one more")
	typeIn(t, "operator add eve --propose p", exit.Failure, "you would have two", "bfsd operator make-key 108")
	key := public.FindString(cliOK(t, "operator", "make-key", "108", "--output", "operator-108/key"))
	approved(t, "operator add eve "+key, "Add the OPERATOR eve", "Ask that person")
	typeIn(t, "operator add eve "+key, exit.OK, "accept client 108")

	typeIn(t, "key replace cat --propose p", exit.Failure, "you would have two", "bfsd key make 107 --number 1")
	key = strings.Split(cliOK(t, "key", "make", "cat", "--number", "1", "--output", "key.new"), "cluster.toml 107 ")[1]
	approved(t, "key replace cat "+key, "Replace the key of the OPERATOR cat")
	typeIn(t, "key replace cat "+key, exit.OK, "has key number 1")
	kit.Must(t, os.Rename("key.new", "operator-107/key"))

	approved(t, "operator require 3", "Require 3 operators for a command, instead of 2")
	typeIn(t, "snapshot delete first --propose p", exit.OK)
	typeIn(t, "approve p --yes"+asCat, exit.OK, "give p to 1 more operator")
	typeIn(t, "approve p --yes"+asCat, exit.Failure, "you have signed it already")
	typeIn(t, "approve p --yes --key operator-108/key", exit.OK, "Signed by operator, cat,", "have executed it")
	typeIn(t, "audit log", exit.OK, "operator, cat, eve")
}

func TestApproveAsksAndExplainsItsRefusals(t *testing.T) {
	tier.Long(t)
	bfsd := newGuardedCluster(t)
	typeIn(t, "snapshot delete first --propose operator-105/key", exit.Failure, "is no proposal")
	typeIn(t, "snapshot delete first --propose p", exit.OK)
	typeIn(t, "approve p"+asBob, exit.Usage, "Delete the snapshot first", "nothing was signed")
	typeOnTerminal(t, ".", bfsd+" approve p"+asBob, "n\n", exit.Usage, "Go on? [y/N]")
	typeIn(t, "snapshot create second", exit.OK)
	typeIn(t, "approve p --yes"+asBob, exit.Failure, "outdated: another command has changed the snapshots")
	typeIn(t, "snapshot delete first --propose p", exit.OK)
	typeOnTerminal(t, ".", bfsd+" approve p"+asBob, "y\n", exit.OK, "have executed it")
	typeIn(t, "approve p --yes"+asCat, exit.Failure, "has been executed before")

	typeIn(t, "key replace operator --propose p", exit.OK, "repeat your command")
	typeIn(t, "approve p --yes"+asBob, exit.OK)
	typeIn(t, "key replace operator", exit.OK, "has key number 1")
	typeIn(t, "snapshot create third", exit.OK)
}

func TestTheReplicasChangeWithApproval(t *testing.T) {
	tier.Long(t)
	newGuardedCluster(t)
	approved(t, "member rotate-keys", "Change the replicas, from 4 to 4", "Replica 3 stays")
	typeIn(t, "member rotate-keys --propose p", exit.OK, "Done: epoch 1", "nothing was left to approve")
	approved(t, "member replace 2 --host 127.0.0.9", "Replica 2 is a NEW machine", "RETIRED")
	typeIn(t, "member replace 2 --host 127.0.0.9", exit.OK, "Done: epoch 2")
	approved(t, "member grow --hosts 127.0.0.6,127.0.0.7,127.0.0.8", "from 4 to 7")
	typeIn(t, "member cancel", exit.OK, "The plan is dropped")
}
