package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"bfsd/internal/base/resolve"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/cluster/sizing"
	"bfsd/internal/cluster/verdict"
	"bfsd/internal/server/statuspage"
	"bfsd/replica/config"
)

// machine measures the machine that doctor runs on; tests replace it.
type machine struct {
	openFiles func() (uint64, error)                  // this process's limit
	free      func(dir string) (uint64, error)        // bytes free on dir's file system
	sync      func(dir string) (time.Duration, error) // time to make a small file durable there
	memory    func() (uint64, error)                  // in bytes
	now       func() time.Time
}

func thisMachine() machine {
	return machine{openFiles: listen.FilesAllowed, free: sizing.FreeSpace, sync: syncTime, memory: sizing.MachineMemory, now: time.Now}
}

// syncTime writes and syncs a small file several times, and returns the median time.
func syncTime(dir string) (took time.Duration, err error) {
	f, err := os.CreateTemp(dir, ".doctor-")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	const tries = 7
	times := make([]time.Duration, tries)
	for i := range times {
		began := time.Now()
		if _, err := f.Write(make([]byte, 4096)); err != nil {
			return 0, err
		}
		if err := f.Sync(); err != nil {
			return 0, err
		}
		times[i] = time.Since(began)
	}
	slices.Sort(times)
	return times[tries/2], nil
}

// openFiles checks that a process started from here could hold all its connections.
func (x *examination) openFiles() {
	limit, err := x.machine.openFiles()
	switch {
	case err != nil:
		x.find(Warning, "open files", "", "the limit cannot be read: %v", err)
	case limit < listen.FilesWanted():
		x.find(Warning, "open files", fmt.Sprintf("Raise it: LimitNOFILE=%d in the systemd unit, or ulimit -n %d.", 1<<16, 1<<16),
			"a process may have %d; below %d it serves fewer connections", limit, listen.FilesWanted())
	default:
		x.ok("open files", "a process may have %d", limit)
	}
}

// memory checks that the machine has enough memory for a full file system.
func (x *examination) memory() {
	size := x.cluster.Limits.MaxBytes
	total, err := x.machine.memory()
	switch warning := sizing.MemoryWarning(size, total, 1, x.cluster.Durability); {
	case err != nil:
		x.find(Warning, "memory", "", "the amount cannot be read: %v", err)
	case warning != "":
		x.find(Warning, "memory", "bfsd status shows how full the file system is.", "%s", warning)
	default:
		x.ok("memory", "%s, for a file system of at most %s", terminal.Size(total), terminal.Size(size))
	}
}

const (
	syncSlow  = 50 * time.Millisecond  // every write waits for a sync
	syncAwful = 500 * time.Millisecond // beyond it the others replace this replica as the primary, unless their disks stall, too
)

// disk checks the disk that holds the replica's data.
func (x *examination) disk(dir string) {
	if x.cluster.Durability == config.Memory {
		x.ok("disk", "durability is memory: no disk is needed")
		return
	}
	err := x.space(dir)
	if store := filepath.Join(dir, "store"); err == nil && onOtherDisk(dir, store) {
		err = x.space(store)
	}
	if err != nil {
		x.find(Wrong, "disk", "Create the directory, or name the right one with --dir.", "the data directory %s: %v", terminal.Quote(dir), err)
		return
	}
	switch took, err := x.machine.sync(dir); {
	case errors.Is(err, syscall.ENOSPC):
		x.find(Wrong, "disk", lowDiskAdvice, "%s lacks the space or the inode for a small file", terminal.Quote(dir))
	case errors.Is(err, syscall.EDQUOT):
		x.find(Wrong, "disk", "Raise the quota of bytes or inodes on that file system, or remove files outside its store.", "a disk quota prevents writing to %s", terminal.Quote(dir))
	case errors.Is(err, syscall.EROFS):
		x.find(Wrong, "disk", "Mount it writable; dmesg shows whether the kernel made it read-only after an error.", "%s is on a read-only file system", terminal.Quote(dir))
	case errors.Is(err, os.ErrPermission):
		x.find(Wrong, "disk", "Run doctor as the replica's user, or make that user the directory's owner.", "nothing can be written to %s: %v", terminal.Quote(dir), err)
	case err != nil:
		x.find(Wrong, "disk", x.newDiskAdvice(), "writing to %s fails: %v", terminal.Quote(dir), err)
	case took > syncAwful:
		x.find(Wrong, "disk", "Find out what else uses the disk, or use another.", "making a write durable in %s takes %v", terminal.Quote(dir), took.Round(time.Millisecond))
	case took > syncSlow:
		x.find(Warning, "disk", "Every write waits for that. An SSD with power-loss protection takes less than a millisecond.", "making a write durable in %s takes %v", terminal.Quote(dir), took.Round(time.Millisecond))
	default:
		x.ok("disk", "making a write durable takes %v", took.Round(10*time.Microsecond))
	}
}

func (x *examination) newDiskAdvice() string {
	const check = "Check the disk with dmesg and smartctl. Replace it only while bfsd status shows that all other replicas work, and keep the old one. "
	if x.cluster.Epoch.Number > 0 {
		return check + "It also holds the replica's key, so a new disk needs bfsd member replace."
	}
	return check + "The replica then fetches everything from the others: see docs/recovery.md#a-disk-is-damaged."
}

// ports checks that the replica listens, or that it could.
func (x *examination) ports(ctx context.Context, me config.Replica, dir string) {
	if host, _, err := net.SplitHostPort(me.Peer); err == nil && me.Listen == "" && listen.OwnNameIsLoopback(ctx, x.cluster, host) {
		x.ok("ports", "%s resolves to this machine's loopback interface (/etc/hosts), so replica %d listens on all addresses", host, me.ID)
	}
	if clusterdir.InUse(dir) || x.runsHere(ctx, me) {
		x.ok("ports", "replica %d runs on this machine", me.ID)
		return
	}
	x.idle = true
	for _, a := range []struct{ what, addr string }{{"peers", me.Peer}, {"NFS", me.NFS}, {"status page", me.Status}} {
		if a.addr == "" {
			continue
		}
		l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", listen.Address(ctx, x.cluster, me, a.addr))
		switch {
		case err == nil:
			l.Close()
			x.ok("ports", "%s (%s) is free; replica %d does not run", a.addr, a.what, me.ID)
		case errors.Is(err, syscall.EADDRINUSE):
			x.idle = false
			x.findCoded(badAddress, Wrong, "ports", "Stop the program that ss -lntp shows there, or give the replica another port in every copy of cluster.toml.", "%s (%s) is taken by another program", a.addr, a.what)
		case errors.Is(err, syscall.EADDRNOTAVAIL):
			x.findCoded(badAddress, Wrong, "ports", fmt.Sprintf("Check --id. If others reach this machine at that address (NAT, clouds), add listen = \"0.0.0.0\" to replica %d in cluster.toml; else correct the address in every copy.", me.ID), "%s (%s) is no address of this machine", a.addr, a.what)
		case errors.Is(err, syscall.EACCES):
			x.find(Wrong, "ports", "Choose ports above 1023, or run the replica as root.", "no permission to listen on %s (%s): %v", a.addr, a.what, err)
		default:
			x.find(Wrong, "ports", "Correct the address in every copy of cluster.toml.", "%s (%s): %v", a.addr, a.what, err)
		}
	}
}

// runsHere reports whether a replica itself has taken the port of its status page on this machine. Its data may be elsewhere than
// doctor was told: systemctl edit can move them.
func (x *examination) runsHere(ctx context.Context, me config.Replica) bool {
	if me.Status == "" {
		return false
	}
	page := listen.Address(ctx, x.cluster, me, me.Status)
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", page)
	if err == nil {
		l.Close()
	}
	if !errors.Is(err, syscall.EADDRINUSE) {
		return false
	}
	if strings.HasPrefix(page, ":") {
		page = "127.0.0.1" + page
	}
	ctx, cancel := resolve.WithTimeout(ctx, x.Timeout, page)
	defer cancel()
	status, err := statuspage.Status(ctx, nil, page)
	return err == nil && status.PID != 0 && status.ID == uint32(me.ID) && verdict.CheckIdentity(&status, x.cluster, int(me.ID)) == nil
}

// configuration reports settings that are valid but unwise.
func (x *examination) configuration() {
	c := x.cluster
	x.ok("configuration", "%s: %d replicas, of which %d may fail; durability %s", terminal.Quote(x.Config), c.N(), c.F(), c.Durability)
	if c.Epoch.Number > 0 {
		x.ok("configuration", "the replicas are those of epoch %d", c.Epoch.Number)
	}
	if c.F() == 0 {
		x.find(Warning, "configuration", "Create a cluster of four: bfsd init --dir DIR --hosts a,b,c,d.", "one replica tolerates no fault")
	}
	if c.Durability == config.Memory {
		x.find(Warning, "configuration", `Set durability = "disk" unless you can afford to lose the files.`, "durability is memory: the files are lost when more than %d of the replicas stop at once", c.F())
	}
	hosts := map[string]int{}
	local, exposed := 0, false
	for _, r := range c.Replicas {
		host, _, _ := net.SplitHostPort(r.Peer) // config.Load has checked it
		hosts[host]++
		if listen.IsLoopback(host) {
			local++
		} else if r.Status != "" {
			exposed = true
		}
		if r.Status == "" {
			x.find(Warning, "configuration", "Add one: bfsd status, bfsd wait and the status page need it.", "replica %d has no status address", r.ID)
		}
	}
	switch {
	case local > 0 && local < c.N():
		x.find(Wrong, "configuration", "Give every replica an address that the others can reach.", "only some replicas have loopback addresses: %d of %d", local, c.N())
	case len(hosts) < c.N() && local == 0:
		x.find(Warning, "configuration", "A failing machine takes down all its replicas: give each its own machine.", "%d replicas run on %s", c.N(), terminal.Count(len(hosts), "machine"))
	}
	if exposed {
		x.ok("configuration", "status pages are on the network without a password; they only show state, and a firewall can restrict them")
	}
}
