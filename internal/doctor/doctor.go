// Package doctor judges the health of a cluster. It asks replicas for their status (bfsd status), says whether it is safe
// to restart one (bfsd wait), and diagnoses the cluster and this machine's part of it (bfsd doctor). It changes nothing,
// and trusts no replica. Start reading at doctor.go for the checks, or at report.go for the replicas' answers.
package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"bfsd/internal/clusterdir"
	"bfsd/internal/exit"
	"bfsd/replica/auth"
	"bfsd/replica/config"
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

// Finding is the result of one check.
type Finding struct {
	Severity Severity `json:"severity"`
	About    string   `json:"about"`
	What     string   `json:"what"`
	Advice   string   `json:"advice,omitempty"`
}

func (f Finding) String() string { return fmt.Sprintf("%s: %s\n  %s", f.About, f.What, f.Advice) }

// Options say what to examine, and how.
type Options struct {
	Config  string  // path of cluster.toml
	ID      *uint32 // the replica of this machine; nil for none
	Dir     string  // its data directory; "" is the one beside cluster.toml
	Key     string  // a private key to check; "" is the one in Dir, if there is an ID
	ReadKey func(path string) (auth.Identity, error)
	Timeout time.Duration // for each answer
	Build   string        // of this program; "" is not compared
	// Memory returns this machine's memory in bytes, and a warning if a full file system of that size does not fit.
	Memory func(size uint64, d config.Durability) (total uint64, warning string, err error)
}

// examination is an examination in progress.
type examination struct {
	Options

	cluster  *config.Cluster
	machine  machine
	idle     bool // the replica of this machine does not run here
	findings []Finding
}

func (x *examination) ok(about, what string, args ...any) {
	x.findings = append(x.findings, Finding{Severity: Fine, About: about, What: fmt.Sprintf(what, args...)})
}

func (x *examination) find(s Severity, about, advice, what string, args ...any) {
	x.findings = append(x.findings, Finding{s, about, fmt.Sprintf(what, args...), advice})
}

// Examine makes all checks. An error means that they could not run.
func Examine(ctx context.Context, o Options) ([]Finding, error) {
	x := &examination{Options: o, machine: thisMachine()}
	var err error
	if x.cluster, err = config.Load(o.Config); err != nil {
		x.find(Wrong, "configuration", "Correct the file, or copy it from a machine where it works: all need the same one.", "%v", err)
		return x.findings, nil
	}
	if o.ID != nil && int64(*o.ID) >= int64(x.cluster.N()) {
		return nil, exit.With(exit.Usage, fmt.Errorf("--id %d: the cluster has replicas 0 to %d", *o.ID, x.cluster.N()-1))
	}
	x.configuration()
	x.openFiles()
	switch {
	case o.ID != nil:
		x.replica(ctx, x.cluster.Replicas[*o.ID])
	case o.Key != "":
		x.key(o.Key, nil)
	}
	x.group(ctx)
	return x.findings, nil
}

// replica checks the replica of this machine.
func (x *examination) replica(ctx context.Context, me config.Replica) {
	dir, key := x.Dir, x.Key
	if dir == "" {
		dir = clusterdir.Replica(filepath.Dir(x.Config), me.ID)
	}
	if key == "" {
		key = filepath.Join(dir, "key")
	}
	x.key(key, &wire.Principal{Role: wire.RoleReplica, ID: uint32(me.ID)})
	x.ports(ctx, me, dir)
	x.disk(dir)
	x.memory()
}

// key checks a private key file. want is its expected owner, or nil.
func (x *examination) key(path string, want *wire.Principal) {
	identity, err := x.ReadKey(path)
	if errors.Is(err, auth.ErrPassphraseRequired) {
		x.find(Warning, "key", "Name the passphrase, to check the key: --passphrase-file FILE.", "%v", err)
		return
	}
	if err != nil {
		advice := "If others may have read the key, replace it: bfsd init --replace I --dir DIR for a replica, bfsd key replace for a gateway."
		if errors.Is(err, fs.ErrNotExist) {
			advice = "Name its file with --key: the service has it in /etc/bfsd/replica-I/key. If it is gone, restore it from a copy; a new key is the last resort, for one replica while the others work."
		}
		x.find(Wrong, "key", advice, "%v", err)
		return
	}
	if want != nil && identity.Principal != *want {
		x.find(Wrong, "key", "Copy this member's key there, from the directory that bfsd init made for it.", "%s is the key of %v, not of %v", path, identity.Principal, *want)
		return
	}
	if _, err := x.cluster.Keyring(identity); err != nil {
		x.find(Wrong, "key", "Either cluster.toml or the key is outdated: after bfsd init --replace, all members need the new cluster.toml.", "%s does not fit %s: %v", path, x.Config, err)
		return
	}
	x.ok("key", "%s is the key of %v, and private", path, identity.Principal)
}
