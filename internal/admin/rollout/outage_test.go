package rollout

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"bfsd/internal/admin/membership"
	"bfsd/internal/test/kit"
)

// The rules of history_test.go hold whichever call of an outage meets Ctrl-C or a failing directory.
func TestAnOutageEndsWhateverInterruptsIt(t *testing.T) {
	dirFails := func(fault dirFault) func(*model) error {
		return func(w *model) error {
			w.dirFault = fault
			return nil
		}
	}
	for name, event := range map[string]func(*model) error{
		"before a call":    func(w *model) error { return w.interrupt(false)() },
		"during a call":    func(w *model) error { return w.interrupt(true)() },
		"a full directory": dirFails(dirIsFull),
		"a hung directory": dirFails(dirHangs),
	} {
		t.Run(name, func(t *testing.T) {
			for _, o := range []Options{{Pause: true}, {Restore: true}} {
				for call := 1; reachesCall(t, o, call, event); call++ {
					continue
				}
			}
		})
	}
}

// reachesCall follows an outage to its end, with an event at one call, if there are that many.
func reachesCall(t *testing.T, o Options, call int, event func(*model) error) bool {
	calls := 0
	withCluster(t, func(w *model) {
		w.edit(editShared)
		if o.Restore {
			w.importBackup()
		}
		w.onCall = func(string, string) error {
			calls++
			if calls != call {
				return nil
			}
			w.events++
			return event(w)
		}
		w.obey(o)
	})
	return calls >= call
}

func TestAnInterruptedPauseBlamesNoHost(t *testing.T) {
	withCluster(t, func(w *model) {
		w.edit(editShared)
		w.onCall = func(call, member string) error {
			if call == "stop" && member == "replica-2" {
				w.kill()
				return errors.New("ssh got the signal, too")
			}
			return nil
		}
		w.deploySaying(Options{Pause: true},
			"If this run ends early, resume it with: bfsd deploy --config cluster.toml --pause\nreplica-0 on r0.example: stopping",
			"the file system is unavailable (healthy replicas: 2 of 4), so every mount stands still. "+restoreAdvice+" --pause\n")
		if strings.Contains(w.said, "--skip") || strings.Contains(w.said, "got the signal") {
			w.failf("it blames a sound host")
		}
	})
}

func TestNothingIsWrittenHereWithoutAQuorum(t *testing.T) {
	withCluster(t, func(w *model) {
		w.edit(editShared)
		w.dirFault = dirIsOnBfsd
		kit.Must(w.t, w.deploy(Options{Pause: true}))
	})
}

func TestAFullDirectoryStopsARunUnlessTheQuorumIsLost(t *testing.T) {
	for down, deployed := range map[int]int{0: 0, 2: 4} {
		withCluster(t, func(w *model) {
			w.edit(editOwn)
			w.stopReplicas([]int{0, 1}[:down]...)
			w.dirFault = dirIsFull
			w.deploySaying(Options{}, "saving deploy.json: no space left")
			w.wantDeployed(deployed)
		})
	}
}

func TestAnOutageNeedsConsentIfSSHNeedsNFS(t *testing.T) {
	for needed, arrange := range map[string]func(*model){
		"/home/ann/.ssh":                   preparing(func(d *deployment) { d.toolsOnNFS = []string{"/home/ann/.ssh"} }),
		"the cluster directory":            preparing(func(d *deployment) { d.dirOnNFS = true }),
		"the home directory of r0.example": hostSays("home-on-nfs", "yes"),
	} {
		withCluster(t, func(w *model) {
			arrange(w)
			w.edit(editOwn)
			kit.Must(w.t, w.deploy(Options{Caution: errors.New}))
			w.edit(editShared)
			w.deploySaying(Options{Pause: true, Caution: errors.New}, fmt.Sprintf("needs files on NFS: %s.", needed))
			w.wantDeployed(0)
			if strings.Contains(w.said, "--yes") {
				w.failf("the advice would also let the feature level rise")
			}
			kit.Must(w.t, w.deploy(Options{Pause: true, Confirm: errors.New})) // a script without --yes
		})
	}
}

func TestAFirstInstallationThatIsRefusedReportsNoOutage(t *testing.T) {
	w := newModel(t, 4)
	w.replicas[0].fault = refusesLogins
	if err := w.deploy(Options{}); !isRefusal(err) || strings.Contains(w.said, "unavailable") {
		w.failf("want a refusal that names no outage")
	}
}

func TestTheAdviceDuringAChangeNamesTheReplicasThatStay(t *testing.T) {
	withCluster(t, func(w *model) {
		w.stopReplicas(0, 1)
		w.prepare = func(d *deployment) { d.allMembers([]membership.Newcomer{{Entry: d.file.Replicas[3]}}) }
		w.deploySaying(Options{Members: []string{"desk"}, Yes: true}, "cluster.toml replica-0 replica-1 replica-2 --pause --yes\n")
	})
}

func TestARunThatEndsAtAQuestionAdvisesYes(t *testing.T) {
	withCluster(t, func(w *model) {
		w.upgrade()
		err := w.deploy(Options{Confirm: func(string) error { return errors.New("no terminal") }})
		if err == nil || !strings.Contains(w.said, "repeat the command with --yes") {
			w.failf("the run does not say how to go on")
		}
	})
}
