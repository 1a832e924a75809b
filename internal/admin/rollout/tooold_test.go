package rollout

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

func (h *modelHost) runRelease(minor int) {
	h.program = modelProgram(minor, 0)
	h.boot()
}

// runRelease gives all hosts release 0.minor, and the administrator 0.12.
func (w *model) runRelease(minor int) {
	for _, h := range w.hosts {
		h.runRelease(minor)
	}
	w.level = w.replicas[0].supported()
	w.upgrade()
}

func oldCluster(minor int) func(*model) { return func(w *model) { w.runRelease(minor) } }

// recordSteps returns the stops and starts of the following runs, such as "stop replica-0".
func (w *model) recordSteps() *[]string {
	var steps []string
	w.onCall = func(call, member string) error {
		if call == "stop" || call == "start" {
			steps = append(steps, call+" "+member)
		}
		return nil
	}
	return &steps
}

func TestAClusterThatIsTooOldStopsTogetherAfterOneQuestion(t *testing.T) {
	const want = "stop replica-0, stop replica-1, stop replica-2, stop replica-3, " +
		"start replica-0, start replica-1, start replica-2, start replica-3, start desk, start backup"
	for name, arrange := range map[string]func(*model){
		"0.9":  oldCluster(9),
		"0.10": oldCluster(10),
		"0.11 beside one replica of 0.10": func(w *model) {
			w.replicas[2].runRelease(10)
			w.level = 9
			w.upgrade()
		},
	} {
		withCluster(t, func(w *model) {
			arrange(w)
			steps := w.recordSteps()
			var questions []string
			agree := func(question string) error {
				questions = append(questions, fmt.Sprint(w.changes, " changes: ", question))
				return nil
			}
			kit.Must(w.t, w.deploy(Options{Confirm: agree}))
			if got := strings.Join(*steps, ", "); got != want {
				w.failf("%s: the steps are %s", name, got)
			}
			if !slices.Equal(questions, []string{"0 changes: " + stoppedUpgradeQuestion}) {
				w.failf("%s: the questions are %q", name, questions)
			}
		})
	}
}

func TestAStoppedUpgradeNeedsConsent(t *testing.T) {
	for advice, o := range map[string]Options{
		"repeat the command with --pause --yes":                     {Confirm: errors.New},
		"repeat the command with --yes":                             {Confirm: errors.New, Pause: true},
		"level 10\nTo go on, repeat the command with --pause --yes": {Yes: true},
		"stop with all replicas, and start":                         {DryRun: true},
	} {
		withCluster(t, func(w *model) {
			w.runRelease(10)
			w.deploySaying(o, doctor.TooOldText, advice)
			if w.changes > 0 {
				w.failf("it has changed something")
			}
		})
	}
}

func TestAClusterThatIsDownIsRecognisedByItsHosts(t *testing.T) {
	withCluster(t, func(w *model) {
		w.runRelease(9)
		w.stopReplicas(0, 1, 2)
		w.deploySaying(Options{DryRun: true}, "replica-3 on r3.example: stop with all replicas", "cannot read it from these replicas")
	})
}

func TestOneReplicaCannotForceAStop(t *testing.T) {
	withCluster(t, func(w *model) {
		w.upgrade()
		w.says("replica-0", "version", "bfsd 0.9")
		w.prepare = func(d *deployment) { d.report.Replicas[0].FeatureLevel = nil }
		kit.Must(w.t, w.deploy(Options{Yes: true}))
	})
	withCluster(t, func(w *model) { // too few answer to tell the level
		w.upgrade()
		w.stopReplicas(0, 1, 2)
		w.says("replica-0", "version", "bfsd 0.9")
		kit.Must(w.t, w.deploy(Options{Yes: true}))
	})
}

func TestAnOldGatewayPrecedesARollingUpgrade(t *testing.T) {
	withCluster(t, func(w *model) {
		w.hosts["desk"].runRelease(9)
		w.upgrade()
		w.onCall = func(string, string) error {
			if w.count(func(p *modelFiles) bool { return !p.linksTo(w.hosts["desk"].process) }) > 0 {
				w.failf("the gateway has lost a link")
			}
			return nil
		}
		kit.Must(w.t, w.deploy(Options{}))
	})
}

func TestClientsThatKeepTheirLinksOrAreOffDoNotStopAnUpgrade(t *testing.T) {
	o := Options{Skip: []string{"desk", "backup"}}
	withCluster(t, func(w *model) {
		w.runRelease(10)
		kit.Must(w.t, w.deploy(o))
	})
	withCluster(t, func(w *model) {
		w.runRelease(9)
		w.hosts["desk"].process = nil
		w.deploySaying(o, "and with which release: desk\n", "result: <nil>")
	})
}

func TestAFailedReplicaLeavesNoGatewayWithoutALink(t *testing.T) {
	withCluster(t, func(w *model) {
		w.runRelease(9)
		w.replicas[3].fault = pretends
		w.deploySaying(Options{}, "--skip replica-3")
		if !w.isLinked("desk") {
			w.failf("the gateway has no link")
		}
	})
}

func TestLockoutsOfAnOldClusterComeFromItsHostsIfItHasNoLink(t *testing.T) {
	withClosingUpgrade(t, func(u *closingUpgrade) {
		u.openGateway("")
		u.findings = []doctor.Finding{policyFinding}
		u.DryRun = true
		u.runRelease(10)
		kit.Must(u.t, u.start())
		u.wantListed(u.said, openGatewayListing...)

		u.runRelease(9)
		u.Lockouts = func(doctor.Report) []doctor.Finding {
			u.failf("it waits for a link to the replicas")
			return nil
		}
		kit.Must(u.t, u.start())
		u.wantListed(u.said, "cannot read it from these replicas", "connected now: 10.0.0.2, 10.0.0.3\n", "--keep-hosts desk=NETWORK", portWarning)

		u.prepare = func(d *deployment) { // as up to 0.3
			for i := range d.report.Replicas {
				d.report.Replicas[i].Gateways = nil
			}
		}
		u.says("desk", "command", encoded("bfsd gateway --nfs 0.0.0.0:12049")[0])
		kit.Must(u.t, u.start())
		u.wantListed(u.said, "--keep-hosts desk=NETWORK", portWarning)
	})
}

func TestReplicasThatDoNotTellCountAsOpen(t *testing.T) {
	withClosingUpgrade(t, func(u *closingUpgrade) {
		u.editEverywhere(func(c *config.Cluster) { c.Replicas[1].NFS = "r1.example:12051" })
		u.runRelease(9)
		u.DryRun = true
		u.prepare = func(d *deployment) { // as in 0.1
			for i := range d.report.Replicas {
				d.report.Replicas[i].FeatureLevel = nil
			}
		}
		kit.Must(u.t, u.start())
		u.wantListed(u.said, "--keep-hosts replica-1=NETWORK")
	})
}

// The rules of history_test.go also hold in a stopped upgrade.
func TestStoppedUpgradesUnderFaults(t *testing.T) {
	first := tier.Seed(t, 1)
	for i := range uint64(tier.Size(t, tier.Pick(30, 300))) {
		withCluster(t, func(w *model) {
			h := history{w, rand.New(rand.NewPCG(first+i, 0))}
			fmt.Fprintln(&h.log, "seed", first+i)
			h.runRelease(9 + h.IntN(2))
			h.underFaults(Options{})
			h.wantDeployed(4)
		})
	}
}
