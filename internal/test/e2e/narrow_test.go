package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// pacedWrites makes synced writes of some size, so many a second, and prints how long each took.
// Its threads take turns, so that the rate holds although a write takes a second.
const pacedWrites = `
import os, sys, threading, time
name, size, rate = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
def write(n, due):
    file = os.open(name + str(n), os.O_CREAT | os.O_WRONLY)
    while not os.path.exists(os.environ["stop"]):
        data = os.urandom(size)
        time.sleep(max(0, due - time.monotonic()))
        began = time.monotonic()
        os.write(file, data)
        os.fsync(file)
        os.write(1, b"%f\n" % (time.monotonic() - began))
        due = max(due + 1, began)
for n in range(rate):
    threading.Thread(target=write, args=(n, time.monotonic() + n / rate)).start()
`

// narrowLink is a cluster whose replica 3 has a link of 36 Mbit/s, while one user writes 3 MiB/s
// and another one a little.
type narrowLink struct {
	*cluster
	large, small *load
	times        []time.Time // at which the group had executed
	batches      []uint64    // these
}

func newNarrowLink(t *testing.T, delay time.Duration) *narrowLink {
	t.Helper()
	c := newLab(t, 4)
	if delay > 0 {
		c.must(c.lab.Delay(t.Context(), delay))
	}
	c.must(c.lab.Limit(t.Context(), c.hosts[3], "36mbit"))
	g := c.init().start().Guest()
	mnt := c.Mount(g, harness.Port)
	user := func(name, size, rate string) *load {
		return startLoad(c.Site, g, `exec python3 -c "$@"`, pacedWrites, mnt+name, size, rate)
	}
	return &narrowLink{cluster: c, small: user("/small", "100", "5"), large: user("/large", "1048576", "3")}
}

// write waits until so many MiB more are written, and returns the longest lag of replica 3.
func (n *narrowLink) write(mib int) (lag time.Duration) {
	for end := n.large.rounds() + mib; n.large.rounds() < end; {
		n.large.awaitRounds(1)
		all := n.ask()
		n.times, n.batches = append(n.times, time.Now()), append(n.batches, all[1].Executed)
		if i, _ := slices.BinarySearch(n.batches, all[3].Executed+1); i < len(n.times) {
			lag = max(lag, time.Since(n.times[max(0, i-1)]))
		}
	}
	return lag
}

// received counts the MiB that have crossed the link to replica 3, without the headers of full packets.
func (n *narrowLink) received() float64 {
	out := kit.Output(n.T, n.lab.Hub().Command(n.T.Context(), "tc", "-s", "qdisc", "show", "dev", "host4"))
	_, sent, _ := strings.Cut(out, "Sent ")
	var bytes float64
	_, err := fmt.Sscan(sent, &bytes)
	n.must(err)
	return bytes * 1448 / 1514 / (1 << 20)
}

// longestCall returns the seconds of the slowest write that ends during an action.
func (n *narrowLink) longestCall(action func()) (longest float64) {
	large, small := len(n.large.out.String()), len(n.small.out.String())
	action()
	for field := range strings.FieldsSeq(n.large.out.String()[large:] + n.small.out.String()[small:]) {
		took, err := strconv.ParseFloat(field, 64)
		n.must(err)
		longest = max(longest, took)
	}
	return longest
}

func (n *narrowLink) keepsUp() {
	n.write(9)
	began, received, written := time.Now(), n.received(), n.large.rounds()
	lag := n.write(90)
	mib := float64(n.large.rounds() - written)
	copies, rate := (n.received()-received)/mib, mib/time.Since(began).Seconds()
	n.T.Logf("at %.2f MiB/s the replica receives %.3f copies, and lags by %v", rate, copies, lag)
	if rate < 2.8 || copies > 1.1 || lag > 2*time.Second {
		n.T.Error("want 3 MiB/s, at most 1.1 copies, and 2s")
	}
	for id, r := range n.ask() {
		if r.View != 0 {
			n.T.Errorf("replica %d is in view %d without a fault", id, r.View)
		}
	}
}

func (n *narrowLink) catchesUp() {
	const spare = 36e6/8*1448/1514/(1<<20) - 3 // MiB/s, without the packets' headers
	n.must(n.lab.Isolate(n.T.Context(), n.hosts[3]))
	n.write(90)
	n.must(n.lab.Heal(n.T.Context()))
	began, needed := time.Now(), 90/spare
	for lag := n.write(3); lag > 2*time.Second; lag = n.write(3) {
		if time.Since(began).Seconds() > 1.5*needed {
			n.T.Fatalf("%v after the outage the replica lags by %v", time.Since(began), lag)
		}
	}
	n.T.Logf("it has caught up in %v, and the link needs %.0f s", time.Since(began), needed)
}

func (n *narrowLink) standsIn() {
	n.write(15)
	longest := n.longestCall(func() {
		n.running[2].Kill()
		n.write(45)
		n.large.stop()
		n.small.stop()
	})
	if n.T.Logf("without replica 2 the longest call takes %.2f s", longest); longest > 3 {
		n.T.Error("want 3 s at most")
	}
}

// The worlds check the same at more sites, but their links neither lose packets nor start slowly.
// This test measures times, so it runs beside no other.
func TestAReplicaKeepsUpBehindANarrowLink(t *testing.T) {
	tier.Hours(t)
	for _, delay := range []time.Duration{0, 20 * time.Millisecond} {
		t.Run(fmt.Sprint("delay ", delay), func(t *testing.T) {
			n := newNarrowLink(t, delay)
			n.keepsUp()
			n.catchesUp()
			n.standsIn()
		})
	}
}
