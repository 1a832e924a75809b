package world

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/server"
	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/simnet"
	"bfsd/replica"
	"bfsd/replica/config"
)

// The ports of each member.
const (
	peerPort = 12050 + iota
	nfsPort
	statusPort
)

// Member is a machine with a replica or a gateway. It runs one process at a time, and starts another
// by itself only if the server asks for that. The fields count from the next start.
type Member struct {
	Name            string
	Machine         *simnet.Machine
	Disk            *crashdisk.Drive      // has a replica's store, in StoreDir
	Dir             string                // a real directory with its keys and its chain
	File            *config.Cluster       // its cluster.toml; nil: the world's
	NFS, StatusPage string                // addresses
	Server          func(*server.Options) // unless nil, it edits the server's options

	w        *World
	serve    func(*process) error
	log      kit.Buffer
	restarts atomic.Int32

	mu      sync.Mutex
	current *process // the last one; never nil
	err     error    // of processes that have ended, until Wait returns it
}

// run lasts from a start by the test to the end of the last process that follows from it.
type run struct {
	ctx   context.Context
	stop  context.CancelFunc
	ended chan struct{}
}

// process is one incarnation of a server.
type process struct {
	*run
	net     *simnet.Process
	disk    *crashdisk.Mount
	metrics *prometheus.Registry
	node    atomic.Pointer[replica.Node]
	service atomic.Value
	ready   atomic.Bool
	dead    atomic.Bool // what its goroutines still do reaches neither network, disk nor log
}

var errRestart = errors.New("the server asks for a restart")

func (w *World) addMember(name, ip, dir string) *Member {
	m := &Member{
		Name: name, Machine: w.addMachine(ip), Disk: crashdisk.NewDrive(), Dir: dir, w: w,
		NFS: fmt.Sprint(ip, ":", nfsPort), StatusPage: fmt.Sprint(ip, ":", statusPort),
	}
	m.current = m.newProcess(newRun())
	m.current.stop()
	close(m.current.ended)
	w.members = append(w.members, m)
	return m
}

func newRun() *run {
	ctx, stop := context.WithCancel(context.Background())
	return &run{ctx, stop, make(chan struct{})}
}

func (m *Member) newProcess(r *run) *process {
	return &process{run: r, net: m.Machine.Start(), disk: m.Disk.Mount(), metrics: prometheus.NewRegistry()}
}

func (m *Member) process() *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.current
}

// Start starts the member, and returns when its node or its NFS port is open, or else why not.
func (m *Member) Start() error {
	m.Launch()
	return m.awaitReady()
}

// Launch starts the member without waiting for it: a newcomer or a retired replica opens no node.
func (m *Member) Launch() {
	if m.Running() {
		panic(m.Name + " runs already")
	}
	m.awaitEnd()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.current = m.newProcess(newRun())
	go func(p *process) {
		for p != nil {
			p = m.exit(p, m.serve(p))
		}
	}(m.current)
}

// exit ends a process, and returns its successor, if any.
func (m *Member) exit(p *process, err error) *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	p.net.Kill(false)
	switch again := errors.Is(err, errRestart); {
	case again && p.ctx.Err() == nil:
		m.w.Tracef("%s restarts", m.Name)
		m.restarts.Add(1)
		m.current = m.newProcess(p.run)
		return m.current
	case err != nil && !again && !p.dead.Load():
		m.w.Tracef("%s ends: %v", m.Name, err)
		m.err = errors.Join(m.err, err)
	}
	p.stop()
	close(p.ended)
	return nil
}

func (m *Member) awaitReady() error {
	for began := time.Now(); time.Since(began) < Timeout; {
		time.Sleep(100*time.Microsecond + time.Since(began)/16)
		if m.Started() {
			return nil
		}
		if !m.Running() {
			return cmp.Or(m.Wait(), fmt.Errorf("%s was stopped during its start", m.Name))
		}
	}
	return fmt.Errorf("%s does not start within %v", m.Name, Timeout)
}

// Started reports whether the last process got as far as to open its node or its NFS port.
func (m *Member) Started() bool { return m.process().ready.Load() }

// Running reports whether the member was started, and has neither ended nor been told to.
func (m *Member) Running() bool { return m.process().ctx.Err() == nil }

// Ended returns a channel that is closed once the member has ended.
func (m *Member) Ended() <-chan struct{} { return m.process().ended }

// Wait waits for the member's end, and returns its error, or the reason of a fatal fault, once.
func (m *Member) Wait() (err error) {
	m.awaitEnd()
	m.mu.Lock()
	defer m.mu.Unlock()
	err, m.err = m.err, nil
	return err
}

func (m *Member) awaitEnd() {
	select {
	case <-m.Ended():
	case <-time.After(Timeout):
		abort(fmt.Sprintf("%s\n%s: %s does not end within %v", m.w.trace.String(), m.w.T.Name(), m.Name, Timeout))
	}
}

// Stop ends the member as SIGTERM does, and calls Wait.
func (m *Member) Stop() error {
	m.process().stop()
	return m.Wait()
}

// Kill ends the member as SIGKILL does. It takes no time, and any goroutine may call it.
func (m *Member) Kill() { m.crash(false, 100) }

// CutPower is Kill, but the peers hear nothing, and only some percent of the unsynced data stay.
func (m *Member) CutPower(kept int) { m.crash(true, kept) }

func (m *Member) crash(power bool, kept int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.current
	p.dead.Store(true)
	p.net.Kill(power)
	p.disk.Crash(vfs.CrashCloneCfg{UnsyncedDataPercent: kept, RNG: rand.New(rand.NewPCG(m.w.Options.Seed, uint64(time.Now().UnixNano())))})
	p.stop()
}

// ErrFatal wraps the reason for which a replica has stopped itself at once.
var ErrFatal = errors.New("the replica stops")

func (m *Member) fatal(p *process, reason string) {
	if p.dead.Swap(true) {
		return
	}
	m.w.Tracef("%s stops: %s", m.Name, reason)
	m.mu.Lock()
	m.err = errors.Join(m.err, fmt.Errorf("%w: %s", ErrFatal, reason))
	m.mu.Unlock()
	m.Kill()
}

// Restarts counts those that the server has asked for.
func (m *Member) Restarts() int { return int(m.restarts.Load()) }

// Log returns what all the member's processes have logged.
func (m *Member) Log() string { return m.log.String() }

// Metrics returns those of the last process.
func (m *Member) Metrics() *prometheus.Registry { return m.process().metrics }

func (m *Member) options(p *process) server.Options {
	o := server.Options{
		Cluster: cmp.Or(m.File, m.w.Cluster), Metrics: p.metrics, Dial: p.net.Dial,
		Frontend: server.Frontend{Kind: "bfsd", ReadTimeout: 30 * time.Second, Rpcbind: server.RpcbindOff},
		Listen:   func(_ context.Context, _, addr string) (net.Listener, error) { return p.net.Listen(addr) },
		Log:      m.logger(p),
	}
	if m.Server != nil {
		m.Server(&o)
	}
	return o
}

func (m *Member) logger(p *process) *slog.Logger {
	return newLogger(func(line string) {
		if !p.dead.Load() {
			fmt.Fprintln(&m.log, line)
			m.w.Tracef("%s: %s", m.Name, line)
		}
	})
}
