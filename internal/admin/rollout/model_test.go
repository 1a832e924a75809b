package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/test/kit"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

// modelDir is a cluster's directory.
type modelDir struct {
	file  *modelFile
	keys  map[string]*modelKey // by member
	notes []byte
	onto  string // the member whose /etc/bfsd it is, or ""
}

type dirFault string

const (
	dirIsFull   dirFault = "is full"
	dirHangs    dirFault = "hangs"
	dirIsOnBfsd dirFault = "is on bfsd, by a mount that does not look like NFS"
)

// model is a world in memory. It checks the rules of history_test.go at each call.
type model struct {
	t        *testing.T
	hosts    map[string]*modelHost // by member
	replicas []*modelHost
	dir      *modelDir
	programs []*program
	keys     map[string]*modelKey // of the newest cluster
	oldKeys  map[*modelKey]*modelHost
	home     *modelDir // in which that cluster was made

	// The replicated state.
	clients observe.ClientStatus
	level   uint32

	gatewayNFS string // where the desk serves

	run      *deployment
	kill     context.CancelFunc
	killed   func() error
	dirFault dirFault
	ended    chan struct{} // closed at the end of the run
	// hangs counts the calls that a run has given up on. Such a call touches the model no more, and
	// a Load tells the race detector so: simulated time alone orders nothing for it.
	hangs   atomic.Int32
	unseen  bool   // a host has become faulty since the run's latest survey
	events  int    // of the history so far: interruptions and faults
	said    string // the output and the error of the last run
	changes int    // calls of this run that may change anything
	log     strings.Builder

	prepare func(*deployment)               // before each run; may be nil
	onCall  func(call, member string) error // before each call; may be nil
}

// newModel needs a bubble of synctest, because runs wait.
func newModel(t *testing.T, n int) *model {
	w := &model{t: t, hosts: map[string]*modelHost{"desk": {}, "backup": {}}, level: 10, gatewayNFS: "127.0.0.1:12049", oldKeys: map[*modelKey]*modelHost{}}
	w.programs = []*program{modelProgram(11, 0)}
	for id := range n {
		w.replicas = append(w.replicas, new(modelHost))
		w.hosts[fmt.Sprint("replica-", id)] = w.replicas[id]
	}
	w.makeCluster(1, nil)
	return w
}

// makeCluster is bfsd init, or bfsd backup restore.
func (w *model) makeCluster(id byte, genesis *config.Genesis) {
	c := &config.Cluster{
		Version: config.Version, ID: auth.ClusterID{id}, Seed: config.Seed{1}, Durability: config.Disk,
		Limits: config.DefaultLimits(), Tunables: config.DefaultTunables(), Genesis: genesis,
	}
	for name, key := range w.keys {
		w.oldKeys[key] = w.hosts[name]
	}
	w.keys = map[string]*modelKey{}
	newKey := func(name string, role wire.Role, number int) auth.PublicKey {
		k := keyHeader{Cluster: c.ID, Principal: wire.Principal{Role: role, ID: uint32(number)}.String()}
		k.Public = publicKeys()[int(id)*10+len(w.keys)]
		if w.hosts[name] != nil {
			w.keys[name] = &modelKey{k, fmt.Appendf(nil, "cluster = %q\nprincipal = %q\npublic = %q\n", k.Cluster, k.Principal, k.Public)}
		}
		return k.Public
	}
	for i := range w.replicas {
		key := newKey(fmt.Sprint("replica-", i), wire.RoleReplica, i)
		c.Replicas = append(c.Replicas, config.Replica{ID: wire.ReplicaID(i), Peer: fmt.Sprintf("r%d.example:12050", i), Key: key})
	}
	for i, name := range []string{"desk", "backup", "operator"} {
		key := newKey(name, wire.RoleClient, 100+i)
		c.Clients = append(c.Clients, config.Client{ID: wire.ClientID(100 + i), Name: name, Backup: i == 1, Operator: i == 2, Key: key})
	}
	const hosts = `{"members": {"gateway-100": {"host": "desk.example"}, "backup-101": {"host": "backup.example"}}}`
	w.home = &modelDir{file: &modelFile{c, []byte{0, id}}, keys: maps.Clone(w.keys), notes: []byte(hosts)}
	w.dir = w.home
	w.clients = observe.ClientStatus{Operators: []uint32{102}, Appointed: []uint32{102}, Highest: 102}
}

var publicKeys = sync.OnceValue(func() (keys []auth.PublicKey) {
	for range 100 {
		keys = append(keys, auth.GenerateKey().Public())
	}
	return keys
})

func (w *model) importBackup() {
	w.makeCluster(w.dir.file.ID[0]+1, &config.Genesis{Sequence: w.dir.file.Tunables.CheckpointInterval, Root: config.Root{1}})
}

func (w *model) edit(edit func(*config.Cluster)) { w.dir.file = w.dir.file.edited(edit) }

func (w *model) failf(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s\n%s", w.log.String(), fmt.Sprintf(format, args...))
}

// load is machines.load.
func (w *model) load(o Options) *deployment {
	o.Config = "cluster.toml"
	o.Timeout = pollInterval
	o.Out = &w.log
	if o.Confirm == nil {
		o.Confirm = func(string) error { return nil }
	}
	if o.Caution == nil {
		o.Caution = func(string) error { return nil }
	}
	d := &deployment{Options: o, world: w, text: w.dir.file.text, file: w.dir.file.Cluster, modified: time.Now(), genesis: 1, ownName: "bfsd", programs: w.programs}
	kit.Must(w.t, json.Unmarshal(w.dir.notes, &d.notes))
	var err error
	d.members, err = d.choose(d.allMembers(nil))
	kit.Must(w.t, err)
	for _, m := range d.members {
		if key := w.dir.keys[m.name]; key != nil {
			m.secrets = map[string][]byte{"key": key.text}
			m.installedHere = w.dir.onto == m.name
		}
	}
	w.run = d
	d.report = w.survey()
	if w.prepare != nil {
		w.prepare(d)
	}
	return d
}

func (w *model) deploy(o Options) error {
	fmt.Fprintf(&w.log, "\n$ deploy %v skip=%v pause=%v restore=%v replace=%v\n",
		o.Members, o.Skip, o.Pause, o.Restore, o.ReplaceConfig)
	ctx, kill := context.WithCancel(w.t.Context())
	defer kill()
	w.kill = kill
	w.killed = ctx.Err
	defer func() { w.killed = nil }()
	w.changes = 0
	w.ended = make(chan struct{})
	defer close(w.ended)
	served := w.serves()
	start := w.log.Len()
	err := w.load(o).run(ctx)
	w.hangs.Load()
	fmt.Fprintln(&w.log, "result:", err)
	w.said = w.log.String()[start:]
	w.checkOutage(served)
	if ctx.Err() == nil {
		w.checkEnd(err, served)
	}
	return err
}

// call makes a change, unless the run has been killed or the member's host cannot be reached.
func (w *model) call(name, member string, change func() error) error {
	w.hangs.Load()
	if err := w.killed(); err != nil {
		return err
	}
	if w.onCall != nil {
		if err := w.onCall(name, member); err != nil {
			return err
		}
	}
	if member == "" && w.dirFault != "" {
		if err := w.touchDir(); err != nil {
			return err
		}
	}
	if h := w.hosts[member]; h != nil && (h.fault == refusesLogins || h.fault == hangs) {
		return errors.New("no connection")
	}
	if name == "look" {
		return change()
	}
	w.changes++
	defer w.checkStep(w.serves())
	return change()
}

func (w *model) touchDir() error {
	switch {
	case w.dirFault == dirIsFull:
		return syscall.ENOSPC
	case w.dirFault == dirHangs || !w.serves():
		ended := w.ended
		w.hangs.Add(1)
		<-ended
		return syscall.EIO
	}
	return nil
}

func (w *model) look(m *member) error {
	return w.call("look", m.name, func() error {
		m.host = w.hosts[m.name].look(m)
		return nil
	})
}

func (w *model) send(m *member) error {
	return w.call("send", m.name, func() error {
		stage := &modelFiles{file: w.dir.file, key: w.dir.keys[m.name]}
		if w.run.sendsProgram(m) {
			stage.program = m.program
		}
		w.hosts[m.name].stage = stage
		return nil
	})
}

func (w *model) sendGenesis(m *member, _ uint64) error {
	return w.call("send-genesis", m.name, func() error { return nil })
}

func (w *model) step(m *member, name string, args ...string) (said string, err error) {
	err = w.call(name, m.name, func() error {
		said, err = w.hosts[m.name].step(m, name, args)
		return err
	})
	return said, err
}

func (w *model) dropSecrets(m *member) error {
	return w.call("drop", "", func() error {
		delete(w.dir.keys, m.name)
		if w.dir.onto == m.name {
			w.hosts[m.name].key = nil
		}
		return nil
	})
}

func (w *model) writeNotes(data []byte) error {
	return w.call("save", "", func() error {
		w.dir.notes = data
		return nil
	})
}

func (h *modelHost) answers() bool { return h.process != nil && h.fault != hangs }

// count returns how many replicas answer with a process of some kind.
func (w *model) count(holds func(*modelFiles) bool) (n int) {
	for _, h := range w.replicas {
		if h.answers() && holds(h.process) {
			n++
		}
	}
	return n
}

func (p *modelFiles) agreesWith(q *modelFiles) bool {
	return p.linksTo(q) && p.file.ID == q.file.ID && p.file.Tunables.BatchRequests == q.file.Tunables.BatchRequests
}

func (w *model) serves() bool {
	return w.count(func(p *modelFiles) bool { return w.count(p.agreesWith) >= p.file.Quorum() }) > 0
}

// execute lets the replicated state follow the replicas' files and programs.
func (w *model) execute() {
	file := w.dir.file
	if w.count(func(p *modelFiles) bool { return p.file == file }) >= file.Quorum() {
		w.clients.Configured = nil
		for _, c := range file.Clients {
			w.clients.Configured = append(w.clients.Configured, uint32(c.ID))
			w.clients.Added = slices.DeleteFunc(w.clients.Added, func(id uint32) bool { return id == uint32(c.ID) })
		}
	}
	if w.count(func(p *modelFiles) bool { return p.supported() > 10 }) >= file.Quorum() {
		w.level = max(w.level, 10)
	}
}

// supported is right from release 0.7 on. Level 11 never comes into force, as if it awaited a decision.
func (p *modelFiles) supported() uint32 { return uint32(p.minor() - 1) }

func (p *modelFiles) minor() int {
	if p.program.release == nil {
		return releaseIn(versionOf(p.program))[1]
	}
	return p.program.release[1]
}

// linksTo reports whether two programs have a protocol version in common.
func (p *modelFiles) linksTo(q *modelFiles) bool {
	return min(p.minor(), q.minor()) >= 10 || max(p.minor(), q.minor()) < 12
}

// isLinked reports whether a client runs, and can link to a quorum.
func (w *model) isLinked(client string) bool {
	h := w.hosts[client]
	return h.answers() && w.count(h.process.linksTo) >= w.dir.file.Quorum()
}

func (w *model) survey() doctor.Report {
	w.execute()
	interrupted := w.killed != nil && w.killed() != nil
	w.unseen = w.unseen && interrupted
	ours := func(h *modelHost) bool { return !interrupted && h.answers() && h.process.file.ID == w.dir.file.ID }
	common := observe.Status{Active: true, Committed: 1, Clients: &w.clients}
	if ours(w.hosts["desk"]) && w.isLinked("desk") {
		common.Gateways = []observe.Gateway{{ID: 100, NFS: w.gatewayNFS}}
	}
	for i, name := range []string{"desk", "backup"} {
		if h := w.hosts[name]; ours(h) && w.isLinked(name) {
			release := fmt.Sprint("0.", h.process.minor())
			common.Releases = append(common.Releases, observe.ClientRelease{Release: release, Clients: []uint32{uint32(100 + i)}})
		}
	}
	answers := make([]doctor.Replica, len(w.replicas))
	for id, h := range w.replicas {
		r := &answers[id]
		common.ID = uint32(id)
		if !ours(h) {
			r.ID = common.ID
			r.Error = "no answer"
			continue
		}
		r.Up = true
		r.Status = common
		r.Peers = w.count(h.process.agreesWith) - 1
		r.Fetching = h.fetching
		r.FeatureLevel = &observe.LevelStatus{InForce: w.level, Supported: h.process.supported()}
		if h.fault == forgesFile || h.fault == forgesEpoch {
			r.Clients = &observe.ClientStatus{Configured: w.clients.Added, Added: []uint32{150}, Removed: []uint32{102}, Highest: 150}
			r.FeatureLevel.InForce = 11
		}
	}
	return doctor.Report{Replicas: answers, Verdict: doctor.Judge(0, answers)}
}
