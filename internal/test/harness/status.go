package harness

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"bfsd/internal/doctor"
	"bfsd/internal/exit"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// Status is the output of bfsd status --json.
type Status struct{ doctor.Report }

// Replica is one replica's part of a Status.
type Replica = doctor.Replica

// Files is a replica's report of the file system's usage.
func (r Status) Files() *observe.FileUse { return r.Replicas[0].Files }

// Up is the number of replicas that have started.
func (r Status) Up() (n int) {
	for _, one := range r.Replicas {
		if one.Up {
			n++
		}
	}
	return n
}

// Status returns the output of bfsd status --json for the cluster under dir.
func (s *Site) Status(dir string) Status {
	s.T.Helper()
	if s.Network == nil { // in this process: starting one for each query would distort benchmarks
		cluster, err := config.Load(filepath.Join(dir, "cluster.toml"))
		if err != nil {
			s.T.Fatal(err)
		}
		return Status{doctor.Ask(s.T.Context(), cluster, 2*time.Second)}
	}
	var out, errs bytes.Buffer
	cmd := s.Command(s.T.Context(), "status", "--json", "--config", filepath.Join(dir, "cluster.toml"))
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil && cmd.ProcessState.ExitCode() != exit.NoQuorum { // callers wait for a quorum
		s.T.Fatalf("bfsd status: %v\n%s%s", err, &out, &errs)
	}
	var report Status
	if err := json.Unmarshal(out.Bytes(), &report); err != nil {
		s.T.Fatalf("bfsd status --json printed no JSON: %v\n%s", err, &out)
	}
	return report
}

// AwaitEqualRoots waits until all replicas, except those given, have executed the same operations and have the same
// state.
func (s *Site) AwaitEqualRoots(dir string, except ...uint32) Status {
	s.T.Helper()
	var report Status
	Await(s.T, "equal roots", func() bool {
		report = s.Status(dir)
		return EqualRoots(report, except...)
	}, func() string { return fmt.Sprintf("%+v", report) })
	return report
}

// EqualRoots reports whether all replicas but those given are up, and have committed the same state.
func EqualRoots(report Status, except ...uint32) bool {
	var first *Replica
	for i := range report.Replicas {
		r := &report.Replicas[i]
		if slices.Contains(except, r.ID) {
			continue
		}
		if !r.Up {
			return false
		}
		if first == nil {
			first = r
		}
		if r.Root != first.Root || r.Executed != first.Executed || r.Committed != r.Executed {
			return false
		}
	}
	return true
}
