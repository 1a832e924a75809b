package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/clusterdir"
	"bfsd/internal/doctor"
	"bfsd/internal/epoch"
	"bfsd/internal/nfsclient"
	"bfsd/internal/operator"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/simtime"
	"bfsd/nfs/nfs3"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

// site is a cluster in this process, with simulated time, a network in memory, and
// real files.
type site struct {
	t        *testing.T
	dir      string          // the operators' cluster.toml, and all members' directories
	first    *config.Cluster // as it was made: operators' commands do not change the replicas' copies
	replicas []*member
	gateways int // started so far
	web      *http.Client
}

// member is a running or ended server.
type member struct {
	id          wire.ReplicaID
	dir         string
	planned     epoch.Replica // of a newcomer
	stopped     bool
	nfs, status string
	log         harness.Buffer
	restarts    atomic.Int32
	stop        func() // returns once it has ended

	keyFile, passphraseFile string // of a replica, if it has these flags
}

// simulate runs a test with a new cluster, whose members it starts itself. The clients are the
// gateway desk and the operators op1 and op2.
func simulate(t *testing.T, test func(*testing.T, *site)) { simulateGroup(t, 4, test) }

func simulateGroup(t *testing.T, replicas int, test func(*testing.T, *site)) {
	var hosts []string
	for i := range replicas {
		hosts = append(hosts, fmt.Sprint("192.0.2.", i+1))
	}
	simtime.Test(t, func(t *testing.T) {
		s := &site{t: t, dir: t.TempDir()}
		plan := clusterdir.Plan{
			Dir: s.dir, Hosts: hosts, Port: 12050,
			Gateways: []string{"desk"}, Operators: []string{"op1", "op2"}, Durability: "os",
		}
		limits := config.DefaultLimits()
		limits.MaxBytes = 32 << 20
		s.first = must(plan.Create(limits, nil, nil))(t)
		s.first.Tunables.CheckpointInterval, s.first.Tunables.BatchWindow = 8, 4
		s.save(s.first)
		for _, r := range s.first.Replicas {
			s.replicas = append(s.replicas, &member{id: r.ID, dir: clusterdir.Replica(s.dir, r.ID), nfs: r.NFS, status: r.Status})
		}
		s.web = &http.Client{Transport: &http.Transport{
			DisableKeepAlives: true,
			DialContext:       func(ctx context.Context, _, addr string) (net.Conn, error) { return simtime.Dialer(t)(ctx, addr) },
		}}
		test(t, s)
	})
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

func (s *site) path() string { return filepath.Join(s.dir, "cluster.toml") }

// file returns a copy of the operators' cluster.toml.
func (s *site) file() *config.Cluster { return must(config.Load(s.path()))(s.t) }

func (s *site) save(file *config.Cluster) {
	if err := file.Save(s.path()); err != nil {
		s.t.Fatal(err)
	}
}

func readKey(path string) (auth.Identity, error) { return clusterdir.ReadKey(path, "") }

func (s *site) keyFile(client string) string {
	return filepath.Join(clusterdir.Client(s.dir, must(operator.Client(s.file(), client))(s.t)), "key")
}

func (s *site) key(client string) auth.Identity { return must(readKey(s.keyFile(client)))(s.t) }

// foreignHost is an address at which no member can listen.
const foreignHost = "192.0.2.250"

func (s *site) options(m *member, file *config.Cluster) Options {
	return Options{
		Cluster: file, Frontend: Frontend{Kind: "bfsd", ReadTimeout: time.Minute, Rpcbind: RpcbindOff},
		Log: slog.New(slog.NewTextHandler(&m.log, nil)), Dial: simtime.Dialer(s.t), Metrics: prometheus.NewRegistry(),
		Listen: func(_ context.Context, _, addr string) (net.Listener, error) {
			own := []string{m.planned.Peer, m.planned.NFS, m.planned.Status}
			if strings.HasPrefix(addr, foreignHost) || m.planned.New && !slices.Contains(own, addr) {
				return nil, errors.New("this machine has no such address")
			}
			return simtime.Listen(s.t, addr), nil
		},
	}
}

// launch runs a server until it is stopped or the test ends. It restarts one that asks for it.
func (s *site) launch(m *member, file *config.Cluster, run func(context.Context, Options) error) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		err := run(ctx, s.options(m, file))
		for ; errors.Is(err, errRecover); err = run(ctx, s.options(m, file)) {
			m.restarts.Add(1)
		}
		if err != nil {
			s.t.Errorf("the member at %s has ended: %v", m.status, err)
		}
	})
	if m.stop == nil {
		s.t.Cleanup(func() {
			if m.stop(); s.t.Failed() {
				s.t.Logf("the member at %s said:\n%s", m.status, &m.log)
			}
		})
	}
	m.stopped, m.stop = false, func() { cancel(); running.Wait(); m.stopped = true }
	s.t.Cleanup(m.stop) // before its directory goes
	synctest.Wait()     // for its ports
}

// start starts replicas with a cluster.toml.
func (s *site) start(file *config.Cluster, ids ...wire.ReplicaID) {
	for _, id := range ids {
		s.run(file, s.replicas[id])
	}
}

func (s *site) run(file *config.Cluster, m *member) *member {
	s.launch(m, file, func(ctx context.Context, o Options) error { return s.serveReplica(ctx, o, m) })
	return m
}

func (s *site) serveReplica(ctx context.Context, o Options, m *member) error {
	keys, err := clusterdir.ReadReplicaKeys(o.Cluster, m.id, m.dir, cmp.Or(m.keyFile, filepath.Join(m.dir, "key")), m.passphraseFile)
	if err != nil {
		return err
	}
	return Replica(ctx, ReplicaOptions{
		Options: o, Keys: keys, Dir: m.dir, Clock: time.Now, Empty: func() {},
		Restart: func(reason error) error { return reason }, Fatal: func(reason string) { panic(reason) },
	})
}

// restart restarts replicas one at a time with a cluster.toml.
func (s *site) restart(file *config.Cluster, ids ...wire.ReplicaID) {
	s.t.Helper()
	for _, id := range ids {
		s.replicas[id].stop()
		s.start(file, id)
		s.awaitAgreement()
	}
}

// gateway starts a gateway on a machine of its own.
func (s *site) gateway(file *config.Cluster, key auth.Identity) *member {
	s.gateways++
	host := fmt.Sprint("192.0.2.", 100+s.gateways)
	m := &member{nfs: host + ":12049", status: host + ":12080"}
	s.launch(m, file, func(ctx context.Context, o Options) error {
		return Gateway(ctx, s.gatewayOptions(o, m, key))
	})
	return m
}

func (s *site) gatewayOptions(o Options, m *member, key auth.Identity) GatewayOptions {
	return GatewayOptions{
		Options: o, Keys: must(o.Cluster.Keyring(key))(s.t), Dir: clusterdir.Client(s.dir, &config.Client{ID: wire.ClientID(key.Principal.ID)}),
		NFS: m.nfs, Status: m.status, Ready: func(string, bool, int) {},
	}
}

// operator connects an operator until the test ends.
func (s *site) operator(name string) *operator.Operator {
	o := must(operator.Open(s.t.Context(), operator.Options{
		Config: s.path(), Key: s.keyFile(name), ReadKey: readKey, Timeout: time.Minute,
		Log: slog.New(slog.DiscardHandler), Dial: simtime.Dialer(s.t),
	}))(s.t)
	s.t.Cleanup(o.Close)
	return o
}

// mkdir makes a directory through a gateway.
func (s *site) mkdir(gateway *member, name string) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
	defer cancel()
	c := nfsclient.New(must(simtime.Dialer(s.t)(ctx, gateway.nfs))(s.t))
	defer c.Close()
	root, err := c.Mount(ctx, "/")
	if err == nil {
		_, err = c.As(0, 0).Mkdir(ctx, root, name, nfs3.Sattr{})
	}
	return err
}

// work makes so many changes through a gateway.
func (s *site) work(gateway *member, changes int) {
	s.t.Helper()
	for range changes {
		if err := s.mkdir(gateway, fmt.Sprint(time.Now().UnixNano())); err != nil {
			s.t.Fatalf("through the gateway at %s: %v", gateway.nfs, err)
		}
	}
}

// status is the zero value if the replica does not answer.
func (s *site) status(id int) observe.Status { return s.statusOf(s.replicas[id]) }

func (s *site) statusOf(m *member) (status observe.Status) {
	if code, text := get(s.web, m.status+"/status"); code == http.StatusOK {
		if err := json.Unmarshal([]byte(text), &status); err != nil {
			s.t.Fatal(err)
		}
	}
	return status
}

// await waits until check succeeds.
func (s *site) await(check func() error) {
	s.t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			s.t.Fatal(err)
		}
		time.Sleep(500 * time.Millisecond) // of simulated time
	}
}

// awaitAgreement waits until all replicas vote, and have the same state.
func (s *site) awaitAgreement() {
	s.t.Helper()
	s.await(func() error {
		root := ""
		for id := range s.replicas {
			now := s.status(id)
			root = cmp.Or(root, now.Root)
			if doctor.Ready(now, 1) != nil || now.InDoubt || now.Root != root {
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
	defer gateway.stop()
	for _, id := range ids {
		refusal := regexp.MustCompile(fmt.Sprintf(`peer="replica %d".*does not accept this member`, id))
		s.await(func() error {
			if !refusal.MatchString(gateway.log.String()) {
				return fmt.Errorf("replica %d has not refused %v", id, key.Principal)
			}
			return nil
		})
	}
	if strings.Contains(gateway.log.String(), "link up") {
		s.t.Errorf("%v got a link", key.Principal)
	}
}
