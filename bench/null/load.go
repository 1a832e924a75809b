package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"bfsd/replica/auth"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/transport"
)

// loadSpec describes the clients and their servers.
type loadSpec struct {
	Config string   `json:"config"`
	Keys   []string `json:"keys"`  // of the gateways: each is a client of the protocol with its own links
	Plain  bool     `json:"plain"` // call the unreplicated server
	Pids   []int    `json:"pids"`  // the servers' processes
}

// loadOrder requests one window of measurement.
type loadOrder struct {
	Clients  int           `json:"clients"` // concurrent calls
	ReadOnly bool          `json:"read_only"`
	Args     int           `json:"args"`
	Result   int           `json:"result"`
	Pages    int64         `json:"pages"` // if not 0, write random pages of a state with this many, instead of null operations
	Warmup   time.Duration `json:"warmup"`
	Duration time.Duration `json:"duration"`
	CPU      bool          `json:"cpu"` // measure processor time; not possible if a server will be killed

	// With a single client, each call is a batch, and these tell which calls follow a checkpoint: the last batch before
	// the first call, and the number of batches between checkpoints. 0: do not separate them.
	Executed uint64 `json:"executed"`
	Interval uint64 `json:"interval"`
}

// batchesAfter is the number of batches that count as following a checkpoint. The work beside them, mainly hashing,
// takes a few milliseconds.
const batchesAfter = 16

// eventMeasuring tells the benchmark that the warm-up is over.
const eventMeasuring = "measuring"

// loadReport is the result. Times are in seconds.
type loadReport struct {
	Seconds    float64 `json:"seconds"`
	Operations int64   `json:"operations"`
	Calls      int64   `json:"calls"` // operations, plus those of the warm-up and the end
	Latency    latency `json:"latency"`
	// AfterCheckpoint and Otherwise are the latencies of calls right after a checkpoint, and of the others.
	AfterCheckpoint *latency `json:"after_checkpoint,omitempty"`
	Otherwise       *latency `json:"otherwise,omitempty"`

	LongestPause float64 `json:"longest_pause"` // the longest time without a completed operation of any client
	ServerCPU    float64 `json:"server_cpu"`    // of all servers together; 0 if not measured
	ClientCPU    float64 `json:"client_cpu"`

	Fallbacks       uint64 `json:"fallbacks"`       // reads that had to be ordered
	Retransmissions uint64 `json:"retransmissions"` // requests resent after a timeout
}

// invoker is the client of a group, or of the unreplicated server.
type invoker interface {
	Invoke(ctx context.Context, op []byte, readOnly bool) ([]byte, error)
	Transport() *transport.Transport
	Close()
}

// load is the process with all clients.
type load struct {
	cluster *config.Cluster
	pids    []int // the servers', then this process's
	clients []invoker
}

const (
	// callTimeout limits a single call, a view change included.
	callTimeout = 30 * time.Second
	// linkPoll is the interval at which the clients check their links.
	linkPoll = 2 * time.Millisecond
)

func runLoad(ctx context.Context, c *console) error {
	var spec loadSpec
	if err := c.next(&spec); err != nil {
		return err
	}
	l, err := openLoad(ctx, &spec)
	if err != nil {
		return c.reply(nil, err)
	}
	defer l.close()
	return serveOrders(c, func(order *loadOrder) (any, error) {
		return l.window(ctx, order, func() error { return c.event(eventMeasuring) })
	})
}

// openLoad connects the clients and waits until all their links are up: while a replica is unreachable, requests take
// other paths.
func openLoad(ctx context.Context, spec *loadSpec) (*load, error) {
	cluster, err := config.Load(spec.Config)
	if err != nil {
		return nil, err
	}
	l := &load{cluster: cluster, pids: append(spec.Pids, os.Getpid())}
	for _, path := range spec.Keys {
		keys, err := openKeys(cluster, path)
		if err != nil {
			l.close()
			return nil, err
		}
		c, err := dial(cluster, keys, spec.Plain)
		if err != nil {
			l.close()
			return nil, err
		}
		l.clients = append(l.clients, c)
	}
	if err := l.awaitLinks(ctx); err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

func dial(cluster *config.Cluster, keys *auth.Keyring, plain bool) (invoker, error) {
	if plain {
		return dialPlain(cluster, keys)
	}
	return client.Dial(cluster, keys, quiet())
}

func (l *load) close() {
	for _, c := range l.clients {
		c.Close()
	}
}

func (l *load) awaitLinks(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	again := time.NewTicker(linkPoll)
	defer again.Stop()
	for !l.linked() {
		select {
		case <-again.C:
		case <-ctx.Done():
			return fmt.Errorf("waiting for links to all servers: %w", ctx.Err())
		}
	}
	return nil
}

func (l *load) linked() bool {
	for _, c := range l.clients {
		for _, p := range c.Transport().Stats().Peers {
			if !p.Connected {
				return false
			}
		}
	}
	return true
}

// cpu is the processor time so far of the servers and of this process.
func (l *load) cpu(wanted bool) (servers, own time.Duration, err error) {
	if !wanted {
		return 0, 0, nil
	}
	times, err := cpuTimes(l.pids)
	if err != nil {
		return 0, 0, err
	}
	for _, t := range times[:len(times)-1] {
		servers += t
	}
	return servers, times[len(times)-1], nil
}

// counts are the counters of a group's clients; they are 0 for the unreplicated server.
func (l *load) counts() (fallbacks, retransmissions uint64) {
	for _, c := range l.clients {
		if group, ok := c.(*client.Client); ok {
			s := group.Stats()
			fallbacks, retransmissions = fallbacks+s.Fallbacks, retransmissions+s.Retransmissions
		}
	}
	return fallbacks, retransmissions
}
