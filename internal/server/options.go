package server

import (
	"context"
	"io/fs"
	"log/slog"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/server/statuspage"
	"bfsd/replica/config"
	"bfsd/replica/epoch/follow"
	"bfsd/replica/transport"
)

// Listen opens a listener; what names its purpose in errors.
type Listen func(ctx context.Context, what, addr string) (net.Listener, error)

// Options are what replicas and gateways have in common. Only the functions may be missing.
// Nothing that they point to may be shared with another server, except the log.
type Options struct {
	Cluster  *config.Cluster // as in cluster.toml: later epochs have other replicas
	Config   string          // path of cluster.toml, for advice, and for the chains near it
	Frontend Frontend
	Metrics  *prometheus.Registry // the server adds its own, and serves all
	Log      *slog.Logger

	Listen   Listen              // opens the ports for peers, NFS and status; nil: the machine's
	Dial     transport.Dial      // connects to replicas' peer ports; nil: by TCP
	Diagnose statuspage.Diagnose // nil: the status page has no verdict, findings or gateways
	Manual   fs.FS               // the pages of docs, to which findings refer; may be nil

	// Loading, unless nil, is called before a step that ignores the context, and done after it.
	// The step survives a crash, so the process may call cleanup and exit meanwhile.
	Loading func(cleanup func()) (done func())
}

func (o Options) listen(ctx context.Context, what, addr string) (net.Listener, error) {
	if o.Listen != nil {
		return o.Listen(ctx, what, addr)
	}
	return listen.TCP(ctx, what, addr)
}

// statusPage configures the status page of the member with that name.
func (o Options) statusPage(name string, address func() string, load *statuspage.Load, epochs *follow.Keeper) statuspage.Config {
	return statuspage.Config{
		Cluster: o.Cluster, Current: func() *config.Cluster { return epochs.Chain().Cluster() },
		Name: name, Address: address, Log: o.Log, Calls: load, Diagnose: o.Diagnose, Manual: o.Manual,
	}
}

// openChain opens the chain that a member keeps in a directory.
func (o Options) openChain(dir string, options ...follow.Option) (*follow.Keeper, error) {
	epochs, err := follow.Open(o.Cluster, clusterdir.Chain(dir, o.Cluster), append(options, follow.Log(o.Log))...)
	if err == nil && o.Config != "" {
		err = clusterdir.LearnNearby(epochs, o.Config)
	}
	return epochs, err
}
