package replica

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/test/simtime"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
	"bfsd/replica/store"
)

// brokenDisk makes some kinds of operations on some files fail or take long, once a test enables it.
type brokenDisk struct {
	mu    sync.Mutex
	err   error
	delay time.Duration
	kinds []errorfs.OpKind
	ext   string // of the affected files; "": all
	hits  int
}

func (b *brokenDisk) set(f func(*brokenDisk)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f(b)
}

// MaybeError is errorfs's hook.
func (b *brokenDisk) MaybeError(op errorfs.Op) error {
	b.mu.Lock()
	hit := slices.Contains(b.kinds, op.Kind) && (b.ext == "" || filepath.Ext(op.Path) == b.ext)
	err, delay := b.err, b.delay
	if hit {
		b.hits++
	}
	b.mu.Unlock()
	if !hit {
		return nil
	}
	if delay > 0 {
		t := time.NewTimer(delay) // this delay is the fault under test
		defer t.Stop()
		<-t.C
	}
	if err != nil && slices.Contains(reads, op.Kind) {
		return &os.PathError{Op: "read", Path: op.Path, Err: err} // as *os.File reports it
	}
	return err
}

func (b *brokenDisk) String() string { return "broken disk" }

// buffer collects a node's log while the test reads it.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// diskGroup is a group on in-memory disks, one of which can break.
type diskGroup struct {
	*group
	victim int
	mem    [4]*vfs.MemFS
	disk   *brokenDisk
	log    *buffer
	died   chan string
}

func newDiskGroup(t *testing.T, victim int) *diskGroup {
	t.Helper()
	d := &diskGroup{victim: victim, disk: &brokenDisk{}, log: &buffer{}, died: make(chan string, 1)}
	g := stoppedGroup(t, config.Disk, 8)
	d.group, g.dir = g, "/"
	for i := range g.disks {
		d.mem[i] = vfs.NewCrashableMem()
		g.disks[i] = d.mem[i]
	}
	g.disks[victim], g.logs[victim] = errorfs.Wrap(d.mem[victim], d.disk), d.log
	g.fatals = func(i int, reason string) {
		if i != victim {
			panic(reason)
		}
		select {
		case d.died <- reason:
		default: // several goroutines may report it
		}
	}
	for i := range g.nodes {
		g.start(i)
	}
	return d
}

// bury removes a node that has stopped by itself and copies its disk's contents to a working one. Its goroutines may
// hang on the broken disk, so it does not wait for them; a dead process would have none.
func (d *diskGroup) bury(unsyncedPercent int) {
	r := d.nodes[d.victim]
	d.nodes[d.victim] = nil
	r.node.Transport().Close()
	d.ports[d.victim].Close()
	d.mend(unsyncedPercent)
}

// mend copies the contents of the victim's disk to a working one.
func (d *diskGroup) mend(unsyncedPercent int) {
	d.mem[d.victim] = d.mem[d.victim].CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: unsyncedPercent, RNG: rand.New(rand.NewPCG(1, 2))})
	d.disk = &brokenDisk{}
	d.disks[d.victim] = errorfs.Wrap(d.mem[d.victim], d.disk)
}

// faultCount reads a node's metric for a kind of disk fault.
func faultCount(t *testing.T, n *Node, fault string) (count float64) {
	t.Helper()
	reg := prometheus.NewRegistry()
	if err := n.register(reg); err != nil {
		t.Fatal(err)
	}
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() != "bfsd_store_faults_total" {
			continue
		}
		for _, m := range f.GetMetric() {
			if m.GetLabel()[0].GetValue() == strings.ReplaceAll(fault, " ", "_") {
				count += m.GetCounter().GetValue()
			}
		}
	}
	return count
}

var (
	writes = []errorfs.OpKind{errorfs.OpCreate, errorfs.OpReuseForWrite, errorfs.OpFileWrite, errorfs.OpFileWriteAt, errorfs.OpFilePreallocate}
	syncs  = []errorfs.OpKind{errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo}
	reads  = []errorfs.OpKind{errorfs.OpFileRead, errorfs.OpFileReadAt}
)

// A replica that cannot write stops by itself and says why and what to do. The others go on, and once the disk works
// again the replica returns with everything it had promised.
func TestAReplicaThatCannotWriteStops(t *testing.T) {
	tier.Long(t)
	for _, tc := range []struct {
		fault  string
		err    error
		kinds  []errorfs.OpKind
		advice string
	}{
		{"full disk", syscall.ENOSPC, writes, "make room"},
		{"read-only file system", syscall.EROFS, writes, "mount it writable"},
		{"input/output error", syscall.EIO, writes, "the disk failed"},
		{"input/output error", syscall.EIO, syncs, "the disk failed"},
	} {
		for _, victim := range []int{0, 2} { // the primary, a backup
			t.Run(fmt.Sprintf("%s, %v, replica %d", tc.fault, tc.kinds[0], victim), func(t *testing.T) {
				d := newDiskGroup(t, victim)
				c := d.client()
				d.append(c, "before", 20)
				d.awaitEqual()
				node := d.nodes[victim].node
				d.disk.set(func(b *brokenDisk) { b.err, b.kinds = tc.err, tc.kinds })
				d.append(c, "meanwhile", 20)
				reason := <-d.died
				if !strings.Contains(reason, tc.advice) {
					t.Errorf("it stops with %q, without the advice %q", reason, tc.advice)
				}
				if faultCount(t, node, tc.fault) == 0 {
					t.Errorf("the metric does not name the fault %q", tc.fault)
				}
				if log := d.log.String(); !strings.Contains(log, "fault=") || !strings.Contains(log, tc.fault) {
					t.Errorf("the log does not name the fault: %s", log)
				}
				d.bury(100)
				d.append(c, "without it", 10)
				d.start(victim)
				if damage := d.nodes[victim].node.disk.damage; len(damage) > 0 {
					t.Errorf("after the disk was mended: %+v", damage)
				}
				d.append(c, "after", 10)
				d.awaitEqual()
				if got := invoke(t, c, "?", true); got != "60" {
					t.Errorf("the state has %s operations, want 60", got)
				}
			})
		}
	}
}

// Data that stay unreadable, as on a bad sector, are fetched from the others, and the replica does not vote before that
// is safe. After that it never takes the old store back.
func TestUnreadableDataAreFetched(t *testing.T) {
	tier.Long(t)
	for _, ext := range []string{".log", ".sst"} {
		t.Run(ext, func(t *testing.T) {
			d := newDiskGroup(t, 1)
			d.readPatience = 50 * time.Millisecond
			c := d.client()
			d.append(c, "before", 50)
			d.awaitEqual()
			d.stop(1) // a restart, so that there is a table
			d.start(1)
			d.append(c, "more", 30)
			d.awaitEqual()
			d.stop(1)
			d.disk.set(func(b *brokenDisk) { b.err, b.kinds, b.ext = syscall.EIO, reads, ext })
			node, err := d.open(1, d.storeDir(1))
			if err != nil {
				t.Fatal(err)
			}
			d.disk.set(func(b *brokenDisk) { b.kinds = nil })
			if d.disk.hits == 0 {
				t.Fatal("nothing was read")
			}
			d.run(1, node)
			if len(node.disk.damage) == 0 || !strings.Contains(node.disk.damage[0].What, "input/output error") || faultCount(t, node, "database_damaged") == 0 {
				t.Errorf("damage %+v, metric %g", node.disk.damage, faultCount(t, node, "database_damaged"))
			}
			if log := d.log.String(); !strings.Contains(log, "was set aside") {
				t.Errorf("the log does not say that the store was set aside: %s", log)
			}
			d.append(c, "after", 20)
			d.awaitEqual()
			d.stop(1)
			d.start(1)
			d.append(c, "with the new store", 10)
			d.awaitEqual()
			if got := invoke(t, c, "?", true); got != "110" {
				t.Errorf("the state has %s operations, want 110", got)
			}
			if names := d.stores(1); !slices.Equal(names, []string{"1", "1.damaged-2"}) {
				t.Errorf("the disk has %q", names)
			}
		})
	}
}

// stores lists the stores on a replica's disk.
func (d *diskGroup) stores(i int) []string {
	d.t.Helper()
	names, err := d.mem[i].List("/")
	if err != nil {
		d.t.Fatal(err)
	}
	slices.Sort(names)
	return names
}

// sharedStorage is a group whose replicas have one storage network in common.
func sharedStorage(t *testing.T) (d *diskGroup, away func(bool)) {
	t.Helper()
	d = &diskGroup{group: stoppedGroup(t, config.Disk, 8), disk: &brokenDisk{}, log: &buffer{}}
	d.dir = "/"
	for i := range d.disks {
		d.mem[i] = vfs.NewMem()
		d.disks[i], d.logs[i] = errorfs.Wrap(d.mem[i], d.disk), d.log
	}
	for range 2 { // the second start makes tables
		for i := range d.nodes {
			d.start(i)
		}
		c := d.client()
		d.append(c, "before", 40)
		c.Close()
		d.awaitEqual()
		for i := range d.nodes {
			d.stop(i)
		}
	}
	return d, func(away bool) {
		d.disk.set(func(b *brokenDisk) {
			b.err, b.kinds, b.hits = syscall.EIO, nil, 0
			if away {
				b.kinds = reads
			}
		})
	}
}

// A storage network that is away for a moment, while all replicas start, costs that moment and nothing else.
func TestReplicasWaitForADiskThatCannotBeRead(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		d, away := sharedStorage(t)
		away(true)
		opened := make([]*Node, len(d.nodes))
		var starts sync.WaitGroup
		for i := range d.nodes {
			starts.Go(func() {
				node, err := d.open(i, d.storeDir(i))
				if err != nil {
					t.Errorf("replica %d: %v", i, err)
				}
				opened[i] = node
			})
		}
		for strings.Count(d.log.String(), "the disk cannot be read at the moment") < len(d.nodes) { // poll: nothing else announces it
			time.Sleep(time.Millisecond)
		}
		away(false)
		starts.Wait()
		if t.Failed() {
			return
		}
		for i, node := range opened {
			if len(node.disk.damage) > 0 || node.info.Load().Doubt || faultCount(t, node, "unreadable") == 0 {
				t.Errorf("replica %d: damage %+v, in doubt %t, %g faults counted", i, node.disk.damage, node.info.Load().Doubt, faultCount(t, node, "unreadable"))
			}
			d.run(i, node)
		}
		if got := invoke(t, d.client(), "?", true); got != "80" {
			t.Errorf("the state has %s operations, want 80", got)
		}
	})
}

// If the storage is away for longer than the replicas wait, more of them than the group tolerates begin anew, and cannot
// help each other. They take their old stores back once these can be read.
func TestSoundStoresThatWereSetAsideComeBack(t *testing.T) {
	tier.Long(t)
	simtime.Test(t, func(t *testing.T) {
		d, away := sharedStorage(t)
		d.readPatience = 60 * time.Millisecond
		for round := range 2 {
			away(true)
			d.disk.set(func(b *brokenDisk) { b.ext = ".sst" }) // what is new can be read
			for i := range 3 {
				d.start(i)
				if names := d.stores(i); !slices.Contains(names, fmt.Sprintf("%d.unread-1", i)) {
					t.Fatalf("round %d: replica %d has not set its store aside: %q", round, i, names)
				}
			}
			away(false)
			d.start(3)
			for i := range 3 {
				select {
				case <-d.nodes[i].node.Reopen():
				case <-time.After(30 * time.Second):
					t.Fatalf("round %d: replica %d does not notice that its store can be read again; the log: %s", round, i, d.log)
				}
			}
			for i := range 3 {
				d.stop(i)
			}
			for i := range 3 {
				d.start(i)
				if node := d.nodes[i].node; len(node.disk.damage) > 0 {
					t.Errorf("round %d: replica %d has taken its store back with %+v", round, i, node.disk.damage)
				}
			}
			c := d.client()
			d.append(c, "after", 10)
			d.awaitEqual()
			if got := invoke(t, c, "?", true); got != fmt.Sprint(90+10*round) {
				t.Errorf("round %d: the state has %s operations, want %d", round, got, 90+10*round)
			}
			for i := range d.nodes {
				d.stop(i)
			}
		}
	})
}

// A replica whose disk is full or read-only at the start says so and leaves its store alone.
func TestAReplicaDoesNotStartWhereItCannotWrite(t *testing.T) {
	for _, tc := range []struct {
		err    error
		advice string
	}{
		{syscall.ENOSPC, "make room"},
		{syscall.EROFS, "mount it writable"},
		{syscall.EACCES, "may not write"},
	} {
		t.Run(tc.err.Error(), func(t *testing.T) {
			d := newDiskGroup(t, 1)
			c := d.client()
			d.append(c, "before", 30)
			d.stop(1)
			d.disk.set(func(b *brokenDisk) { b.err, b.kinds = tc.err, writes })
			refused := make(chan error, 1)
			go func() { // open returns an error or calls Fatal
				node, err := d.open(1, d.storeDir(1))
				if err == nil {
					node.Close()
				}
				refused <- err
			}()
			var reason string
			select {
			case err := <-refused:
				if err == nil {
					t.Fatal("it started")
				}
				reason = err.Error()
			case reason = <-d.died:
			}
			if !strings.Contains(reason, tc.advice) {
				t.Errorf("the advice %q is missing: %s", tc.advice, reason)
			}
			d.ports[1].Close()
			d.mend(100)
			d.start(1)
			if damage := d.nodes[1].node.disk.damage; len(damage) > 0 {
				t.Errorf("it came back with %+v", damage)
			}
			d.append(c, "after", 5)
			d.awaitEqual()
		})
	}
}

func TestASlowDiskIsReportedAndDelaysNoOtherReplica(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		d := newDiskGroup(t, 2)
		c := d.client()
		d.append(c, "before", 10)
		d.disk.set(func(b *brokenDisk) { b.kinds, b.delay = syncs, store.SlowSync+store.SlowSync/5 })
		began := time.Now()
		d.append(c, "meanwhile", 30)
		if took := time.Since(began); took > 20*store.SlowSync {
			t.Errorf("30 operations took %v beside one slow disk", took)
		}
		node := d.nodes[2].node
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		for faultCount(t, node, "slow_sync") == 0 { // poll: no event announces it
			select {
			case <-ctx.Done():
				t.Fatalf("no slow sync is counted; the log: %s", d.log)
			case <-time.After(5 * time.Millisecond):
			}
		}
		d.disk.set(func(b *brokenDisk) { b.kinds = nil })
		d.append(c, "after", 10)
		d.awaitEqual()
		if log := d.log.String(); !strings.Contains(log, "the disk is slow") {
			t.Errorf("the log does not say so: %s", log)
		}
	})
}

// A log torn by a power cut is normal, not damage.
func TestATornLogIsNormal(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		d := newDiskGroup(t, 3)
		c := d.client()
		for _, percent := range []int{0, 50, 100} {
			d.append(c, "before", 17)
			d.mend(percent) // what a power cut at this moment would leave
			d.stop(3)
			d.append(c, "meanwhile", 5)
			d.start(3)
			if n := d.nodes[3].node; len(n.disk.damage) > 0 || n.info.Load().Doubt {
				t.Errorf("with %d %% of the unsynced data left: damage %+v, in doubt %t", percent, n.disk.damage, n.info.Load().Doubt)
			}
			d.append(c, "after", 10)
			d.awaitEqual()
		}
	})
}
