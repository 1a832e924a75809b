package doctor

import (
	"maps"
	"net"
	"net/netip"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/exports"
	"bfsd/replica/config"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// Listener is the NFS address of a replica, or of a gateway that is connected.
type Listener struct {
	OnNetwork bool // it is not known to be on loopback
	AnyPort   bool // its release takes calls from all ports by default

	Addresses []string // of its host, as far as they are known; none on loopback
}

// hostAddresses returns those among some texts that are a host's addresses on a network.
func hostAddresses(texts ...string) (addresses []string) {
	for _, text := range texts {
		a, err := netip.ParseAddr(text)
		if err == nil && !a.IsLoopback() && !a.IsUnspecified() {
			addresses = append(addresses, a.WithZone("").String())
		}
	}
	return addresses
}

// reservedPortsRelease is the first that requires reserved ports by default.
const reservedPortsRelease = "0.12"

// Listeners returns those of the front ends, by name.
func (s Report) Listeners(cluster *config.Cluster) map[string]Listener {
	all := map[string]Listener{}
	for i, r := range cluster.Replicas[:min(cluster.N(), len(s.Replicas))] {
		featureLevel := s.Replicas[i].FeatureLevel
		earlier := s.Replicas[i].Up && (featureLevel == nil || featureLevel.Supported < uint32(fsop.LevelClosed))
		host, _, _ := net.SplitHostPort(r.NFS)
		all[cluster.FrontEndName(wire.ClientID(r.ID))] = Listener{exports.OnNetwork(r.NFS, r.Listen), earlier, hostAddresses(host, r.Listen)}
	}
	releases := s.clientReleases(cluster.F())
	for _, g := range s.gateways(cluster) {
		addr, _ := netip.ParseAddrPort(g.NFS) // releases before 0.4 tell none
		l := Listener{OnNetwork: !addr.Addr().IsLoopback(), AnyPort: transport.Earlier(releases[g.ID].number, reservedPortsRelease)}
		switch {
		case g.Local && l.OnNetwork: // in a network namespace, whose link to its host has the usual size
			l.Addresses = []string{netip.PrefixFrom(addr.Addr(), addr.Addr().BitLen()-2).Masked().String()}
		case addr.Addr().IsUnspecified():
			l.Addresses = hostAddresses(g.Host)
		default:
			l.Addresses = hostAddresses(addr.Addr().String())
		}
		all[g.name] = l
	}
	return all
}

// Held reports whether only an operator's decision keeps the feature level from rising: all replicas
// that answer, and at least f+1, wait for it.
func (s Report) Held() bool {
	waits := func(r *Replica) bool { return r.FeatureLevel != nil && r.FeatureLevel.Held }
	others := s.where(func(r *Replica) bool {
		return r.Up && !waits(r) && (r.FeatureLevel == nil || r.FeatureLevel.Supported < uint32(fsop.LevelClosed))
	})
	return s.Vouch(waits) && len(others) == 0
}

// Rises reports whether some replica will reach a feature level by itself: all run, and support it.
func (s Report) Rises(level uint32) bool {
	stuck := s.where(func(r *Replica) bool { return !r.Up || r.FeatureLevel == nil || r.FeatureLevel.Supported < level })
	return len(stuck) == 0 && len(s.where(func(r *Replica) bool { return r.FeatureLevel.InForce < level })) > 0
}

// HeldText says why a Held cluster keeps its level.
const HeldText = "the feature level waits until an operator decides whom the export policy keeps: " +
	"it has entries of an earlier release, which may admit more hosts than were meant"

// UpgradeCommand returns the command that decides on a Held cluster.
func UpgradeCommand(file string, flags ...string) string {
	return terminal.OwnName() + " export-policy upgrade " + terminal.QuoteAll(append([]string{"--config", file}, flags...)...)
}

// AnyPort is the code of a PortFinding.
const AnyPort = "any-port"

// PortFinding announces that a front end will require reserved ports.
func PortFinding(frontEnd string) Finding {
	return Finding{
		Severity: Warning, Code: AnyPort, About: "front end " + terminal.Quote(frontEnd),
		What: "with the new release, it refuses other hosts that call from ports above 1023, and their mounts lose what they have not written. " +
			"Linux mounts do so only with noresvport, or behind address translation",
		Advice: "If it has such clients, run there before its restart: systemctl edit " + unitOf(frontEnd) + ", and add Environment=BFSD_RESERVED_PORTS=0 below [Service]. " +
			"Without systemd, start it with --no-reserved-ports.",
	}
}

func unitOf(frontEnd string) string {
	if config.IsReplica(frontEnd) {
		return "bfsd-replica@" + frontEnd[len("replica-"):]
	}
	return "bfsd-gateway"
}

// upgrade reports what the defaults of this release would change, and a level that waits for that.
func (x *examination) upgrade(report Report) {
	if report.TooOld() {
		x.find(Warning, "upgrade", tooOldAdvice(x.cluster), TooOldText)
	}
	if report.Held() {
		x.find(Wrong, "upgrade", "Decide with: "+UpgradeCommand(x.Config), HeldText)
	}
	listeners := report.Listeners(x.cluster)
	for _, name := range slices.Sorted(maps.Keys(listeners)) {
		if l := listeners[name]; l.OnNetwork && l.AnyPort && !config.IsReplica(name) {
			x.findings = append(x.findings, PortFinding(name))
		}
	}
	level := report.Level()
	if x.Lockouts != nil && report.Verdict.Serves() && !report.Unlinkable() && level < uint32(fsop.LevelClosed) {
		x.findings = append(x.findings, x.Lockouts(report)...)
	}
}
