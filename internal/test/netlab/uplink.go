package netlab

import (
	"context"
	"fmt"
	"strconv"
	"time"
)

// Uplink describes the way from a lab's hosts to its hub. The way back has only the delay.
type Uplink struct {
	Rate      float64       // bytes of frames per second
	Queue     time.Duration // how long frames may wait for that rate; further ones are lost
	Delay     time.Duration // one way
	LoseEvery int           // n if every nth packet is lost; 0: none
}

// Shape puts the hosts behind an uplink, packet by packet. Like [Lab.Delay], it works once for a
// lab, and not for hosts that are added later. It needs the kernel's token bucket filter.
func (l *Lab) Shape(ctx context.Context, u Uplink) error {
	if err := l.replaceSwitch(ctx, u.Delay, u.LoseEvery); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range l.hosts[1:] {
		if err := h.IP(ctx, "link set "+h.device+" gso_max_segs 1"); err != nil {
			return fmt.Errorf("shape a lab's uplink: %w", err)
		}
	}
	const twoFrames = 3200 // bytes
	burst := strconv.Itoa(max(twoFrames, int(u.Rate/100)))
	rate, latency := fmt.Sprintf("%.0fbps", u.Rate), fmt.Sprintf("%dus", u.Queue.Microseconds())
	tc := l.hub.Command(ctx, "tc", "qdisc", "add", "dev", toHub, "root", "tbf", "rate", rate, "burst", burst, "latency", latency)
	out, err := tc.CombinedOutput()
	if err != nil {
		return fmt.Errorf("shape a lab's uplink: %w: %s", err, out)
	}
	return nil
}
