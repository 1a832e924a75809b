package e2e

import (
	"fmt"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// leader returns the highest view that has begun, and its primary.
func (c *cluster) leader() (view uint64, primary int) {
	for _, r := range c.ask() {
		if r.Up && r.Active && r.View >= view {
			view, primary = r.View, int(r.Primary)
		}
	}
	return view, primary
}

// underLoad checks that small files are written before and after a fault, and that no call fails.
func (c *cluster) underLoad(fault func()) {
	calls, stop := c.Load(c.nfs, tier.Stretch(harness.Rest, 0))
	goesOn := func() {
		want := calls.Load() + 10
		harness.Await(c.T, "calls", func() bool { return calls.Load() >= want }, func() string { return fmt.Sprint(c.ask()) })
	}
	goesOn()
	fault()
	goesOn()
	stop()
}

// crashAll kills all replicas, and starts them again except one, or -1.
func (c *cluster) crashAll(except int, meanwhile func()) {
	for id := range 4 {
		c.must(c.running[id].Cmd.Process.Signal(syscall.SIGSTOP))
	}
	for id := range 4 {
		c.running[id].Kill()
	}
	meanwhile()
	var started []int
	for id := range 4 {
		if id != except {
			c.startReplica(id)
			started = append(started, id)
		}
	}
	c.wait(started...)
}

func (c *cluster) crashOne(id int) {
	c.running[id].Kill()
	c.startReplica(id)
}

// restart gets the replicas in the order of their turns, the primary first.
type restart struct {
	name string
	do   func(c *cluster, r [4]int)
}

func restarts() []restart {
	allBut := func(turn int) func(*cluster, [4]int) {
		return func(c *cluster, r [4]int) {
			c.crashAll(r[turn], func() {})
			c.startReplica(r[turn])
		}
	}
	editing := func(change func(*config.Cluster)) func(*cluster, [4]int) {
		return func(c *cluster, _ [4]int) { c.crashAll(-1, func() { c.edit(change) }) }
	}
	return []restart{
		{"the primary crashes", func(c *cluster, r [4]int) { c.crashOne(r[0]) }},
		{"a crash while the next primary is down", func(c *cluster, r [4]int) {
			c.running[r[1]].Stop()
			c.crashOne(r[2])
			c.wait(r[2])
			c.startReplica(r[1])
		}},
		{"all crash and the primary stays down", allBut(0)},
		{"a backup stops", func(c *cluster, r [4]int) { c.restartAs(c.program, r[2]) }},
		{"the next primary crashes", func(c *cluster, r [4]int) { c.crashOne(r[1]) }},
		{"all crash and the next primary stays down", allBut(1)},
		{"a crash and new keys", func(c *cluster, r [4]int) {
			c.crashOne(r[2])
			c.wait()
			c.bfsd("member rotate-keys")
		}},
		{"a backup stops in the new epoch", func(c *cluster, r [4]int) { c.restartAs(c.program, r[2]) }},
		{"all crash and are examined", func(c *cluster, _ [4]int) {
			c.crashAll(-1, func() {
				c.bfsd("fsck --id 1")
				c.bfsd("backup create --stopped 1 --output", filepath.Join(c.T.TempDir(), "a.tar"))
			})
		}},
		{"durability os", editing(func(f *config.Cluster) { f.Durability = config.OS })},
		{"durability disk", editing(func(f *config.Cluster) { f.Durability = config.Disk })},
		{"no early proposals", editing(func(f *config.Cluster) { f.Optimisations.EarlyPropose = false })},
	}
}

func (s restart) run(c *cluster) {
	before, p := c.leader()
	began := time.Now()
	s.do(c, [4]int{p, (p + 1) % 4, (p + 2) % 4, (p + 3) % 4})
	c.wait()
	after, _ := c.leader()
	c.T.Logf("%s: %v, view %d to %d", s.name, time.Since(began).Round(time.Millisecond), before, after)
}

func TestTwoMachinesWorkThroughCrashes(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	c, machines := ownMachines(t, kernelclient.UML)
	const script = `mkdir $1; cd $1; n=0; until [ -e $stop ]; do n=$((n+1)); seq $n $((n+n%3*9000)) >new; mv new $n; echo; sleep $2; done`
	var loads [2]*load
	for i, m := range machines {
		m.mount()
		loads[i] = startLoad(c.Site, m.Guest, script, fmt.Sprint("/mnt/own/", i), rest())
	}
	for _, s := range restarts()[:tier.Stretch(3, len(restarts()))] {
		c.underLoad(func() { s.run(c) })
		for _, l := range loads {
			l.awaitRounds(2)
		}
	}
	for i, n := range []int{loads[0].stop(), loads[1].stop()} {
		machines[1-i].run(fmt.Sprintf(`python3 -c 'for n in range(1, %d+1): assert open(f"/mnt/own/%d/{n}").read().split() == list(map(str, range(n, n+n%%3*9000+1))), n'`, n, i))
	}
	c.AwaitEqualRoots(c.dir)
}

func TestAStopAfterACrashKeepsTheMark(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	c := newCluster(harness.NewSite(t)).init().start()
	c.underLoad(func() {})
	before, _ := c.leader()
	c.running[3].Kill()
	for id := range 3 {
		c.must(c.running[id].Cmd.Process.Signal(syscall.SIGSTOP))
	}
	c.startReplica(3)
	c.await("its start", func(all []harness.Replica) bool { return all[3].Up })
	c.restartAs(c.program, 3)
	for id := range 3 {
		c.must(c.running[id].Cmd.Process.Signal(syscall.SIGCONT))
	}
	c.wait()
	if after, _ := c.leader(); after == before {
		t.Errorf("replica 3 votes in view %d again", after)
	}
}
