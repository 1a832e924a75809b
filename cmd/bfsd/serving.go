package main

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"bfsd/docs"
	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/certs"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/server"
	"bfsd/internal/server/callers"
	"bfsd/replica/config"
)

// frontendFlags choose how a process serves NFS.
type frontendFlags struct {
	Frontend    string        `enum:"bfsd,go-nfs" default:"bfsd" help:"The NFS server: bfsd's own, or go-nfs (willscott/go-nfs, only for comparison)."`
	ReadTimeout time.Duration `default:"30s" placeholder:"TIME" help:"How long a read-only call waits for the replicas before the client is told to retry later (${default}). Changes wait as long as their connection lasts."`
	Rpcbind     string        `enum:"off,serve,register" default:"off" help:"How clients of NFS 3 find the lock manager: off (they mount with nolock; NFS 4 needs none), serve (answer port 111 at the NFS address, as root) or register (with this machine's rpcbind)."`
	ManageGIDs  bool          `name:"manage-gids" env:"BFSD_MANAGE_GIDS" help:"Look up each user's groups on this machine, in place of the 16 that a call can name."`
	ACL4        string        `name:"nfs4-acl" env:"BFSD_NFS4_ACL" enum:"auto,on,off" default:"auto" help:"Whether nfs4_getfacl and nfs4_setfacl work: on, off, or auto (on, unless the cluster was made before bfsd had ACLs). ACLs are enforced either way. With on, some versions of cp -p fail to a local disk."`

	TLS    string `name:"tls" env:"BFSD_TLS" enum:"auto,on,required,off" default:"auto" help:"Whether clients can mount with TLS: auto (they wait while there is no certificate), on (auto, and a missing certificate always raises the alert), required (on, and calls in the clear are refused) or off."`
	TLSDir string `name:"tls-dir" env:"BFSD_TLS_DIR" placeholder:"DIR" help:"The directory with tls.crt, tls.key and ca.crt, the certificate authority (CA) of the client hosts (default: tls beside the key)."`

	TrustLocalUsers bool `env:"BFSD_TRUST_LOCAL_USERS" help:"Let every user of this machine act as any user, also as root. Without this, on Linux, a program that connects by itself acts as the user who runs it."`
	ReservedPorts   bool `negatable:"" default:"true" env:"BFSD_RESERVED_PORTS" help:"Refuse calls that other hosts send from ports above 1023 (the default). --no-reserved-ports accepts them, as through NAT: every account there can then act as any user."`
}

func (f frontendFlags) frontend() server.Frontend {
	return server.Frontend{
		Kind: f.Frontend, ReadTimeout: f.ReadTimeout, Rpcbind: f.Rpcbind, ManageGIDs: f.ManageGIDs, ACL4: f.ACL4, TLS: f.TLS, TLSDir: f.TLSDir,
		Callers: callers.Policy{TrustLocalUsers: f.TrustLocalUsers, AnyPort: !f.ReservedPorts},
	}
}

// options are those of a replica or gateway on this machine's network.
func (f frontendFlags) options(p *process, cluster *config.Cluster, path, keyFile string) server.Options {
	f.TLSDir = cmp.Or(f.TLSDir, filepath.Join(filepath.Dir(keyFile), certs.Dir))
	frontend := f.frontend()
	frontend.Copy = clusterdir.RecordedCopy(filepath.Dir(path)).Name
	return server.Options{
		Cluster: cluster, Config: path, Frontend: frontend, Metrics: newRegistry(), Log: p.log, Loading: p.loading,
		Diagnose: doctor.ForPage(path), Manual: docs.Pages,
	}
}

// newRegistry returns a registry with the metrics that every process has.
func newRegistry() *prometheus.Registry {
	registry := prometheus.NewRegistry()
	registry.MustRegister(buildInfo(), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return registry
}

// mountCommand is the command that mounts the server at addr. standard: it also serves the standard
// port there. Clients with rpcbind find its ports, and its locks, without options. Without
// nosuid and nodev, root on one client host could make a user root on all others.
func (f frontendFlags) mountCommand(addr string, standard bool) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		panic(fmt.Sprintf("bfsd: a listener's address %s is not HOST:PORT: %v", terminal.Quote(addr), err))
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() { // the server listens on all addresses, also on this one
		host = "127.0.0.1"
	}
	proto := "tcp"
	if strings.Contains(host, ":") {
		proto, host = "tcp6", "["+host+"]"
	}
	switch {
	case f.TLS == certs.Required:
		return tlsMountCommand(strings.Trim(host, "[]"), port, "/")
	case f.Rpcbind != server.RpcbindOff:
		return fmt.Sprintf("mount -t nfs -o vers=3,proto=%s,hard,nosuid,nodev %s:/ /mnt", proto, host)
	case f.Frontend == server.FrontendLibrary:
		return fmt.Sprintf("mount -t nfs -o vers=3,proto=%s,hard,nolock,port=%s,mountport=%s,mountproto=%s,mountvers=3,nosuid,nodev %s:/ /mnt", proto, port, port, proto, host)
	case standard, port == server.StandardPort:
		return fmt.Sprintf("mount -t nfs -o nosuid,nodev %s:/ /mnt", host)
	}
	return fmt.Sprintf("mount -t nfs -o port=%s,nosuid,nodev %s:/ /mnt", port, host)
}
