package clusterdir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// machine has the files of deploy/install for replica 0, below a root of its own.
type machine struct {
	t       *testing.T
	service Place // as in the unit
	bare    Place // without --key and --dir
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	before := systemRoot
	systemRoot = t.TempDir()
	t.Cleanup(func() { systemRoot = before })
	dir := filepath.Join(systemRoot, "etc/bfsd")
	cluster, err := Plan{Dir: dir, Hosts: []string{"a", "b", "c", "d"}, Port: 12050}.Create(config.Limits{}, nil, nil)
	kit.Must(t, err)
	m := &machine{t: t, bare: DefaultPlace(cluster, filepath.Join(dir, "cluster.toml"), 0)}
	m.bare.Key = cluster.Replicas[0].Key
	m.service = m.bare.in(serviceDir(0))
	return m
}

func (p Place) in(dir string) Place {
	p.Dir = dir
	return p
}

// runEarlier leaves what a release without records does.
func (m *machine) runEarlier(p Place) {
	kit.Write(m.t, filepath.Join(p.Dir, "lock"), "", 0o600)
	kit.Write(m.t, filepath.Join(p.Dir, "store/blocks"), "", 0o600)
}

func (m *machine) run(p Place, flags ...string) {
	m.t.Helper()
	m.accepts(p)
	m.runEarlier(p)
	kit.Must(m.t, p.Record(flags))
}

func (m *machine) enable() {
	kit.Write(m.t, filepath.Join(systemRoot, "etc/systemd/system/multi-user.target.wants/bfsd-replica@0.service"), "", 0o644)
}

func (m *machine) accepts(p Place) {
	m.t.Helper()
	kit.Must(m.t, p.Check())
}

func (m *machine) refuses(p Place, advice string) {
	m.t.Helper()
	if err := p.Check(); err == nil || !strings.Contains(err.Error(), advice) {
		m.t.Errorf("a start in %s: %v; want a refusal with %q", p.Dir, err, advice)
	}
}

func TestAReplicaMakesNoStoreInAnotherPlaceByAccident(t *testing.T) {
	tier.Slow(t)
	for name, try := range map[string]func(*testing.T, *machine){
		"without --dir": func(_ *testing.T, m *machine) {
			m.run(m.service, "--rpcbind=serve")
			m.refuses(m.bare, "--dir "+m.service.Dir+" --rpcbind=serve\n")
		},
		"with a mistyped --dir": func(_ *testing.T, m *machine) {
			m.run(m.bare)
			m.refuses(m.service, "--dir "+m.bare.Dir+"\n")
		},
		"at an empty mount point": func(t *testing.T, m *machine) {
			m.run(m.service)
			kit.Must(t, os.MkdirAll(filepath.Join(m.bare.Dir, "store/lost+found"), 0o700))
			m.refuses(m.bare, m.service.Dir)
		},
		"after a change of replicas has erased the key": func(t *testing.T, m *machine) {
			m.run(m.service)
			kit.Must(t, os.Remove(m.bare.KeyFile))
			m.bare.Key = auth.PublicKey{}
			m.refuses(m.bare, m.service.Dir)
		},
		"while its disk is not mounted": func(t *testing.T, m *machine) {
			disk := resolve(filepath.Dir(m.service.Dir))
			kit.Must(t, started{Dir: m.service.Dir, Disk: disk, Key: m.service.Key}.write(m.service.recordPath()))
			m.refuses(m.service, "Mount the disk at "+disk)
		},
		"beside the service of an earlier release": func(_ *testing.T, m *machine) {
			m.enable()
			m.runEarlier(m.service)
			m.refuses(m.bare, "systemctl start bfsd-replica@0")
		},
		"with a second store beside its key": func(_ *testing.T, m *machine) {
			m.runEarlier(m.bare)
			m.run(m.service)
			m.refuses(m.bare, "--dir "+m.service.Dir+"\n")
		},
		"with a second store beside the service of an earlier release": func(_ *testing.T, m *machine) {
			m.enable()
			m.runEarlier(m.service)
			m.runEarlier(m.bare)
			m.refuses(m.bare, "systemctl start bfsd-replica@0\n")
			m.accepts(m.service)
		},
		"beside a service whose record is damaged": func(t *testing.T, m *machine) {
			m.enable()
			kit.Write(t, m.bare.recordPath(), "{", 0o644)
			m.refuses(m.bare, "systemctl start bfsd-replica@0\n")
		},
	} {
		t.Run(name, func(t *testing.T) { try(t, newMachine(t)) })
	}
}

func TestAReplicaStartsWhereItIsMeantTo(t *testing.T) {
	tier.Slow(t)
	for name, try := range map[string]func(*testing.T, *machine){
		"afresh": func(t *testing.T, m *machine) {
			m.run(m.service)
			kit.Must(t, os.Rename(m.service.Dir+"/store", m.service.Dir+"/store.old"))
			m.accepts(m.service)
		},
		"afresh, after an earlier release had its data beside the key": func(t *testing.T, m *machine) {
			m.enable()
			m.runEarlier(m.bare)
			kit.Must(t, os.RemoveAll(m.bare.Dir+"/store"))
			m.accepts(m.bare)
		},
		"on a replaced disk": func(t *testing.T, m *machine) {
			m.run(m.service)
			kit.Must(t, os.RemoveAll(m.service.Dir))
			m.accepts(m.service)
		},
		"in a moved data directory, and then only there": func(t *testing.T, m *machine) {
			m.run(m.service)
			moved := m.service.in(m.service.Dir + "-moved")
			kit.Must(t, os.Rename(m.service.Dir, moved.Dir))
			m.run(moved)
			m.refuses(m.service, moved.Dir)
		},
		"afresh in a moved cluster directory": func(t *testing.T, m *machine) {
			m.run(m.bare)
			moved := filepath.Join(systemRoot, "moved")
			kit.Must(t, os.RemoveAll(m.bare.Dir+"/store"), os.Rename(filepath.Dir(m.bare.Config), moved))
			m.accepts(DefaultPlace(m.bare.Cluster, moved+"/cluster.toml", 0))
		},
		"as a replacement with a new key": func(_ *testing.T, m *machine) {
			m.enable()
			m.run(m.service)
			m.bare.Key = auth.GenerateKey().Public()
			m.accepts(m.bare)
		},
		"as a service whose unit names another directory": func(t *testing.T, m *machine) {
			m.enable()
			t.Setenv("STATE_DIRECTORY", m.service.Dir)
			m.accepts(m.bare)
		},
		"in another cluster than the service": func(_ *testing.T, m *machine) {
			m.enable()
			m.run(m.service)
			m.bare.Cluster.ID[0]++
			m.accepts(m.bare)
		},
		"after it had no store": func(_ *testing.T, m *machine) {
			m.bare.Cluster.Durability = config.Memory
			m.run(m.service)
			m.bare.Cluster.Durability = config.Disk
			m.accepts(m.bare)
		},
		"with a key beside which nothing can be written": func(_ *testing.T, m *machine) {
			m.service.KeyFile = "/proc/self/status"
			m.run(m.service)
		},
	} {
		t.Run(name, func(t *testing.T) { try(t, newMachine(t)) })
	}
}

// Root types the command, and the replica's user can write the record.
func TestARecordPutsNoCommandIntoAdvice(t *testing.T) {
	m := newMachine(t)
	m.run(m.service, "--nfs4-acl=on; reboot")
	if command := m.bare.StartCommand(); !strings.HasSuffix(command, " '--nfs4-acl=on; reboot'") {
		t.Errorf("a flag is not quoted: %s", command)
	}
	if os.Geteuid() != 0 {
		return
	}
	kit.Must(t, os.Chown(m.bare.recordPath(), 65534, 65534))
	if command := m.bare.StartCommand(); !strings.HasPrefix(command, "runuser -u nobody -- bfsd replica ") {
		t.Errorf("root would run another user's replica: %s", command)
	}
}
