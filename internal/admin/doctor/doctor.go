// Package doctor judges the health of a cluster. It asks replicas for their status (bfsd status), says whether it is safe
// to restart one (bfsd wait), and diagnoses the cluster and this machine's part of it (bfsd doctor). It stores only the chain,
// and trusts no replica. Start reading at doctor.go for the checks, or at report.go for the replicas' answers.
package doctor

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/verdict"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// Severity is how bad a finding is.
type Severity string

// Severities.
const (
	Fine    Severity = "ok"
	Warning Severity = "warning" // it works, but badly
	Wrong   Severity = "wrong"   // it does not work, or will not after the next fault
)

// Codes of the findings on which deploy/install acts. Unlike the English, they never change.
const (
	badConfig      = "bad-config"
	badKey         = "bad-key"
	badAddress     = "bad-address"
	outdatedConfig = "outdated-config"
	dropsOperators = "drops-operators"
	oldKey         = "old-key"
	newcomerKey    = "newcomer-key"
)

// Finding is the result of one check.
type Finding struct {
	Severity Severity `json:"severity"`
	About    string   `json:"about"`
	What     string   `json:"what"`
	Advice   string   `json:"advice,omitempty"`
	Code     string   `json:"code,omitempty"`
}

func (f Finding) String() string {
	return fmt.Sprintf("%s: %s\n  %s", f.About, strings.ReplaceAll(f.What, "\n", "\n  "), f.Advice)
}

// Options say what to examine, and how.
type Options struct {
	Config         string        // path of cluster.toml
	ID             *uint32       // the replica of this machine; nil for none
	Dir            string        // its data directory; "" is the one beside cluster.toml
	Key            string        // a private key to check; "" is the one in Dir, if there is an ID
	PassphraseFile string        // opens encrypted keys
	Timeout        time.Duration // for each answer
	Build          string        // of this program; "" is not compared

	// ExcuseReplaced leaves out that a replica does not answer, if its replacement is planned.
	ExcuseReplaced bool

	// Lockouts, if not nil, reports whom an upgrade would lock out. That takes an operator's key.
	Lockouts func(Report) []Finding
}

// examination is an examination in progress.
type examination struct {
	Options

	file     *config.Cluster
	chain    *epoch.Chain
	cluster  *config.Cluster // of the newest epoch
	machine  machine
	idle     bool // the replica of this machine does not run here
	forPage  bool // the reader has typed no command, so advice names none of its flags
	findings []Finding
}

func (x *examination) ok(about, what string, args ...any) {
	x.findings = append(x.findings, Finding{Severity: Fine, About: about, What: fmt.Sprintf(what, args...)})
}

func (x *examination) find(s Severity, about, advice, what string, args ...any) {
	x.findCoded("", s, about, advice, what, args...)
}

func (x *examination) findCoded(code string, s Severity, about, advice, what string, args ...any) {
	what = terminal.Message(fmt.Sprintf(what, args...))
	x.findings = append(x.findings, Finding{Severity: s, About: about, What: what, Advice: advice, Code: code})
}

// Result is what doctor --json prints.
type Result struct {
	Findings []Finding       `json:"findings"`
	Health   *verdict.Health `json:"health,omitempty"` // nil if cluster.toml cannot be read
}

// Examine makes all checks. An error means that they could not run.
func Examine(ctx context.Context, o Options) (Result, error) {
	x := &examination{Options: o, machine: thisMachine()}
	observer, err := Observe(o.Config)
	if err != nil {
		x.findCoded(badConfig, Wrong, "configuration", "Correct the file, or copy it from a machine where it works.", "%v", err)
		return Result{Findings: x.findings}, nil
	}
	if o.Dir != "" { // the replica's own chain counts even if nobody answers
		if err := clusterdir.LearnNearby(observer.epochs, clusterdir.Chain(o.Dir, observer.file)); err != nil {
			return Result{}, err
		}
	}
	cluster, report := observer.Settled(ctx, o.Timeout)
	x.file, x.chain, x.cluster = observer.file, observer.epochs.Chain(), cluster
	x.configuration()
	x.openFiles()
	if o.ID != nil {
		if err := x.replicaUnlessHung(ctx, wire.ReplicaID(*o.ID), report); err != nil {
			return Result{}, err
		}
	} else if o.Key != "" {
		x.key(o.Key)
	}
	x.judge(report)
	x.outdatedFile(report)
	x.upgrade(report)
	x.certificates(ctx, report)
	return Result{Findings: x.findings, Health: &report.Health}, nil
}

// filesTimeout bounds the checks of a replica's files: a key with a passphrase takes a second, and
// the test of an awfully slow disk several.
const filesTimeout = 20 * time.Second

// replicaUnlessHung is replica for a data directory whose disk may hang. No signal ends a call to
// such a disk, so it is not touched if that is known, and otherwise the checks are left behind.
func (x *examination) replicaUnlessHung(ctx context.Context, id wire.ReplicaID, report Report) error {
	if int64(id) < int64(len(report.Replicas)) && report.Replicas[id].Stall.DiskHangs() {
		x.find(Warning, "disk", "Run doctor again when it answers.", "the files of replica %d are not checked, because its disk hangs", id)
		return nil
	}
	apart := *x
	apart.findings = nil
	ended := make(chan error, 1)
	go func() { ended <- apart.replica(ctx, id) }()
	limit := filesTimeout + 2*x.Timeout // it also asks the status page twice
	select {
	case err := <-ended:
		x.findings, x.idle = append(x.findings, apart.findings...), apart.idle
		return err
	case <-time.After(limit):
		x.find(Wrong, "disk", hungDiskAdvice, "the disk of replica %d hangs: the checks of its files did not end within %v", id, limit)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// replica checks the replica of this machine. The addresses under the number of a newcomer or a
// retired replica are another machine's.
func (x *examination) replica(ctx context.Context, id wire.ReplicaID) error {
	dir, key := x.Dir, filepath.Join(x.Dir, "key")
	if dir == "" {
		usual := clusterdir.DefaultPlace(x.file, x.Config, id)
		dir, key = usual.LastDir(), usual.KeyFile
	}
	exists := int64(id) < int64(x.cluster.N())
	runs := exists && x.chain.Epoch() > 0 && x.runsHere(ctx, x.cluster.Replicas[id])
	role := x.replicaKeys(id, dir, cmp.Or(x.Key, key), runs)
	if role != clusterdir.Newcomer && role != clusterdir.Retired {
		if !exists {
			return noSuchReplica(uint32(id), x.cluster.N())
		}
		x.ports(ctx, x.cluster.Replicas[id], dir)
	}
	x.disk(dir)
	x.memory()
	return nil
}
