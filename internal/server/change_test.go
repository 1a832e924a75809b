package server_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// simulateChanges runs a test with four replicas and a gateway. edit may change cluster.toml first.
func simulateChanges(t *testing.T, edit func(*config.Cluster), test func(*testing.T, *site)) {
	simulateGroup(t, 4, edit, func(t *testing.T, s *site) {
		s.startAll()
		test(t, s)
	})
}

func (s *site) startAll() {
	s.Start()
	s.awaitAgreement()
	s.work(s.desk.Member, 2)
}

// exportToAll lets users mount the replicas, too.
func exportToAll(c *config.Cluster) { c.Exports = nil }

func at(host string) epoch.Replica {
	return epoch.Replica{Peer: host + ":12050", NFS: host + ":12051", Status: host + ":12052"}
}

// newcomer starts a replica with a join key on a new machine.
func (s *site) newcomer(id wire.ReplicaID) *world.Replica { return s.run(s.Cluster, s.Newcomer(id)) }

// newcomerAfter starts a newcomer with the directory and the disk of a stopped replica.
func (s *site) newcomerAfter(old *world.Replica) *world.Replica {
	m := s.Newcomer(old.ID)
	s.Must(os.Rename(filepath.Join(m.Dir, "key"), filepath.Join(old.Dir, "key")))
	m.Dir, m.Disk = old.Dir, old.Disk
	return s.run(s.Cluster, m)
}

func wipeStore(m *world.Replica) {
	m.Disk.Set(func(d *crashdisk.State) { d.Content = crashdisk.New() })
}

// plan proposes a group of n with these newcomers, and returns its members once those that run have
// made their offers.
func (s *site) plan(n int, newcomers ...*world.Replica) []*world.Replica {
	s.t.Helper()
	next := append(slices.Clone(s.Replicas), make([]*world.Replica, n)...)[:n]
	for _, m := range newcomers {
		next[m.ID] = m
	}
	s.Plan(next...)
	return next
}

// submitChange submits the plan, and waits until the new group has a checkpoint of its own.
func (s *site) submitChange(next []*world.Replica) {
	s.t.Helper()
	want := s.Ledger().Plan.Epoch
	s.SubmitChange(next...)
	s.Await(func() error {
		now := s.Operator().Cluster().Epoch
		for _, m := range next {
			if got := m.Status(); m.Running() && (now.Number != want || got.EpochNumber() != want || got.Stable <= now.Sequence || got.InDoubt) {
				return fmt.Errorf("replica %d has no checkpoint in epoch %d after %+v: %+v, %+v", m.ID, want, now, got, got.Epoch)
			}
		}
		return nil
	})
}

func (s *site) change(n int, newcomers ...*world.Replica) {
	s.t.Helper()
	s.submitChange(s.plan(n, newcomers...))
}

// keepWorking makes and looks up directories over one connection until stop is called. No call may
// fail, or take a second.
func (s *site) keepWorking(through *world.Member) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	mount, root := through.Mount()
	addr := through.NFS
	var user sync.WaitGroup
	user.Go(func() {
		defer mount.Close()
		longest := time.Duration(0)
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			began := time.Now()
			name := fmt.Sprint(addr, "-", began.UnixNano())
			call, done := context.WithTimeout(context.Background(), time.Second)
			_, err := mount.Mkdir(call, root, name, nfs3.Sattr{})
			_, lookup := mount.Lookup(call, root, name)
			done()
			if err := errors.Join(err, lookup); err != nil {
				s.t.Errorf("a call at %v: %v", began, err)
				return
			}
			longest = max(longest, time.Since(began))
		}
		s.t.Logf("the longest pause was %v", longest)
	})
	stop = func() { cancel(); user.Wait() }
	s.t.Cleanup(stop)
	return stop
}

func keyFiles(m *world.Replica) []string {
	files, _ := filepath.Glob(filepath.Join(m.Dir, "*key*"))
	return files
}

// expectOnlyCurrentKeys checks that each replica has one key file, with its key in this epoch.
func (s *site) expectOnlyCurrentKeys() {
	s.t.Helper()
	for id, r := range s.Operator().Cluster().Replicas {
		if files := keyFiles(s.Replicas[id]); len(files) != 1 || !strings.Contains(string(must(os.ReadFile(files[0]))(s.t)), r.Key.String()) {
			s.t.Errorf("replica %d has the keys %q", id, files)
		}
	}
}

func (s *site) awaitRetirement(m *world.Replica) {
	s.t.Helper()
	s.Await(func() error {
		if got := m.Published(); !got.Retired() || len(keyFiles(m)) > 0 {
			return fmt.Errorf("replica %d has the keys %q, and is %+v", m.ID, keyFiles(m), got.Epoch)
		}
		return nil
	})
	m.AwaitLog("may be switched off")
}

func (s *site) awaitNoOffer(m *world.Replica, reason string) {
	s.t.Helper()
	m.AwaitLog(reason)
	if e := m.Published().Epoch; !strings.Contains(e.NoOffer, reason) || e.Plan.Replicas[m.ID].Offered {
		s.t.Errorf("replica %d is %+v", m.ID, e)
	}
}

// restartAll stops all replicas, and then starts them.
func (s *site) restartAll(file *config.Cluster) {
	for _, m := range s.Replicas {
		s.Must(m.Stop())
	}
	for _, m := range s.Replicas {
		s.start(file, m.ID)
	}
}

// failure runs a replica that must end with an error.
func (s *site) failure(file *config.Cluster, m *world.Replica) error {
	s.t.Helper()
	select {
	case <-s.run(file, m).Ended():
	case <-s.Context().Done():
	}
	err := m.Stop()
	if err == nil {
		s.t.Fatalf("replica %d runs", m.ID)
	}
	return err
}
