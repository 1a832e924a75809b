package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// up is the number of replicas that run and have a link. The verdict says which of them count.
func (s Report) up() int {
	return len(s.where(func(r *Replica) bool { return r.Up && !s.alone(r) }))
}

// where lists the replicas of which something holds.
func (s Report) where(holds func(*Replica) bool) (ids []uint32) {
	for i := range s.Replicas {
		if r := &s.Replicas[i]; holds(r) {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// listedByMore returns the items that more than n replicas list, sorted. A replica counts once for
// each item, however often it repeats that.
func listedByMore[T cmp.Ordered](s Report, n int, list func(*Replica) []T) []T {
	votes := map[T]int{}
	for i := range s.Replicas {
		items := slices.Sorted(slices.Values(list(&s.Replicas[i])))
		for _, item := range slices.Compact(items) {
			votes[item]++
		}
	}
	maps.DeleteFunc(votes, func(_ T, count int) bool { return count <= n })
	return slices.Sorted(maps.Keys(votes))
}

// alone reports that a replica runs but has no link to the others that run.
func (s Report) alone(r *Replica) bool {
	return r.Up && r.Peers == 0 && s.Answering() > 1
}

// Answering is the number of replicas that run in the report's epoch.
func (s Report) Answering() int {
	return len(s.where(func(r *Replica) bool { return r.Up }))
}

// files is the median of the file system's usage that replicas report.
func (s Report) files() *observe.FileUse {
	var said []*observe.FileUse
	for _, r := range s.Replicas {
		if r.Up && r.Files != nil {
			said = append(said, r.Files)
		}
	}
	return observe.MedianUse(said, (len(s.Replicas)-1)/3)
}

// termEnded reports whether more than f replicas have entered the view for that reason.
func (s Report) termEnded(f int) bool {
	return len(s.where(func(r *Replica) bool { return r.View == s.View && r.ViewReason == pbft.ReasonTermOver.String() })) > f
}

// makeRoom says what to do about a file system that is nearly full, or soon will be.
func makeRoom(files *observe.FileUse) string {
	var advice []string
	if count := (observe.FileUse{Files: files.Files, FilesMax: files.FilesMax}); count.Full() {
		advice = append(advice, "bfsd du --sort=files shows where the most files are. Remove some, or allow more: bfsd resize --max-files N.")
	}
	excess, limit := files.Excess()
	snapshotsMatter := excess > 0 && files.SnapshotBytes > limit/100
	if snapshotsMatter || files.FullInSeconds > 0 {
		advice = append(advice, fmt.Sprintf("Snapshots hold %s, and bfsd never deletes one to free space. "+
			"To keep fewer, which leaves less time to notice damage: bfsd snapshot schedule --hourly N --daily N.", terminal.Size(files.SnapshotBytes)))
	}
	switch {
	case excess > 0:
		advice = append(advice, "bfsd du shows what takes the space. "+freeBytes(files))
	case files.FullInSeconds > 0:
		advice = append(advice, "bfsd du shows whose changes take the space. To keep all snapshots, enlarge the file system: bfsd resize --max-bytes SIZE.")
	}
	return strings.Join(advice, "\n")
}

// freeBytes may end in a command with names, so no text may follow it.
func freeBytes(files *observe.FileUse) string {
	const plain = "Remove some files, or enlarge the file system: bfsd resize."
	switch s := files.Surplus; {
	case s == nil && files.SnapshotBytes > 0:
		return plain + " bfsd snapshot list shows what snapshots hold."
	case s == nil || len(s.Snapshots) == 0:
		return plain
	}
	names := files.Surplus.Snapshots
	return fmt.Sprintf("Enlarge the file system: bfsd resize. If anybody misses files, bfsd snapshot restore brings them back even now. "+
		"If not, free %s by giving up %s for ever: bfsd snapshot delete %s",
		terminal.Size(files.Surplus.Bytes), terminal.Count(len(names), "snapshot"), terminal.QuoteAll(names...))
}

const lowDiskAdvice = "Free some space outside its store, or enlarge the disk: a replica whose disk is full stops. See docs/recovery.md#a-disk-is-full."

const smallDisksAdvice = "Free space on these disks or enlarge them; the limit then rises by itself. Or make the file system smaller (bfsd resize)."

// smallDisks says which replicas' disks limit the file system; "" if none do.
func (s Report) smallDisks() string {
	files := s.files()
	if files == nil || files.DiskRoom == 0 || files.DiskRoom >= files.BytesMax {
		return ""
	}
	return fmt.Sprintf("the files can take %s instead of %s, for lack of space on the disks of %s",
		terminal.Size(files.DiskRoom), terminal.Size(files.BytesMax), numbered(files.FullDisks[:min(len(files.FullDisks), len(s.Replicas))]))
}

// open lists the replicas that report that anybody can use files at their NFS address.
func (s Report) open() []uint32 {
	return s.where(func(r *Replica) bool { return r.OpenNFS })
}

// numbered formats ids as "replica 2" or "replicas 0, 1, 3".
func numbered(ids []uint32) string {
	return terminal.Noun(len(ids), "replica") + " " + listed(ids)
}

func listed(ids []uint32) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = strconv.FormatUint(uint64(id), 10)
	}
	return strings.Join(words, ", ")
}

const sharedKeyAdvice = "Stop one of them. Each machine needs its own gateway key: bfsd gateway add NAME makes one. " +
	"If you stop the served one, the other waits for up to ten minutes."

// sharedKeys describes the clients whose key two processes use, according to f+1 replicas.
func (s Report) sharedKeys(cluster *config.Cluster) (lines []string) {
	for _, r := range s.Replicas {
		for _, k := range r.SharedKeys[:min(len(r.SharedKeys), len(cluster.Clients))] {
			line := fmt.Sprintf("two processes use the key of client %d (%s): the one at %s is served, the one at %s is not",
				k.Client, cluster.FrontEndName(wire.ClientID(k.Client)), hostIn(k.Served), hostIn(k.Refused))
			if s.seeShared(k.Client) > cluster.F() && !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

func (s Report) seeShared(client uint32) (replicas int) {
	return len(s.where(func(r *Replica) bool {
		return slices.ContainsFunc(r.SharedKeys, func(k observe.SharedKey) bool { return k.Client == client })
	}))
}

// leaseHolders names the front ends that have leases from 2f+1 replicas.
func (s Report) leaseHolders(cluster *config.Cluster) (names []string) {
	cluster = s.withAddedGateways(cluster)
	most := cluster.N() + len(cluster.Clients)
	granted := func(r *Replica) []uint32 { return r.Followers[:min(len(r.Followers), most)] }
	for _, id := range listedByMore(s, 2*cluster.F(), granted) {
		names = append(names, cluster.FrontEndName(wire.ClientID(id)))
	}
	slices.Sort(names)
	return names
}

// hostIn returns the host of an address that a possibly faulty replica reported.
func hostIn(addr string) string {
	host, _, err := net.SplitHostPort(addr)
	if err != nil || len(host) > 64 {
		return "an unknown address"
	}
	return host
}

// outdatedKeys describes the keys in a replica's cluster.toml that differ from the replicated state; "" if none do.
func outdatedKeys(k *observe.KeyStatus) string {
	if k == nil || len(k.Outdated) == 0 {
		return ""
	}
	ids := k.Outdated[:min(len(k.Outdated), keysListed)]
	return fmt.Sprintf("its cluster.toml has outdated keys of clients %s; the replicated state has the keys in force", listed(ids))
}

// keysListed limits the clients that are listed.
const keysListed = 16

const closeAdvice = "To let only gateways in: bfsd export-policy close --config %s, with the operator's key."
