package doctor

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/loopback"
	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

// patient is a cluster whose peer ports and status pages belong to the test, on a machine with the given properties.
type patient struct {
	t        *testing.T
	x        *examination
	statuses []observe.Status
	peers    []net.Listener
	pages    []*httptest.Server
}

func newPatient(t *testing.T) *patient {
	t.Helper()
	p := &patient{t: t}
	addrs := make([]config.Addresses, 4)
	free, err := loopback.Ports(len(addrs))
	kit.Must(t, err)
	for i := range addrs {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		kit.Must(t, err)
		t.Cleanup(func() { l.Close() })
		page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			s := p.statuses[i]
			s.ClockMs += time.Now().UnixMilli()
			if err := json.NewEncoder(w).Encode(s); err != nil {
				t.Error(err)
			}
		}))
		t.Cleanup(page.Close)
		p.peers, p.pages = append(p.peers, l), append(p.pages, page)
		p.statuses = append(p.statuses, observe.Status{ID: uint32(i), Committed: 1000, Executed: 1000, Active: true, Peers: 3, Version: "v1", ClockMs: 0})
		addrs[i] = config.Addresses{Peer: l.Addr().String(), NFS: net.JoinHostPort(loopback.Host(), strconv.Itoa(free+i)), Status: page.Listener.Addr().String()}
	}
	cluster, ids, err := config.Generate(config.Options{FeatureLevel: uint32(fsop.LevelNewest), Replicas: addrs, Gateways: []string{"g"}, Durability: config.Disk, Limits: config.DefaultLimits()})
	kit.Must(t, err)
	for i := range p.statuses {
		p.statuses[i].Cluster = cluster.ID.String()
	}
	dir := filepath.Join(t.TempDir(), "c")
	kit.Must(t, clusterdir.Write(dir, cluster, ids, nil, nil))
	p.x = &examination{file: cluster, chain: epoch.Begin(cluster), cluster: cluster, Options: Options{
		Config: filepath.Join(dir, "cluster.toml"), Timeout: kit.Patience, Build: "v1",
	}, machine: machine{
		openFiles: func() (uint64, error) { return 1 << 16, nil },
		free:      func(string) (uint64, error) { return 1 << 36, nil },
		sync:      func(string) (time.Duration, error) { return time.Millisecond, nil },
		memory:    func() (uint64, error) { return 1 << 36, nil },
		now:       time.Now,
	}}
	return p
}

func (p *patient) dir(i int) string {
	return filepath.Join(filepath.Dir(p.x.Config), fmt.Sprint("replica-", i))
}

// examine runs every check except that of the ports, as on a replica's machine.
func (p *patient) examine(id int) {
	p.t.Helper()
	p.x.configuration()
	p.x.openFiles()
	p.x.replicaKeys(wire.ReplicaID(id), p.dir(id), filepath.Join(p.dir(id), "key"), false)
	p.x.disk(p.dir(id))
	p.x.memory()
	p.x.group(p.t.Context())
}

func (p *patient) found(s Severity, about, what string) bool {
	for _, f := range p.x.findings {
		if f.Severity == s && f.About == about && strings.Contains(f.What, what) && (s == Fine || f.Advice != "" || about == "open files" || about == "memory") {
			return true
		}
	}
	return false
}

// Every fault is found and reported with advice, and causes no other finding. A healthy cluster has none.
func TestDoctorFindings(t *testing.T) {
	tier.Slow(t)
	fail := errors.New("it cannot be asked")
	for _, tt := range []struct {
		name     string
		harm     func(p *patient)
		severity Severity
		about    string
		what     string
	}{
		{"nothing", func(*patient) {}, Fine, "states", "no replica lags"},
		{"one replica", func(p *patient) { p.x.cluster.Replicas = p.x.cluster.Replicas[:1] }, Warning, "configuration", "tolerates no fault"},
		{"memory", func(p *patient) { p.x.cluster.Durability = config.Memory }, Warning, "configuration", "durability is memory"},
		{"mixed addresses", func(p *patient) { p.x.cluster.Replicas[2].Peer = "192.0.2.1:7" }, Wrong, "configuration", "have loopback addresses: 3 of 4"},
		{"one machine", func(p *patient) {
			for i := range p.x.cluster.Replicas {
				p.x.cluster.Replicas[i].Peer = fmt.Sprintf("192.0.2.%d:%d", 1+i/2, 7+i)
			}
		}, Warning, "configuration", "4 replicas run on 2 machines"},
		{"no status address", func(p *patient) { p.x.cluster.Replicas[1].Status = "" }, Warning, "configuration", "replica 1 has no status address"},
		{"few files", func(p *patient) { p.x.machine.openFiles = func() (uint64, error) { return 256, nil } }, Warning, "open files", "may have 256"},
		{"unknown limit", func(p *patient) { p.x.machine.openFiles = func() (uint64, error) { return 0, fail } }, Warning, "open files", "cannot be read"},
		{"little memory", func(p *patient) {
			p.x.machine.memory = func() (uint64, error) { return 1 << 20, nil }
		}, Warning, "memory", "add memory"},
		{"unknown memory", func(p *patient) {
			p.x.machine.memory = func() (uint64, error) { return 0, fail }
		}, Warning, "memory", "the amount cannot be read"},
		{"key lost", func(p *patient) { p.must(os.Remove(filepath.Join(p.dir(0), "key"))) }, Wrong, "key", "no such file"},
		{"key seen", func(p *patient) { p.must(os.Chmod(filepath.Join(p.dir(0), "key"), 0o644)) }, Wrong, "key", "may be used by others"},
		{"other key", func(p *patient) { p.must(os.Rename(filepath.Join(p.dir(1), "key"), filepath.Join(p.dir(0), "key"))) }, Wrong, "key", "is the key of replica 1, not of replica 0"},
		{"replaced key", func(p *patient) { p.x.cluster.Replicas[0].Key = p.x.cluster.Clients[0].Key }, Wrong, "key", "does not fit"},
		{"no directory", func(p *patient) { p.x.machine.free = func(string) (uint64, error) { return 0, fs.ErrNotExist } }, Wrong, "disk", "the data directory"},
		{"full disk", func(p *patient) { p.x.machine.free = func(string) (uint64, error) { return 1 << 20, nil } }, Wrong, "disk", "has 1.0 MiB left"},
		{"nearly full disk", func(p *patient) { p.x.machine.free = func(string) (uint64, error) { return 1 << 29, nil } }, Warning, "disk", "left"},
		{"read-only disk", func(p *patient) {
			p.x.machine.sync = func(string) (time.Duration, error) {
				return 0, &fs.PathError{Op: "open", Path: "x", Err: syscall.EROFS}
			}
		}, Wrong, "disk", "read-only"},
		{"somebody else's disk", func(p *patient) {
			p.x.machine.sync = func(string) (time.Duration, error) {
				return 0, &fs.PathError{Op: "open", Path: "x", Err: syscall.EACCES}
			}
		}, Wrong, "disk", "nothing can be written"},
		{"quota", func(p *patient) { p.x.machine.sync = func(string) (time.Duration, error) { return 0, syscall.EDQUOT } }, Wrong, "disk", "a disk quota prevents"},
		{"broken disk", func(p *patient) { p.x.machine.sync = func(string) (time.Duration, error) { return 0, syscall.EIO } }, Wrong, "disk", "input/output error"},
		{"slow disk", func(p *patient) {
			p.x.machine.sync = func(string) (time.Duration, error) { return 80 * time.Millisecond, nil }
		}, Warning, "disk", "takes 80ms"},
		{"awfully slow disk", func(p *patient) {
			p.x.machine.sync = func(string) (time.Duration, error) { return 2 * time.Second, nil }
		}, Wrong, "disk", "takes 2s"},
		{"dead replica", func(p *patient) { p.peers[2].Close(); p.pages[2].Close() }, Wrong, "replica 2", "nobody listens at"},
		{"no redundancy", func(p *patient) { p.peers[2].Close(); p.pages[2].Close() }, Warning, "group", "3 of 4 replicas work, as many as are needed"},
		{"no quorum", func(p *patient) {
			for _, i := range []int{1, 3} {
				p.peers[i].Close()
				p.pages[i].Close()
			}
		}, Wrong, "group", "2 of 4 replicas work, 3 are needed"},
		{"wrong name", func(p *patient) { p.x.cluster.Replicas[3].Peer = "no..body:7" }, Wrong, "replica 3", "does not resolve"},
		{"no status page", func(p *patient) { p.pages[1].Close() }, Warning, "replica 1", "status page does not answer"},
		{"starting", func(p *patient) { p.statuses[1].Rejoin.How = observe.RejoinLoading }, Warning, "replica 1", "it starts"},
		{"clock far off", func(p *patient) { p.statuses[2].ClockMs = 15_500 }, Wrong, "replica 2", "its clock is off by 15"},
		{"clock off", func(p *patient) { p.statuses[2].ClockMs = -5_500 }, Warning, "replica 2", "its clock is off by -5"},
		{"own clock off", func(p *patient) {
			p.x.machine.now = func() time.Time { return time.Now().Add(60500 * time.Millisecond) }
		}, Wrong, "this machine", "its clock is off by 1m0"},
		{"two builds", func(p *patient) { p.statuses[3].Version = "v9" }, Warning, "builds", "different ones run:\nreplica 0, 1, 2"},
		{"other builds", func(p *patient) {
			for i := range p.statuses {
				p.statuses[i].Version = "v9"
				p.statuses[i].FeatureLevel = atLevel(uint32(fsop.LevelNewest), uint32(fsop.LevelNewest))
			}
		}, Warning, "builds", "this program is another build"},
		{"lag", func(p *patient) { p.statuses[1].Committed = 10 }, Warning, "replica 1", "990 batches behind"},
		{"doubt", func(p *patient) { p.statuses[1].InDoubt = true }, Warning, "replica 1", "does not vote"},
		{"damage", func(p *patient) { p.statuses[1].Damage = []string{"the log's end\x1b[2J"} }, Warning, "replica 1", `damaged: the log's end\x1b[2J`},
		{"cut off", func(p *patient) { p.statuses[1].Peers = 1 }, Wrong, "replica 1", "connections to 1 other replica, and needs 2"},
		{"its disk is full", func(p *patient) { p.statuses[1].Disk = &observe.DiskUse{FreeBytes: 1 << 20} }, Warning, "replica 1", "has only 1.0 MiB left"},
		{"small disks", func(p *patient) {
			for i := range p.statuses {
				p.statuses[i].Files = &observe.FileUse{Bytes: 1, BytesMax: 4 << 30, FilesMax: 9, DiskRoom: 1 << 30, FullDisks: []uint32{0, 2}}
			}
		}, Warning, "disks", "the files can take 1.0 GiB instead of 4.0 GiB, for lack of space on the disks of replicas 0, 2"},
		{"its disk is slow", func(p *patient) { p.statuses[1].Disk = &observe.DiskUse{SyncMs: 90} }, Warning, "replica 1", "syncs take 90 ms"},
		{"one accuser", func(p *patient) {
			p.statuses[3].Suspicions = []observe.Suspicion{{Replica: 1, What: "equivocation", Count: 2}, {Replica: 99, What: "x"}}
		}, Warning, "replica 1", "replica 3 suspects replica 1: equivocation (2 times)"},
		{"two accusers", func(p *patient) {
			for _, i := range []int{0, 3} {
				p.statuses[i].Suspicions = []observe.Suspicion{{Replica: 1, What: "equivocation", Count: 2}}
			}
		}, Wrong, "replica 1", "2 replicas suspect it"},
		{"a liar that only a gateway has seen", func(p *patient) {
			for i := range p.statuses {
				p.statuses[i].Gateways = []observe.Gateway{{ID: 100, Liars: 1 << 2}}
			}
		}, Wrong, "replica 2", "wrong replies, says gateway 100"},
		{"two in doubt", func(p *patient) { p.statuses[1].InDoubt, p.statuses[2].InDoubt = true, true }, Wrong, "group", "is unavailable"},
		{"an accusation of yesterday", func(p *patient) {
			p.statuses[3].Suspicions = []observe.Suspicion{{Replica: 1, What: "equivocation", Count: 2, LastMs: time.Now().Add(-26 * time.Hour).UnixMilli()}}
		}, Warning, "replica 1", "equivocation (2 times, last 26 hours ago)"},
		{"a primary that all found slow", func(p *patient) {
			for _, i := range []int{0, 2, 3} {
				p.statuses[i].Suspicions = []observe.Suspicion{{Replica: 1, What: "slow_primary", Count: 1}}
			}
		}, Warning, "replica 1", "slow_primary (1 time)"},
		{"it runs elsewhere", func(p *patient) {
			p.x.ID, p.x.idle, p.statuses[0].PID = new(uint32), true, 7
		}, Wrong, "key", "replica 0 runs already, on another machine"},
		{"encrypted key", func(p *patient) {
			path := filepath.Join(p.dir(0), "key")
			identity, err := clusterdir.ReadKey(path, "")
			p.must(errors.Join(err, os.Remove(path)))
			p.must(auth.WriteKeyFile(path, identity, []byte("a long passphrase")))
		}, Warning, "key", "no passphrase was given"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := newPatient(t)
			tt.harm(p)
			switch {
			case tt.about == "configuration":
				p.x.configuration() // the other checks would dial addresses that are not the test's
			case tt.name == "nothing" || strings.Contains(tt.name, "clock"):
				kit.Promptly(t, time.Second/2, func() { // a slow answer blurs the reading of a clock
					p.x.findings = nil
					p.examine(0)
				})
			default:
				p.examine(0)
			}
			if !p.found(tt.severity, tt.about, tt.what) {
				t.Errorf("not found with advice: %s, %s, %q; found:\n%s", tt.severity, tt.about, tt.what, p.text())
			}
			if intruder := strings.Contains(p.text(), "intruder"); intruder != (tt.name == "two accusers") {
				t.Errorf("speaks of an intruder: %v:\n%s", intruder, p.text())
			}
			if tt.name == "nothing" && slices.ContainsFunc(p.x.findings, func(f Finding) bool { return f.Severity != Fine }) {
				t.Errorf("the healthy patient is told:\n%s", p.text())
			}
		})
	}
}

func (p *patient) must(err error) {
	p.t.Helper()
	kit.Must(p.t, err)
}

func (p *patient) text() string {
	return fmt.Sprintf("%+v", p.x.findings)
}

// The ports of a stopped replica are free, or the finding says why they cannot be used.
func TestDoctorLooksAtPorts(t *testing.T) {
	p := newPatient(t)
	me := p.x.cluster.Replicas[0]
	me.Status = net.JoinHostPort("192.0.2.7", "80") // TEST-NET: belongs to nobody
	p.x.ports(t.Context(), me, p.dir(0))
	for _, want := range []struct {
		severity Severity
		what     string
	}{{Wrong, me.Peer + " (peers) is taken"}, {Fine, me.NFS + " (NFS) is free"}, {Wrong, "192.0.2.7:80 (status page) is no address of this machine"}} {
		if !p.found(want.severity, "ports", want.what) {
			t.Errorf("%s %s is not said:\n%s", want.severity, want.what, p.text())
		}
	}
	// The data directory of a service is not beside cluster.toml.
	for id, runs := range map[uint32]bool{0: true, 1: false} {
		p.x.findings, p.statuses[0].ID, p.statuses[0].PID = nil, id, 7
		p.x.ports(t.Context(), p.x.cluster.Replicas[0], p.dir(0))
		if p.found(Fine, "ports", "replica 0 runs on this machine") != runs || p.found(Wrong, "ports", "is taken by another program") == runs {
			t.Errorf("while replica %d runs there, it is said:\n%s", id, p.text())
		}
	}
	release, err := clusterdir.Lock(p.dir(0))
	p.must(err)
	defer release()
	p.x.findings = nil
	p.x.ports(t.Context(), me, p.dir(0))
	if len(p.x.findings) != 1 || !p.found(Fine, "ports", "runs on this machine") {
		t.Errorf("of a replica that runs it is said:\n%s", p.text())
	}
}

// Every measurement works on the real machine.
func TestDoctorMeasuresThisMachine(t *testing.T) {
	m, dir := thisMachine(), t.TempDir()
	for what, ask := range map[string]func() (uint64, error){
		"open files": m.openFiles, "free": func() (uint64, error) { return m.free(dir) },
		"sync": func() (uint64, error) { took, err := m.sync(dir); return uint64(took), err },
	} {
		if n, err := ask(); n == 0 || err != nil {
			t.Errorf("%s: %d, %v", what, n, err)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("trying the disk left %v, %v", left, err)
	}
	if _, err := m.sync(filepath.Join(dir, "none")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a directory that is not there: %v", err)
	}
}
