package server_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/admin/operator"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/verdict"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// site is a world with what its operators and users do.
type site struct {
	*world.World
	t    *testing.T
	desk *world.Gateway
}

// simulate runs a test with a new cluster, whose members it starts itself. The clients are the
// gateway desk and the operators op1 and op2.
func simulate(t *testing.T, test func(*testing.T, *site)) { simulateGroup(t, 4, nil, test) }

// simulateGroup is simulate with so many replicas. edit, unless nil, changes cluster.toml.
func simulateGroup(t *testing.T, replicas int, edit func(*config.Cluster), test func(*testing.T, *site)) {
	world.Run(t, world.Options{
		Replicas: replicas, Stopped: true,
		Empty:    true, // no test looks at files, which each newcomer would fetch
		Gateways: []string{"desk"}, Clients: []string{}, Backups: []string{}, Operators: []string{"op1", "op2"},
		Cluster: func(c *config.Cluster) {
			c.Tunables.CheckpointInterval, c.Tunables.BatchWindow = 8, 4 // few calls pass a checkpoint
			if edit != nil {
				edit(c)
			}
		},
	}, func(t *testing.T, w *world.World) { test(t, &site{w, t, w.Gateways[0]}) })
}

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// file returns a copy of the operators' cluster.toml.
func (s *site) file() *config.Cluster { return must(config.Load(s.Config()))(s.t) }

func (s *site) save(file *config.Cluster) { s.Must(file.Save(s.Config())) }

func readKey(path string) (auth.Identity, error) { return clusterdir.ReadKey(path, "") }

func (s *site) keyFile(client string) string {
	return filepath.Join(clusterdir.Client(s.Dir, must(operator.Client(s.file(), client))(s.t)), "key")
}

func (s *site) key(client string) auth.Identity { return must(readKey(s.keyFile(client)))(s.t) }

// start starts replicas with a cluster.toml.
func (s *site) start(file *config.Cluster, ids ...wire.ReplicaID) {
	for _, id := range ids {
		s.run(file, s.Replicas[id])
	}
}

func (s *site) run(file *config.Cluster, m *world.Replica) *world.Replica {
	m.File = file
	m.Launch()
	synctest.Wait() // for its ports
	return m
}

// restart restarts replicas one at a time with a cluster.toml.
func (s *site) restart(file *config.Cluster, ids ...wire.ReplicaID) {
	s.t.Helper()
	for _, id := range ids {
		s.Must(s.Replicas[id].Stop())
		s.start(file, id)
		s.awaitAgreement()
	}
}

// gateway starts a gateway on a machine of its own.
func (s *site) gateway(file *config.Cluster, key auth.Identity) *world.Gateway {
	g := s.AddGateway(key)
	g.File = file
	s.Must(g.Start())
	return g
}

// operator connects an operator until the test ends.
func (s *site) operator(name string) *operator.Operator {
	o := must(operator.Open(s.t.Context(), operator.Options{
		Config: s.Config(), Key: s.keyFile(name), ReadKey: readKey, Timeout: time.Minute,
		Log: slog.New(slog.DiscardHandler), Dial: s.Dial,
	}))(s.t)
	s.t.Cleanup(o.Close)
	return o
}

// mkdir makes a directory through a gateway.
func (s *site) mkdir(gateway *world.Member, name string) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
	defer cancel()
	c := nfsclient.New(must(gateway.Machine.Start().Dial(ctx, gateway.NFS))(s.t))
	defer c.Close()
	root, err := c.Mount(ctx, "/")
	if err == nil {
		_, err = c.As(0, 0).Mkdir(ctx, root, name, nfs3.Sattr{})
	}
	return err
}

// work makes so many changes through a gateway.
func (s *site) work(gateway *world.Member, changes int) {
	s.t.Helper()
	for range changes {
		if err := s.mkdir(gateway, fmt.Sprint(time.Now().UnixNano())); err != nil {
			s.t.Fatalf("through the gateway at %s: %v", gateway.NFS, err)
		}
	}
}

// awaitAgreement waits until all replicas vote, and have the same state.
func (s *site) awaitAgreement() {
	s.t.Helper()
	s.Await(func() error {
		root := ""
		for id, r := range s.Replicas {
			now := r.Status()
			root = cmp.Or(root, now.Root)
			if verdict.Ready(now, 1) != nil || now.InDoubt || now.Root != root {
				return fmt.Errorf("replica %d is not ready with the root %s: %+v", id, root, now)
			}
		}
		return nil
	})
}

// awaitRefusal starts a gateway, and stops it once these replicas have refused its key.
func (s *site) awaitRefusal(file *config.Cluster, key auth.Identity, ids ...int) {
	s.t.Helper()
	gateway := s.gateway(file, key)
	defer func() { s.Must(gateway.Stop()) }()
	for _, id := range ids {
		refusal := regexp.MustCompile(fmt.Sprintf(`peer="replica %d".*does not accept this member`, id))
		s.Await(func() error {
			if !refusal.MatchString(gateway.Log()) {
				return fmt.Errorf("replica %d has not refused %v", id, key.Principal)
			}
			return nil
		})
	}
	if strings.Contains(gateway.Log(), "connection up") {
		s.t.Errorf("%v got a link", key.Principal)
	}
}
