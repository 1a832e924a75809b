package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"

	"bfsd/replica"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// A measurement's processes are this program in other roles. The first line on standard input describes the role, and
// each further one is an order, answered by a line on standard output. Lines are JSON. A process ends at the end of its
// input, so none outlives the benchmark.
const (
	roleVariable = "BFSD_BENCH_NULL_ROLE"

	roleReplica = "replica" // one replica of a group
	rolePlain   = "plain"   // the unreplicated server
	roleLoad    = "load"    // the clients
)

// listenerFD is the descriptor of the listening socket that a server inherits. So its port is known and reserved before
// it starts.
const listenerFD = 3

// memberSpec describes a member of a cluster.
type memberSpec struct {
	Config string `json:"config"` // cluster.toml
	Key    string `json:"key"`    // the member's private key
	Store  string `json:"store"`  // where a replica's log goes, unless durability is memory
	State  int64  `json:"state"`  // bytes of files in the state
}

// answer is a line of output: an error, or a value.
type answer struct {
	Error string          `json:"error,omitempty"`
	Event string          `json:"event,omitempty"` // an event before the answer
	Value json.RawMessage `json:"value,omitempty"`
}

// console connects a role to the benchmark.
type console struct {
	orders chan json.RawMessage // closed at the end of the input
	err    error                // the reason; set before orders is closed
	out    *json.Encoder
}

// openConsole returns the console, and a context that ends with the input, as nobody needs the process afterwards.
func openConsole(ctx context.Context, in io.Reader, out io.Writer) (*console, context.Context) {
	c := &console{orders: make(chan json.RawMessage), out: json.NewEncoder(out)}
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		defer close(c.orders)
		lines := json.NewDecoder(in)
		for {
			var order json.RawMessage
			if c.err = lines.Decode(&order); c.err != nil {
				return
			}
			c.orders <- order
		}
	}()
	return c, ctx
}

// next reads the next order, or returns io.EOF when the process has to end.
func (c *console) next(v any) error {
	order, ok := <-c.orders
	if !ok && errors.Is(c.err, io.EOF) {
		return io.EOF
	}
	if !ok {
		return fmt.Errorf("reading an order of the benchmark: %w", c.err)
	}
	if err := json.Unmarshal(order, v); err != nil {
		return fmt.Errorf("reading an order of the benchmark: %w", err)
	}
	return nil
}

func (c *console) event(what string) error { return c.out.Encode(answer{Event: what}) }

// reply answers an order with a value or an error.
func (c *console) reply(v any, err error) error {
	if err != nil {
		return c.out.Encode(answer{Error: err.Error()})
	}
	text, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encoding an answer: %w", err)
	}
	return c.out.Encode(answer{Value: text})
}

// serveOrders reports that the process is ready, and then answers orders until they end.
func serveOrders[O any](c *console, do func(order *O) (any, error)) error {
	err := c.reply(struct{}{}, nil)
	for err == nil {
		var order O
		if err = c.next(&order); err == nil {
			err = c.reply(do(&order))
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// runRole is the whole program in another role.
func runRole(ctx context.Context, role string, in io.Reader, out io.Writer) error {
	c, ctx := openConsole(ctx, in, out)
	switch role {
	case roleReplica:
		return runReplica(ctx, c)
	case rolePlain:
		return runPlain(c)
	case roleLoad:
		return runLoad(ctx, c)
	}
	return fmt.Errorf("%s is %q: this program has no such role; it sets that variable itself", roleVariable, role)
}

// quiet logs like a production replica by default.
func quiet() *slog.Logger {
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// open prepares what both kinds of server need.
func (s *memberSpec) open() (o replica.Options, err error) {
	o.StoreDir, o.Log = s.Store, quiet()
	if o.Cluster, err = config.Load(s.Config); err != nil {
		return o, err
	}
	if o.Keys, err = openKeys(o.Cluster, s.Key); err != nil {
		return o, err
	}
	if o.Service, err = newNullService(o.Cluster, s.State); err != nil {
		return o, err
	}
	o.Listener, err = inheritedListener()
	return o, err
}

func openKeys(cluster *config.Cluster, path string) (*auth.Keyring, error) {
	identity, err := auth.ReadKeyFile(path, func() ([]byte, error) { return nil, nil })
	if err != nil {
		return nil, err
	}
	return cluster.Keyring(identity)
}

func inheritedListener() (net.Listener, error) {
	file := os.NewFile(listenerFD, "listener")
	defer file.Close()
	l, err := net.FileListener(file)
	if err != nil {
		return nil, fmt.Errorf("taking over the listening socket: %w", err)
	}
	return l, nil
}
