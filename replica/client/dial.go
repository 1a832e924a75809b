package client

import (
	"log/slog"
	"time"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// Dial makes the client that belongs to a keyring, and starts connecting it to the replicas. A gateway's keyring gives
// the client with the gateway's number. A replica's keyring gives the replica's own client, whose Transport must be
// connected to the replica's with transport.Join. log may be nil: slog.Default().
func Dial(cluster *config.Cluster, keys *auth.Keyring, log *slog.Logger) (*Client, error) {
	return dial(cluster, keys, log, false, nil, transport.Endpoint{})
}

// DialToServe is Dial for a front end, which keeps its links when another process with the same key connects (transport.Config.Lasting).
// network simulates one, in simulated time; nil: the machine's.
func DialToServe(cluster *config.Cluster, keys *auth.Keyring, log *slog.Logger, network transport.Dial) (*Client, error) {
	return dial(cluster, keys, log, true, network, transport.Endpoint{})
}

func dial(cluster *config.Cluster, keys *auth.Keyring, log *slog.Logger, lasting bool, network transport.Dial, at transport.Endpoint) (*Client, error) {
	self := wire.Principal{Role: wire.RoleClient, ID: keys.Self().ID}
	var c *Client
	links, err := transport.New(transport.Config{
		Self: self, Keys: keys, Peers: transport.Peers(cluster, self), Log: log, Lasting: lasting, Dial: network, Serves: at,
		Handler: func(from wire.Principal, frame []byte) { c.Receive(from, frame) }, // not called before Start
		Down:    func(p wire.Principal) { c.Lost(p) },
	})
	if err != nil {
		return nil, err
	}
	carries := func(p wire.Principal) bool { return links.Speaks(p) >= wire.CarryVersion && links.Distant(p) }
	queue := func(p wire.Principal) (q Queue) {
		q.In, q.Out, q.Moved = links.Progress(p)
		return q
	}
	var awakeClock func() int64
	if cluster.Optimisations.Following && cluster.Optimisations.ReadOnly {
		awakeClock = awake()
		if network != nil { // the operating system's clock does not follow simulated time
			began := time.Now()
			awakeClock = func() int64 { return int64(time.Since(began)) }
		}
	}
	c, err = New(Config{
		ID: wire.ClientID(self.ID), N: cluster.N(), Keys: keys, Log: log,
		Send: links.Send, Connected: links.Connected, Carries: carries, Queue: queue,
		Clock: awakeClock, Follow: func(p wire.Principal) bool { return links.Speaks(p) >= wire.FollowVersion },
		Slots: cluster.Tunables.ClientSlots, LargeRequest: cluster.LargeRequestBytes(),
		SignRequests: !cluster.Optimisations.MACs, NoReadOnly: !cluster.Optimisations.ReadOnly, NoDigestReplies: !cluster.Optimisations.DigestReplies,
		RequestTimeout: cluster.Tunables.RequestTimeout(),
	})
	if err != nil {
		links.Close()
		return nil, err
	}
	c.links, c.onClose = links, links.Close
	links.Start()
	return c, nil
}

// Transport returns the client's links if Dial made it, otherwise nil.
func (c *Client) Transport() *transport.Transport { return c.links }

// DialOptions are the choices of DialWith. With the zero value, it is Dial.
type DialOptions struct {
	Log     *slog.Logger       // nil: slog.Default()
	Network transport.Dial     // a simulated one, in simulated time; nil: the machine's
	Lasting bool               // keep the links when another process with the same key connects
	Serves  transport.Endpoint // where a front end serves, for the replicas' status
}

// DialWith is Dial with options.
func DialWith(cluster *config.Cluster, keys *auth.Keyring, o DialOptions) (*Client, error) {
	return dial(cluster, keys, o.Log, o.Lasting, o.Network, o.Serves)
}
