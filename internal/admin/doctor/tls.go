package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/resolve"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/certs"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// NFSAddresses returns where the running front ends serve other machines, by name.
func (s Report) NFSAddresses(cluster *config.Cluster) map[string]string {
	all := map[string]string{}
	for i, r := range s.Replicas {
		if r.Up && i < cluster.N() && cluster.Replicas[i].NFS != "" {
			all[cluster.FrontEndName(wire.ClientID(i))] = cluster.Replicas[i].NFS
		}
	}
	for _, g := range s.gateways(cluster) {
		// A gateway names only its port: a faulty one must not send commands to another machine.
		if addr, err := netip.ParseAddrPort(g.NFS); err == nil && !g.Local && g.Host != "" {
			all[g.name] = net.JoinHostPort(g.Host, strconv.Itoa(int(addr.Port())))
		}
	}
	return all
}

// certified names the machines with certificates that the export policy admits, according to f+1 replicas.
func (s Report) certified(f int) (names []string) {
	names = listedByMore(s, f, func(r *Replica) []string { return r.Machines })
	return slices.DeleteFunc(names, func(name string) bool { return !fsop.IsMachineName(name) })
}

// trustedReplicas reports those that machines with certificates may mount.
func (s Report) trustedReplicas() []Finding {
	ids := s.where(func(r *Replica) bool { return r.ServesMachines })
	if len(ids) == 0 {
		return nil
	}
	return []Finding{{
		Severity: Warning, About: numbered(ids), What: "client hosts with certificates may mount there: a faulty replica can then lie to them, and act as any of them",
		Advice: "Authorize them through a gateway instead (bfsd machine add NAME --export PATH --front-end GATEWAY), with their former limits, or give each a gateway of its own: see docs/tls.md.",
	}}
}

const renewAdvice = "Put a new one into its directory tls, by bfsd tls enable or from your own CA; it needs no restart. Mounts with TLS wait while it has none: see docs/tls.md."

// certificates checks those on this machine, and those that the front ends show.
func (x *examination) certificates(ctx context.Context, report Report) {
	machines, frontEnds := map[string][]*x509.Certificate{}, map[string][]*x509.Certificate{}
	homes := x.homes()
	for _, home := range slices.Sorted(maps.Keys(homes)) {
		store := certs.StoreOf(filepath.Join(home, "key"))
		maps.Copy(machines, store.Copies(certs.Machines))
		maps.Copy(frontEnds, store.Copies(certs.FrontEnds))
		x.certificateFiles(homes[home], filepath.Join(home, certs.Dir))
	}
	certified := report.certified(x.cluster.F())
	addresses := report.NFSAddresses(x.cluster)
	gateways := report.gateways(x.cluster)
	// It asks only where TLS is in use. Other front ends hang up and log that, or a firewall closes their ports.
	maps.DeleteFunc(addresses, func(name, _ string) bool {
		id, _ := x.cluster.FrontEnd(name)
		serves := slices.ContainsFunc(gateways, func(g gateway) bool { return g.name == name && g.ServesMachines })
		if config.IsReplica(name) {
			serves = len(certified) > 0 && report.Replicas[id].ServesMachines
		}
		return !serves && frontEnds[name] == nil
	})
	x.shown(ctx, addresses, len(certified) > 0)
	for _, name := range certified {
		if chain := machines[name]; chain != nil {
			x.expiry("machine "+name, chain, "Renew it with the same key, and repeat its bfsd machine add with the new --certificate. Afterwards it is refused, and loses what it has not written.")
		}
	}
}

func (x *examination) certificateFiles(member, dir string) {
	about := "files for TLS of " + member
	if err := certs.Check(dir); err != nil {
		x.find(Warning, about, "Correct them before that front end restarts: see docs/tls.md.", "they are unusable: %v", err)
	} else if chain, err := certs.Read(filepath.Join(dir, certs.CertFile)); err == nil {
		x.expiry(about, chain, renewAdvice)
	}
}

// shown checks the certificates of the front ends at some addresses, by name.
func (x *examination) shown(ctx context.Context, addresses map[string]string, hasMachines bool) {
	names := slices.Sorted(maps.Keys(addresses))
	chains, errs := make([][]*x509.Certificate, len(names)), make([]error, len(names))
	var probes sync.WaitGroup
	for i, name := range names {
		probes.Go(func() { chains[i], errs[i] = shownCertificates(ctx, addresses[name], x.Timeout) })
	}
	probes.Wait()
	for i, name := range names {
		switch about := "TLS of " + name; {
		case errs[i] == nil:
			x.expiry(about, chains[i], renewAdvice)
		case errors.Is(errs[i], io.EOF): // other checks report a front end that does not answer
			x.find(Warning, about, "Look into its log. "+renewAdvice, "it hangs up when asked for TLS, as it does without a valid certificate or without ca.crt")
		case errors.Is(errs[i], rpc.ErrNoTLS) && hasMachines:
			x.find(Warning, about, "If machines mount it with TLS, give it its directory tls, and run it without --tls off: see docs/tls.md.",
				"it shows no certificate and refuses TLS, so such mounts fail")
		}
	}
}

// homes returns the directories in which this machine may have members' keys, with their names.
func (x *examination) homes() map[string]string {
	homes, top := map[string]string{}, filepath.Dir(x.Config)
	if x.Key != "" {
		homes[filepath.Dir(x.Key)] = "this member"
	}
	for _, r := range x.cluster.Replicas {
		homes[clusterdir.Replica(top, r.ID)] = x.cluster.FrontEndName(wire.ClientID(r.ID))
	}
	for i := range x.cluster.Clients {
		homes[clusterdir.Client(top, &x.cluster.Clients[i])] = x.cluster.Clients[i].Name
	}
	return homes
}

func (x *examination) expiry(about string, chain []*x509.Certificate, advice string) {
	now, end := x.machine.now(), certs.Expiry(chain)
	switch err := certs.CheckTime(chain, now); {
	case err != nil:
		x.find(Wrong, about, advice, "%v", err)
	case end.Sub(now) < certs.Warning:
		x.find(Warning, about, advice, "its certificate expires at %s", end.Format(time.RFC3339))
	case strings.HasPrefix(about, "TLS"): // machines may be many
		x.ok(about, "its certificate lasts until %s", terminal.Time(end))
	}
}

func shownCertificates(ctx context.Context, addr string, timeout time.Duration) ([]*x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	nc, err := resolve.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	c, err := rpc.StartTLS(ctx, nc, nfs3.Program, nfs3.Version, &tls.Config{InsecureSkipVerify: true}) //nolint:gosec // it only looks at dates
	if err != nil {
		return nil, err
	}
	return c.ConnectionState().PeerCertificates, nil
}
