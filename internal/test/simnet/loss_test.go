package simnet

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// Packets take 10 ms each and travel for 100 ms. The tenth is due at 200 ms, and lost.
func TestALossStopsTheReaderButNotDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, here, there, client, server := pair(t)
		lossy := func(l *Line) { l.Rate, l.LoseEvery, l.Queue = 100*packetSize, 10, 50*time.Millisecond }
		n.Set(here.machine, there.machine, lossy)
		const packets = 19
		began := time.Now()
		if _, err := client.Write(make([]byte, packets*packetSize)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(400 * time.Millisecond)
		c := client.(*conn)
		open, delivered := c.Unacknowledged()/packetSize, c.Delivered()/packetSize
		if open != 10 || delivered != packets-1 {
			t.Errorf("%d packets are unacknowledged and %d delivered", open, delivered)
		}
		if _, err := io.ReadFull(server, make([]byte, packets*packetSize)); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began).Round(time.Millisecond); took != 460*time.Millisecond {
			t.Errorf("reading takes %v; want 200 ms, a second copy, a round trip and the queue", took)
		}
	})
}

func TestACutLineDeliversNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, here, there, client, _ := pair(t)
		n.Set(here.machine, there.machine, func(l *Line) { l.Cut = true })
		if _, err := client.Write(make([]byte, 100)); err != nil {
			t.Fatal(err)
		}
		expect := func(when string, arrived int) {
			t.Helper()
			c := client.(*conn)
			if c.Unacknowledged() != 100-arrived || c.Delivered() != uint64(arrived) {
				t.Errorf("%s, %d bytes are unacknowledged and %d delivered", when, c.Unacknowledged(), c.Delivered())
			}
		}
		time.Sleep(time.Second)
		expect("during the cut", 0)
		n.Set(here.machine, there.machine, func(l *Line) { l.Cut = false })
		expect("before TCP tries again", 0)
		time.Sleep(time.Second)
		expect("afterwards", 100)
	})
}

func TestTheWindowOpensToAMachinesRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, here, there, client, server := pair(t)
		n.Set(here.machine, there.machine, func(l *Line) { l.Rate = 0 })
		there.machine.Limit(0, 10e6)
		began := time.Now()
		go func() { _, _ = client.Write(make([]byte, 10e6)) }()
		if _, err := io.CopyN(io.Discard, server, 10e6); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began).Round(time.Millisecond); took != 1100*time.Millisecond {
			t.Errorf("10 MB take %v at 10 MB/s over a line of 100 ms", took)
		}
	})
}
