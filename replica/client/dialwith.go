package client

import (
	"log/slog"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/transport"
)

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
