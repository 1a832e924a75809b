package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"bfsd/internal/epoch"
	"bfsd/internal/fsservice"
	"bfsd/internal/nfsclient"
	"bfsd/internal/test/simtime"
	"bfsd/nfs/nfs3"
	"bfsd/replica/auth"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// changer changes a site's replicas step by step, without the checks of bfsd member. All members
// keep the first cluster.toml.
type changer struct {
	*site
	desk     *member
	group    *client.Client
	by       epoch.Operator
	signer   epoch.Signer
	machines int
}

// simulateChanges runs a test with four replicas and a gateway. edit may change cluster.toml first.
func simulateChanges(t *testing.T, edit func(*site), test func(*testing.T, *changer)) {
	simulate(t, func(t *testing.T, s *site) {
		s.first.Exports = nil // so that the replicas can be mounted, too
		if edit != nil {
			edit(s)
		}
		s.start(s.first, 0, 1, 2, 3)
		key := s.key("op1")
		keys := must(s.first.Keyring(key))(t)
		c := &changer{site: s, desk: s.gateway(s.first, s.key("desk")), signer: keys, by: epoch.Operator{ID: wire.ClientID(key.Principal.ID), Key: key.Key.Public()}}
		c.group = must(client.DialWith(s.first, keys, client.DialOptions{Log: slog.New(slog.DiscardHandler), Network: simtime.Dialer(t)}))(t)
		t.Cleanup(c.group.Close)
		s.awaitAgreement()
		s.work(c.desk, 3)
		test(t, c)
	})
}

func (c *changer) patiently() context.Context {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	c.t.Cleanup(cancel)
	return ctx
}

func (c *changer) ledger() *epoch.Ledger {
	c.t.Helper()
	return must(fsservice.ReadLedger(c.patiently(), c.group))(c.t)
}

func at(host string) epoch.Replica {
	return epoch.Replica{Peer: host + ":12050", NFS: host + ":12051", Status: host + ":12052"}
}

// newcomer starts a replica with a join key on a new machine.
func (c *changer) newcomer(id wire.ReplicaID) *member { return c.newcomerIn(id, c.t.TempDir()) }

func (c *changer) newcomerIn(id wire.ReplicaID, dir string) *member {
	c.machines++
	key, planned := auth.GenerateKey(), at(fmt.Sprint("192.0.2.", 10+c.machines))
	planned.Key, planned.New = key.Public(), true
	who := wire.Principal{Role: wire.RoleClient, ID: uint32(epoch.Joiner(key.Public()).ID)}
	must(0, auth.WriteKeyFile(filepath.Join(dir, "key"), auth.Identity{Cluster: c.first.ID, Principal: who, Key: key}, nil))(c.t)
	return c.run(c.first, &member{id: id, dir: dir, nfs: planned.NFS, status: planned.Status, planned: planned})
}

// propose stores the plan that edit makes of the present replicas.
func (c *changer) propose(edit func(*epoch.Order)) {
	c.t.Helper()
	c.await(func() error {
		ledger := c.ledger()
		plan := ledger.Draft(c.group.Cluster(), c.by, c.first.Clients)
		edit(plan)
		return fsservice.ApplyEpochs(c.patiently(), c.group, &epoch.Command{Propose: ledger.Propose(plan, c.by, c.signer)})
	})
}

// plan proposes a group of n with these newcomers, and returns its members once those that run have
// made their offers.
func (c *changer) plan(n int, newcomers ...*member) []*member {
	c.t.Helper()
	next := append(slices.Clone(c.replicas), make([]*member, n)...)[:n]
	c.propose(func(plan *epoch.Order) {
		plan.Replicas = append(plan.Replicas, make([]epoch.Replica, n)...)[:n]
		for _, m := range newcomers {
			plan.Replicas[m.id], next[m.id] = m.planned, m
		}
	})
	c.awaitOffers(next)
	return next
}

func (c *changer) awaitOffers(of []*member) {
	c.t.Helper()
	c.await(func() error {
		offers := c.ledger().Offers
		for _, m := range of {
			if offers[m.id] == nil && !m.stopped {
				return fmt.Errorf("replica %d makes no offer: %+v", m.id, c.statusOf(m).Epoch)
			}
		}
		return nil
	})
}

// order orders the plan, and waits until the new group has a checkpoint of its own.
func (c *changer) order(next []*member) {
	c.t.Helper()
	order := must(c.ledger().Next())(c.t)
	must(0, fsservice.ApplyEpochs(c.patiently(), c.group, &epoch.Command{Order: order.Sign(c.signer)}))(c.t)
	c.replicas = next
	c.await(func() error {
		now := c.group.Cluster().Epoch
		for _, m := range next {
			if s := c.statusOf(m); !m.stopped && (now.Number != order.Epoch || s.EpochNumber() != order.Epoch || s.Stable <= now.Sequence || s.InDoubt) {
				return fmt.Errorf("replica %d has no checkpoint in epoch %d after %+v: %+v, %+v", m.id, order.Epoch, now, s, s.Epoch)
			}
		}
		return nil
	})
}

func (c *changer) change(n int, newcomers ...*member) {
	c.t.Helper()
	c.order(c.plan(n, newcomers...))
}

// keepWorking makes and looks up directories over one connection until stop is called. No call may
// fail, or take a second.
func (c *changer) keepWorking(through *member) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	mount := nfsclient.New(must(simtime.Dialer(c.t)(ctx, through.nfs))(c.t))
	root := must(mount.Mount(ctx, "/"))(c.t)
	addr := through.nfs
	var user sync.WaitGroup
	user.Go(func() {
		defer mount.Close()
		longest := time.Duration(0)
		for pause(ctx, 100*time.Millisecond) {
			began := time.Now()
			name := fmt.Sprint(addr, "-", began.UnixNano())
			call, done := context.WithTimeout(context.Background(), time.Second)
			_, err := mount.As(0, 0).Mkdir(call, root, name, nfs3.Sattr{})
			_, lookup := mount.Lookup(call, root, name)
			done()
			if err := errors.Join(err, lookup); err != nil {
				c.t.Errorf("a call at %v: %v", began, err)
				return
			}
			longest = max(longest, time.Since(began))
		}
		c.t.Logf("the longest pause was %v", longest)
	})
	stop = func() { cancel(); user.Wait() }
	c.t.Cleanup(stop)
	return stop
}

func keyFiles(m *member) []string {
	files, _ := filepath.Glob(filepath.Join(m.dir, "*key*"))
	return files
}

// expectOnlyCurrentKeys checks that each replica has one key file, with its key in this epoch.
func (c *changer) expectOnlyCurrentKeys() {
	c.t.Helper()
	for id, r := range c.group.Cluster().Replicas {
		if files := keyFiles(c.replicas[id]); len(files) != 1 || !strings.Contains(string(must(os.ReadFile(files[0]))(c.t)), r.Key.String()) {
			c.t.Errorf("replica %d has the keys %q", id, files)
		}
	}
}

func (c *changer) awaitRetirement(m *member) {
	c.t.Helper()
	c.await(func() error {
		if s := c.statusOf(m); !s.Retired() || len(keyFiles(m)) > 0 {
			return fmt.Errorf("replica %d has the keys %q, and is %+v", m.id, keyFiles(m), s.Epoch)
		}
		return nil
	})
	c.awaitLog(m, "may be switched off")
}

func (c *changer) awaitLog(m *member, text string) {
	c.t.Helper()
	c.await(func() error {
		if !strings.Contains(m.log.String(), text) {
			return fmt.Errorf("replica %d has not logged %q", m.id, text)
		}
		return nil
	})
}

func (c *changer) awaitNoOffer(m *member, reason string) {
	c.t.Helper()
	c.awaitLog(m, reason)
	if e := c.statusOf(m).Epoch; !strings.Contains(e.NoOffer, reason) || e.Plan.Replicas[m.id].Offered {
		c.t.Errorf("replica %d is %+v", m.id, e)
	}
}

// restartAll stops all replicas, and then starts them.
func (c *changer) restartAll(file *config.Cluster) {
	for _, m := range c.replicas {
		m.stop()
	}
	for _, m := range c.replicas {
		c.start(file, m.id)
	}
}

// failure runs a replica that must end with an error.
func (c *changer) failure(file *config.Cluster, m *member) error {
	c.t.Helper()
	err := c.serveReplica(c.patiently(), c.options(m, file), m)
	if err == nil {
		c.t.Fatalf("replica %d runs", m.id)
	}
	return err
}
