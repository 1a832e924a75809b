package simnet

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/netlab"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// transfer is what a sender sees of one transfer.
type transfer struct {
	took, roundTrip time.Duration
	// The longest times for which the cumulative acknowledgement and the delivered count stood still.
	ackPause, deliveryPause time.Duration
}

func (s transfer) String() string {
	return fmt.Sprintf("%v, round trip %v, pauses of %v and %v", s.took, s.roundTrip, s.ackPause, s.deliveryPause)
}

// counters are what the transport asks the kernel for.
type counters struct {
	acknowledged, delivered uint64
	roundTrip               time.Duration
}

func TestTheModelMatchesRealLinks(t *testing.T) {
	tier.Long(t)
	prereq.Kernel(t, netns.Available())
	const ms, megabit = time.Millisecond, 125e3
	for _, k := range []struct {
		name      string
		link      netlab.Uplink
		overflows int // packets between the losses that a full queue causes; 0: it never fills
	}{
		{"thin", netlab.Uplink{Rate: megabit, Delay: 10 * ms, Queue: 200 * ms}, 200},
		// After its slow start, CUBIC needs longer than this transfer to fill such a queue again, so
		// the link loses a packet itself. It loses only one, as the model has no congestion control.
		{"long", netlab.Uplink{Rate: 20 * megabit, Delay: 50 * ms, Queue: 100 * ms, LoseEvery: 10000}, 0},
		{"lossy", netlab.Uplink{Rate: megabit, Delay: 40 * ms, Queue: 50 * ms, LoseEvery: 100}, 0},
	} {
		t.Run(k.name, func(t *testing.T) {
			size := int(8 * k.link.Rate)
			actual := overRealLink(t, k.link, size)
			k.link.LoseEvery += k.overflows
			model := overSimulatedLink(t, k.link, size)
			t.Logf("real: %s; simulated: %s", actual, model)
			compare := func(what string, actual, model time.Duration, factor float64) {
				if ratio := float64(actual) / float64(model); ratio > factor || ratio < 1/factor {
					t.Errorf("%s: really %v, simulated %v; want a factor of %v at most", what, actual, model, factor)
				}
			}
			compare("the transfer", actual.took, model.took, 1.25)
			compare("the round trip", actual.roundTrip, model.roundTrip, 1.25)
			compare("the acknowledgement's longest pause", actual.ackPause, model.ackPause, 3)
			for _, seen := range []transfer{actual, model} {
				if seen.deliveryPause > seen.ackPause*2/3 {
					t.Errorf("delivery pauses for %v, and the acknowledgement for %v", seen.deliveryPause, seen.ackPause)
				}
			}
		})
	}
}

func overSimulatedLink(t *testing.T, link netlab.Uplink, size int) (seen transfer) {
	synctest.Test(t, func(t *testing.T) {
		n, here, there, client, server := pair(t)
		n.Set(there.machine, here.machine, func(l *Line) { l.Delay = link.Delay })
		n.Set(here.machine, there.machine, func(l *Line) {
			l.Rate, l.Delay, l.Queue, l.LoseEvery = link.Rate, link.Delay, link.Queue, link.LoseEvery
		})
		c := client.(*conn)
		seen = observe(t, client, server, size, func() counters {
			synctest.Wait() // for the writer
			n.mu.Lock()
			written := c.peer.in.total
			n.mu.Unlock()
			return counters{uint64(written - c.Unacknowledged()), c.Delivered(), c.RoundTrip()}
		})
	})
	return seen
}

func overRealLink(t *testing.T, link netlab.Uplink, size int) transfer {
	ctx := t.Context()
	lab, err := netlab.New(ctx, netip.MustParsePrefix("10.7.0.1/24"))
	kit.Must(t, err)
	defer lab.Close()
	sender, err := lab.AddHost(ctx, netip.MustParseAddr("10.7.0.2"))
	kit.Must(t, err)
	kit.Must(t, lab.Shape(ctx, link))
	kit.Must(t, sender.IP(ctx, "route replace 10.7.0.0/24 dev eth0 congctl cubic")) // Linux's default
	door, err := lab.Hub().Listen(ctx, "10.7.0.1:7000")
	kit.Must(t, err)
	defer door.Close()
	client, err := sender.Dial(ctx, door.Addr().String())
	kit.Must(t, err)
	defer client.Close()
	server, err := door.Accept()
	kit.Must(t, err)
	defer server.Close()
	socket, err := client.(*net.TCPConn).SyscallConn()
	kit.Must(t, err)
	defer runInRealTime(t)()
	return observe(t, client, server, size, func() counters {
		var info *unix.TCPInfo
		ask := func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) }
		kit.Must(t, socket.Control(ask))
		kit.Must(t, err)
		return counters{info.Bytes_acked, uint64(info.Delivered), time.Duration(info.Min_rtt) * time.Microsecond}
	})
}

// runInRealTime lets this process run before all ordinary ones, until undo. The link's delay is a
// thread of this process. While that waits for a processor the link stands still. Then its frames
// come in bursts, and CUBIC takes the longer round trips and the losses for congestion.
func runInRealTime(t *testing.T) (undo func()) {
	before, err := unix.SchedGetAttr(0, 0)
	kit.Must(t, err)
	err = scheduleThreads(&unix.SchedAttr{Policy: unix.SCHED_RR, Priority: 1})
	if errors.Is(err, unix.EPERM) {
		t.Log("no permission to run in real time: a busy machine will disturb the link")
		return func() {}
	}
	kit.Must(t, err)
	return func() { kit.Must(t, scheduleThreads(before)) }
}

// scheduleThreads sets the policy of all threads of this process. Later ones inherit it.
func scheduleThreads(policy *unix.SchedAttr) error {
	done := map[string]bool{}
	for { // a thread may start another one before it has the policy
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return err
		}
		threads = slices.DeleteFunc(threads, func(thread os.DirEntry) bool { return done[thread.Name()] })
		if len(threads) == 0 {
			return nil
		}
		for _, thread := range threads {
			id, err := strconv.Atoi(thread.Name())
			if err != nil {
				return err
			}
			err = unix.SchedSetAttr(id, policy, 0)
			if err != nil && !errors.Is(err, unix.ESRCH) { // ESRCH: the thread has ended
				return err
			}
			done[thread.Name()] = true
		}
	}
}

// observe sends some bytes, and reads the sender's counters until they have arrived.
func observe(t *testing.T, from, to net.Conn, size int, read func() counters) (seen transfer) {
	began, arrived := time.Now(), make(chan error, 1)
	if err := to.SetReadDeadline(began.Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = from.Write(make([]byte, size)) }() // the reader reports a failure
	go func() {
		_, err := io.CopyN(io.Discard, to, int64(size))
		arrived <- err
	}()
	ticker := time.NewTicker(2 * time.Millisecond)
	defer ticker.Stop()
	last, acknowledged, delivered := read(), began, began
	for len(arrived) == 0 {
		<-ticker.C
		now, next := time.Now(), read()
		if next.acknowledged != last.acknowledged {
			acknowledged = now
		}
		if next.delivered != last.delivered {
			delivered = now
		}
		last = next
		// The first second has the slow start, and the end has no packets behind a lost one.
		if now.Sub(began) > time.Second && next.acknowledged < uint64(size)*9/10 {
			seen.ackPause = max(seen.ackPause, now.Sub(acknowledged))
			seen.deliveryPause = max(seen.deliveryPause, now.Sub(delivered))
		}
	}
	if err := <-arrived; err != nil {
		t.Fatal(err)
	}
	seen.took, seen.roundTrip = time.Since(began), last.roundTrip
	return seen
}
