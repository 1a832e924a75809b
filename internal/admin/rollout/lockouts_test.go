package rollout

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/test/kit"
)

const (
	portWarning = "it refuses other hosts that call from ports above 1023"
	liftsCheck  = "[Service]\nEnvironment=BFSD_RESERVED_PORTS=0\n"
)

// policyFinding stands for what cmd/bfsd finds in the export policy.
var policyFinding = doctor.Finding{About: "front end desk", What: "the new defaults would lock out 10.0.0.7", Advice: "--keep-hosts desk=10.0.0.7"}

// closingUpgrade is a run that brings release 0.12 to a cluster of 0.11.
type closingUpgrade struct {
	*model
	Options
	findings []doctor.Finding // of the export policy
	answer   error            // to the question about lock-outs
	asked    int
	before   string // the output up to that question
}

func withClosingUpgrade(t *testing.T, test func(*closingUpgrade)) {
	withCluster(t, func(w *model) {
		w.upgrade()
		u := &closingUpgrade{model: w}
		u.Lockouts = func(doctor.Report) []doctor.Finding { return slices.Clone(u.findings) }
		u.Confirm = u.confirm
		test(u)
	})
}

func (u *closingUpgrade) confirm(question string) error {
	if question != lockoutQuestion {
		return nil
	}
	if u.changes > 0 {
		u.t.Errorf("it asks after %d changes", u.changes)
	}
	u.asked++
	u.before = u.log.String()
	return u.answer
}

func (u *closingUpgrade) start() error {
	u.asked = 0
	u.log.Reset()
	return u.deploy(u.Options)
}

func (u *closingUpgrade) wantQuestions(want int) {
	u.t.Helper()
	if u.asked != want {
		u.failf("it asks %d times about lock-outs, want %d", u.asked, want)
	}
}

func (u *closingUpgrade) wantListed(output string, phrases ...string) {
	u.t.Helper()
	for _, phrase := range phrases {
		if strings.Count(output, phrase) != 1 {
			u.failf("it does not say %q once", phrase)
		}
	}
}

// openGateway puts the desk on a network. 10.0.0.2 has two connections from high ports, and
// 10.0.0.3 one from a reserved port.
func (u *closingUpgrade) openGateway(dropIn string) {
	u.gatewayNFS = "0.0.0.0:12049"
	u.hosts["desk"].amend = func(f *facts) {
		f.set("connection", "0100000A:2F11 0200000A:9C40", "0100000A:2F11 0300000A:02BC", "0100000A:2F11 0200000A:0400")
		f.set("drop-ins-of-gateway", encoded(dropIn)...)
	}
}

// installPackage gives the desk, which is on a network, another program. Its gateway goes on with the old one.
func (u *closingUpgrade) installPackage(p *program) {
	u.gatewayNFS = "10.0.0.1:12049"
	desk := u.hosts["desk"]
	desk.program = p
	desk.amend = func(f *facts) {
		f.set("packaged", "yes")
		if desk.process.program != desk.program {
			f.set("running", "other")
		}
	}
}

var openGatewayListing = []string{policyFinding.What, policyFinding.Advice, portWarning, "These hosts do so now: 10.0.0.2\n", "systemctl edit bfsd-gateway"}

func TestAnUpgradeListsLockoutsAndAsksBeforeItsFirstChange(t *testing.T) {
	withClosingUpgrade(t, func(u *closingUpgrade) {
		u.openGateway("")
		u.findings = []doctor.Finding{policyFinding}
		kit.Must(u.t, u.start())
		u.wantQuestions(1)
		u.wantListed(u.before, openGatewayListing...)
		u.wantDeployed(4)

		u.edit(editOwn) // restarts, but with the same program
		kit.Must(u.t, u.start())
		u.wantQuestions(0)
	})
}

func TestADryRunListsLockoutsAndDoesNotAsk(t *testing.T) {
	withClosingUpgrade(t, func(u *closingUpgrade) {
		u.openGateway("")
		u.findings = []doctor.Finding{policyFinding}
		u.DryRun = true
		kit.Must(u.t, u.start())
		u.wantQuestions(0)
		u.wantListed(u.said, openGatewayListing...)
		u.wantDeployed(0)
	})
}

func TestDecliningLockoutsRestartsNothing(t *testing.T) {
	withClosingUpgrade(t, func(u *closingUpgrade) {
		u.openGateway("")
		u.answer = errors.New("no")
		err := u.start()
		if !errors.Is(err, u.answer) || u.changes > 0 {
			u.failf("the run has made %d changes, and ends with %v", u.changes, err)
		}
		u.wantListed(u.said, "repeat the command with --yes")
		u.wantDeployed(0)
	})
}

func TestEachKindOfLockoutIsAReasonToAsk(t *testing.T) {
	for name, c := range map[string]struct {
		arrange func(*closingUpgrade)
		listed  string
	}{
		"the policy, although a drop-in lifts the check of ports": {func(u *closingUpgrade) {
			u.openGateway(liftsCheck)
			u.findings = []doctor.Finding{policyFinding}
		}, policyFinding.What},
		"a gateway on a network, whose mounts may be idle": {func(u *closingUpgrade) { u.gatewayNFS = "10.0.0.1:12049" }, portWarning},
		"a replica that the policy opens to other hosts": {func(u *closingUpgrade) {
			u.findings = []doctor.Finding{doctor.PortFinding("replica-1")}
		}, "systemctl edit bfsd-replica@1"},
		"a host at a replica": {func(u *closingUpgrade) {
			u.says("replica-2", "connection", "0100000A:0801 0400000A:9C40")
		}, "These hosts do so now: 10.0.0.4\n"},
		"a gateway that was left out of the upgrade": {func(u *closingUpgrade) {
			kit.Must(u.t, u.deploy(Options{Skip: []string{"desk"}}))
			u.level = 11
			u.openGateway("")
		}, portWarning},
		"a package that has replaced the program": {func(u *closingUpgrade) {
			u.installPackage(u.programs[0])
		}, portWarning},
	} {
		t.Run(name, func(t *testing.T) {
			withClosingUpgrade(t, func(u *closingUpgrade) {
				c.arrange(u)
				kit.Must(u.t, u.start())
				u.wantQuestions(1)
				u.wantListed(u.before, c.listed)
			})
		})
	}
}

func TestAnUpgradeThatLocksNobodyOutDoesNotAsk(t *testing.T) {
	for name, arrange := range map[string]func(*closingUpgrade){
		"a gateway on loopback":          func(*closingUpgrade) {},
		"a drop-in that lifts the check": func(u *closingUpgrade) { u.openGateway(liftsCheck) },
		"such a drop-in at a replica": func(u *closingUpgrade) {
			u.findings = []doctor.Finding{doctor.PortFinding("replica-1")}
			u.says("replica-1", "drop-ins-of-replica-1", encoded(liftsCheck)[0])
		},
		"another build of 0.11": func(u *closingUpgrade) {
			u.openGateway("")
			u.findings = []doctor.Finding{policyFinding}
			u.programs = []*program{modelProgram(11, 1)}
		},
		"a downgrade": func(u *closingUpgrade) {
			kit.Must(u.t, u.start())
			u.openGateway("")
			u.findings = []doctor.Finding{policyFinding}
			u.programs = []*program{modelProgram(11, 0), modelProgram(12, 0)} // --program
		},
		"a downgrade of a package": func(u *closingUpgrade) {
			kit.Must(u.t, u.start())
			u.findings = []doctor.Finding{policyFinding}
			u.programs = []*program{modelProgram(11, 0), modelProgram(12, 0)}
			u.installPackage(u.programs[0])
		},
		"another build of 0.12, after the decision": func(u *closingUpgrade) {
			kit.Must(u.t, u.start())
			u.level = 11
			u.openGateway("")
			u.findings = []doctor.Finding{policyFinding}
			u.programs = []*program{modelProgram(12, 1)}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withClosingUpgrade(t, func(u *closingUpgrade) {
				arrange(u)
				kit.Must(u.t, u.start())
				u.wantQuestions(0)
				u.wantDeployed(4)
				if strings.Contains(u.said, portWarning) || strings.Contains(u.said, policyFinding.What) {
					u.failf("it lists a lock-out")
				}
			})
		})
	}
}
