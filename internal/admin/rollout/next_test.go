package rollout

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/config"
)

// deploySaying expects these phrases in the output or the error of a run.
func (w *model) deploySaying(o Options, phrases ...string) {
	w.t.Helper()
	w.log.Reset()
	_ = w.deploy(o) // the log has the error
	for _, phrase := range phrases {
		if !strings.Contains(w.log.String(), phrase) {
			w.failf("it does not say %q", phrase)
		}
	}
}

func (w *model) wantDeployed(want int) {
	w.t.Helper()
	if got := w.count(func(p *modelFiles) bool { return p.file == w.dir.file && p.program == w.programs[0] }); got != want {
		w.failf("%d replicas run with the new files, want %d", got, want)
	}
}

func TestARestartWaitsForAQuorumOfTheOthers(t *testing.T) {
	withCluster(t, func(w *model) {
		w.edit(editOwn)
		w.replicas[3].fetching = true
		w.deploySaying(only("replica-0"), "until the others keep a quorum without it, but")
		w.wantDeployed(0)
	})
}

func TestARestartedReplicaCatchesUpBeforeTheNext(t *testing.T) {
	withCluster(t, func(w *model) {
		w.edit(editOwn)
		w.replicas[3].fetching = true
		w.deploySaying(Options{Pause: true}, "until it works, but")
		w.wantDeployed(1)
	})
}

func TestAKeyStaysUntilItsMemberWorks(t *testing.T) {
	withCluster(t, func(w *model) {
		w.importBackup()
		w.replicas[3].fetching = true
		w.deploySaying(Options{Restore: true}, "until it works, but")
		if w.dir.keys["replica-0"] != nil || w.dir.keys["replica-3"] == nil {
			w.failf("want the key of replica 0 deleted, and that of replica 3 kept")
		}
	})
}

func TestAFailedInstallationEndsTheRestarts(t *testing.T) {
	withCluster(t, func(w *model) {
		w.edit(editOwn)
		w.replicas[1].fault = pretends
		w.deploySaying(Options{}, "still differs", "--skip replica-1")
		w.wantDeployed(1)
	})
}

func TestAPauseThatFailsOnMostHostsIsTakenBack(t *testing.T) {
	for _, failing := range []string{"stop", "start"} {
		withCluster(t, func(w *model) {
			w.edit(editShared)
			w.onCall = func(call, member string) error {
				if call == failing && member > "replica-0" {
					return errors.New("it fails")
				}
				return nil
			}
			w.deploySaying(Options{Pause: true}, "starting again")
			if failing == "stop" {
				w.wantDeployed(0)
			}
		})
	}
}

func TestStepsThatCannotBeUndoneNeedConsent(t *testing.T) {
	no := Options{Confirm: errors.New}
	withCluster(t, func(w *model) {
		w.upgrade()
		w.deploySaying(no, "gets another program next")
		w.wantDeployed(2)
	})
	no.Pause = true
	withCluster(t, func(w *model) {
		w.upgrade()
		w.edit(editShared)
		w.deploySaying(no, "The replicas stop now")
		w.wantDeployed(0)
	})
	no.Restore = true
	withCluster(t, func(w *model) {
		w.importBackup()
		w.deploySaying(no, "This ends cluster")
		w.wantDeployed(0)
	})
}

func TestAForeignProgramTellsItsReleaseOnTheHost(t *testing.T) {
	withCluster(t, func(w *model) {
		w.upgrade()
		w.level = 11
		foreign := modelProgram(11, 1)
		foreign.release = nil
		w.programs = []*program{foreign, w.programs[0]}
		w.deploySaying(Options{}, "release 0.11 cannot run at the cluster's feature level 11")
		w.wantDeployed(0)
	})
}

func TestThePlanNamesMembersSettingsAndUnits(t *testing.T) {
	withCluster(t, func(w *model) {
		w.edit(addStranger)
		w.edit(editOwn)
		w.says("replica-2", "bfsd-replica@.service", "0123456789")
		w.deploySaying(Options{DryRun: true}, "gains [[client]]  id = 150  name = 'stranger'  operator = true",
			"loses view_change_timeout_ms", "kept as bfsd-replica@.service.old-01234567;")
	})
}

func TestThePlanIsTheSampleOfTheManual(t *testing.T) {
	want := kit.Sample(t, "../../../docs/deploy.md", "bfsd deploy --dry-run")
	withCluster(t, func(w *model) {
		w.edit(func(c *config.Cluster) { c.Tunables.ViewChangeTimeoutMS = 2000 })
		w.deploySaying(Options{DryRun: true}, strings.TrimPrefix(want, "…")+"\nresult: <nil>")
	})
}

func TestAMirrorWorksOnlyAfterARun(t *testing.T) {
	withCluster(t, func(w *model) {
		w.deploySaying(only("backup"), "works; its key stays")
		w.says("backup", "mirrored", "")
		w.deploySaying(only("backup"), "no run has succeeded yet")
	})
}

func TestAFirewallIsNamedBeforeTheStart(t *testing.T) {
	withCluster(t, func(w *model) {
		w.stopReplicas(0)
		w.prepare = func(d *deployment) { d.report.Replicas[0].PeerError = "dial tcp: i/o timeout" }
		w.deploySaying(Options{DryRun: true}, "a firewall seems to hide r0.example:12050")
	})
}

func TestMembersOfOneMachineShareTheirFile(t *testing.T) {
	withCluster(t, func(w *model) {
		w.edit(editOwn)
		kit.Must(w.t, w.deploy(only("desk")))
		w.replicas[0].file = w.dir.file
		w.says("replica-0", "shared", "yes")
		w.edit(editOwn)
		kit.Must(w.t, w.deploy(Options{}))
	})
}

func TestAFileFromBeforeARescueIsReplaced(t *testing.T) {
	withCluster(t, func(w *model) {
		w.replicas[0].file = w.dir.file.edited(addStranger)
		w.clients.Removed = []uint32{150}
		kit.Must(w.t, w.deploy(Options{}))
	})
}

func TestTheNotesOfRelease08Open(t *testing.T) {
	const written = `{
  "user": "admin",
  "members": {
    "backup-101": {},
    "gateway-100": {"host": "root@desk.example", "files": ["", %[1]q]},
    "replica-0 at r0.example:12050": {"files": [%[1]q, "of an interrupted run"]}
  }
}`
	withCluster(t, func(w *model) {
		dir := w.t.TempDir()
		kit.Write(w.t, notesPath(dir), fmt.Sprintf(written, digest(w.dir.file.text)), 0o644)
		var err error
		w.run.notes, err = loadNotes(dir)
		kit.Must(w.t, err)
		w.dir.notes, err = json.Marshal(w.run.notes)
		kit.Must(w.t, err)
		w.edit(editOwn)
		w.deploySaying(only("replica-0", "desk"), "replica-0 on admin@r0.example: works", "desk on root@desk.example: works")
	})
}
