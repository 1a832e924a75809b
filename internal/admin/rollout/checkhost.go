package rollout

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/listen"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// objectTo notes a problem of a member. The arguments may be a host's words.
func (d *deployment) objectTo(m *member, format string, args ...any) {
	m.failed = true
	d.object("%v: %s", m, terminal.Printable(fmt.Sprintf(format, args...)))
}

// checkHost looks at a member's host, and notes its problems.
func (d *deployment) checkHost(m *member) {
	if m.role == roleReplica && listen.IsLoopback(hostOf(m.replica.Peer)) {
		d.objectTo(m, "its address is on loopback: run it with bfsd up, or take it to a machine with bfsd member move")
		return
	}
	if err := d.world.look(m); err != nil {
		m.failed = true
		d.object("%v: logging in: %v\n    ssh must reach the host, and the account (--ssh-user) must be root, or use sudo without a password", m, err)
		return
	}
	if m.host.has("lacks") {
		d.objectTo(m, "it lacks %.100s: install that", strings.ReplaceAll(m.host.get("lacks"), "mount.nfs", "mount.nfs (nfs-common on Debian)"))
	}
	d.checkProgram(m)
	d.checkOwner(m)
	d.checkKey(m)
	if m.role == roleReplica {
		d.checkClock(m)
		d.checkAddress(m)
	}
	if !m.runs() {
		d.checkPorts(m)
	}
	if d.differs(m) {
		d.checkSpace(m)
		d.checkUnits(m)
	}
}

// checkProgram chooses the program to send.
func (d *deployment) checkProgram(m *member) {
	self := d.programs[len(d.programs)-1]
	installed := m.installed()
	next := installed
	if m.host.has("packaged") {
		if installed.before(self.release) {
			d.sayf(m, "its package has release %v, and stays: upgrade it with dpkg, and deploy again", installed)
		}
	} else {
		arch := cmp.Or(goarch[m.host.get("processor")], m.host.get("processor"))
		i := slices.IndexFunc(d.programs, func(p *program) bool { return p.platform == "linux/"+arch })
		if i < 0 || m.host.get("system") != "Linux" {
			d.objectTo(m, "no program fits its %.20s on %.20s: build one with make release GOOS=linux GOARCH=%.20s, and name it with --program", m.host.get("system"), arch, terminal.Quote(arch))
			return
		}
		m.program = d.programs[i]
		if d.sendsProgram(m) {
			next = m.program.release
		}
	}
	m.release = next
	switch err := d.checkLevel(m, next); {
	case err != nil:
		d.objectTo(m, "%v", err)
	case m.program == self && next.before(installed):
		d.objectTo(m, "it has release %v, and this program is %v: deploy with the later one, or go back with --program", installed, next)
	}
}

func (d *deployment) checkLevel(m *member, r release) error {
	switch {
	case !r.before(oldestDeployed):
	case m.host.has("packaged"):
		return fmt.Errorf("this command deploys no release before %v: upgrade its package first", oldestDeployed)
	default:
		return fmt.Errorf("this command deploys no release before %v: deploy release %v with its own program", oldestDeployed, r)
	}
	if level := d.report.Level(); m.role != roleGateway && r.before(firstWithLevel[level]) {
		return fmt.Errorf("release %v cannot run at the cluster's feature level %d: see docs/upgrading.md", r, level)
	}
	return nil
}

// foreignCluster returns the id of another cluster that has the host, or "".
func (d *deployment) foreignCluster(m *member) string {
	switch h := &m.host; {
	case h.file != nil && h.file.ID != d.file.ID:
		return h.file.ID.String()
	case h.key != nil && h.key.Cluster != d.file.ID:
		return h.key.Cluster.String()
	}
	return ""
}

// checkOwner refuses a host with the data or the key of somebody else.
func (d *deployment) checkOwner(m *member) {
	h := &m.host
	switch other := d.foreignCluster(m); {
	case other != "" && !d.Restore:
		d.objectTo(m, "it belongs to another cluster, %s: check the host's name. Only if this cluster was restored from a backup to replace that one, add --restore", other)
	case h.file == nil && h.has("store") && h.key == nil:
		d.objectTo(m, "%s has a store, but no valid /etc/bfsd/cluster.toml says whose: put that cluster's file there", m.dataDir())
	case m.votes() && !slices.Contains(h.said["replica"], m.name):
		for _, r := range d.file.Replicas {
			name := clusterdir.Replica("", r.ID)
			if slices.Contains(h.said["replica"], name) && hostOf(r.Peer) != hostOf(m.replica.Peer) {
				d.objectTo(m, "it has /etc/bfsd/%s: are two hosts swapped? If that replica has left for good, disable its service, and move that directory away", name)
			}
		}
	case other == "" && m.role != roleReplica && h.key != nil:
		owner, _ := auth.ParsePrincipal(h.key.Principal) // an invalid one is not this member either
		if owner.ID != m.id && !d.report.Revoked(owner.ID) {
			d.objectTo(m, "it has the key of client %d, and a machine runs one %s: are two hosts swapped? If not, stop bfsd-%[2]s there, and move /etc/bfsd/%[2]s away", owner.ID, m.role)
		}
	}
	for _, other := range d.members[:slices.Index(d.members, m)] {
		if other.login == m.login && other.unit() == m.unit() {
			d.objectTo(m, "%s is to run there, too, and a machine runs one %s", other.name, m.role)
		}
	}
	newProgram := m.program != nil && m.program.digest != h.get("program")
	newCluster := d.Restore && h.file != nil && h.file.ID != d.file.ID
	if m.besideReplica() && (newProgram || newCluster) {
		d.checkNeighbour(m)
	}
}

// checkNeighbour refuses to replace the files of a replica behind the back of its own checks.
func (d *deployment) checkNeighbour(m *member) {
	for _, r := range d.file.Replicas {
		name := clusterdir.Replica("", r.ID)
		chosen := slices.ContainsFunc(d.members, func(other *member) bool { return other.name == name })
		if !chosen && slices.Contains(m.host.said["replica"], name) {
			d.objectTo(m, "it shares its program and cluster.toml with %s: name that member, too", name)
		}
	}
}

// checkKey makes sure that the host will have the member's key, and that no other process uses it.
func (d *deployment) checkKey(m *member) {
	installed := m.host.key != nil && m.host.key.Public == m.key
	m.ranWithKey = installed && m.runs()
	withItsData := m.votes() && d.file.Epoch.Number > 0 && slices.Contains(m.host.said["replica"], m.name)
	if m.secrets["key"] == nil && !installed && !withItsData {
		replace := "bfsd key replace " + terminal.Quote(m.name)
		if m.role == roleReplica {
			replace = fmt.Sprintf("bfsd member replace %d --host HOST", m.id)
		}
		d.objectTo(m, "its key is neither in this directory nor in the host's /etc/bfsd/%s: check the host's name. If the key is lost: %s", m.installedAs(), replace)
	}
	inUse := (m.votes() && d.answers(m)) || (m.role == roleGateway && !installed && connected(d.report, m))
	if inUse && !m.runs() {
		d.objectTo(m, "it runs already, but not as this host's service: check the host's name, or stop that process")
	}
	if m.joins && m.runs() && !installed { // a machine may have several names
		d.objectTo(m, "another replica %d runs there, and would lose its key: choose another machine. If that one has no vote, type there: systemctl stop %s", m.id, m.unit())
	}
}

func (d *deployment) checkClock(m *member) {
	clock := time.UnixMilli(m.host.number("clock"))
	off := max(m.host.asked.Sub(clock), clock.Sub(m.host.answered))
	if off > d.file.Tunables.ClockSkew() {
		d.objectTo(m, "its clock differs from this machine's by %v: run NTP on both", off.Round(time.Second))
	}
}

// checkAddress finds a host that could not listen at the replica's address.
func (d *deployment) checkAddress(m *member) {
	own := strings.Fields(m.host.get("addresses"))
	isOwn := func(address string) bool { return listen.IsLoopback(address) || slices.Contains(own, address) }
	if m.runs() || m.replica.Listen != "" || len(own) == 0 || slices.ContainsFunc(strings.Fields(m.host.get("resolved")), isOwn) {
		return
	}
	d.objectTo(m, `%s is no address of that machine: are two hosts swapped? Behind NAT, give the replica listen = "0.0.0.0" in cluster.toml`, hostOf(m.replica.Peer))
}

// unitPorts has the address without which a client's unit does not start.
var unitPorts = map[string]string{roleGateway: ":12049", roleMirror: ":12090"}

func (d *deployment) checkPorts(m *member) {
	if m.votes() && int(m.id) < len(d.report.Replicas) && strings.Contains(d.report.Replicas[m.id].PeerError, "timeout") {
		d.sayf(m, "warning: a firewall seems to hide %s from this machine: see docs/guide.md#ports", m.replica.Peer)
	}
	for _, address := range []string{m.replica.Peer, m.replica.NFS, m.replica.Status, unitPorts[m.role]} {
		_, name, _ := net.SplitHostPort(address) // "" has no port
		port, _ := strconv.Atoi(name)
		keptBySystemd := m.role == roleGateway && m.host.has("enabled")
		if !keptBySystemd && slices.Contains(m.host.said["port"], fmt.Sprintf("%04X", port)) {
			d.objectTo(m, "port %d is taken: stop the program that ss -lntp shows there", port)
		}
	}
}

// A host needs this much beside the files that are sent. With less than storeSpare a replica is about to stop.
const (
	fileSpare   = 1 << 20
	storeSpare  = 64 << 20
	inodesSpare = 64
)

func (d *deployment) checkSpace(m *member) {
	var program uint64
	if d.sendsProgram(m) {
		program = uint64(len(m.program.data))
	}
	if d.needsGenesis(m) && d.genesis == 0 {
		d.objectTo(m, "it needs the restored files, but %s is missing: repeat bfsd backup restore, or first start the other replicas", d.genesisPath())
	}
	if m.host.has("read-only") {
		d.objectTo(m, "its /etc/bfsd is read-only: repair that disk")
	}
	store := d.genesisSpace(m)
	if m.role != roleGateway && d.file.Durability != config.Memory {
		store += storeSpare
	}
	needs := []uint64{program, program, 0, store}
	byDevice := map[uint64]uint64{}
	for i, path := range []string{"/root", "/usr/local/bin", "/etc/bfsd", m.dataDir()} {
		var device, blockSize, blocks, inodes, freeInodes uint64
		if _, err := fmt.Sscan(m.host.get(path), &device, &blockSize, &blocks, &inodes, &freeInodes); err != nil {
			d.objectTo(m, "it does not tell the free space for %s: it needs the stat of GNU coreutils", path)
			return
		}
		byDevice[device] += needs[i] + fileSpare
		if blocks*blockSize < byDevice[device] {
			d.objectTo(m, "the disk of %s has %s left, and needs %s: free some space%s", path, terminal.Size(blocks*blockSize), terminal.Size(byDevice[device]), d.oldStoreAdvice(m, path))
			return
		}
		if inodes > 0 && freeInodes < inodesSpare {
			d.objectTo(m, "the disk of %s has %s left: remove some files", path, terminal.Count(freeInodes, "inode"))
			return
		}
	}
}

// oldStoreAdvice explains a full data disk during a restore. The command deletes no old store: it may
// have the only copy of the changes since the backup.
func (d *deployment) oldStoreAdvice(m *member, path string) string {
	hasOld := m.host.has("old-store") || (m.host.has("store") && d.foreignCluster(m) != "")
	if path != m.dataDir() || !hasOld || !d.needsGenesis(m) {
		return ""
	}
	return ". An old store stays on that disk until you move or delete it: see docs/deploy.md#restored-files"
}
