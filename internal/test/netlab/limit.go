package netlab

import (
	"context"
	"errors"
	"fmt"

	"bfsd/internal/test/netns"
)

// Limit gives a host's link a rate such as "1gbit", in each direction. It needs the kernel's token bucket filter.
func (l *Lab) Limit(ctx context.Context, h *Host, rate string) error {
	port := fmt.Sprintf("host%d", h.number)
	err := errors.Join(limit(ctx, h.Namespace, h.device, rate), limit(ctx, l.hub.Namespace, port, rate))
	if err != nil {
		return fmt.Errorf("limit the link of host %v: %w", h.Address, err)
	}
	return nil
}

// limit limits what leaves through an interface. The queue holds 20 ms, as a switch's does.
func limit(ctx context.Context, ns *netns.Namespace, device, rate string) error {
	out, err := ns.Command(ctx, "tc", "qdisc", "replace", "dev", device, "root", "tbf", "rate", rate, "burst", "256kb", "latency", "20ms").CombinedOutput()
	if err != nil {
		return fmt.Errorf("limit %s to %s: %w: %s", device, rate, err, out)
	}
	return nil
}

// Join connects a switch in another namespace by a link of this rate: what is connected to it is one machine for the lab's hosts. The
// lab cannot cut it off.
func (l *Lab) Join(ctx context.Context, ns *netns.Namespace, bridge, rate string) error {
	const here, there = "uplink", "lab"
	err := errors.Join(
		l.hub.IP(ctx, "link add "+here+" type veth peer name "+there+" netns "+ns.Path(), "link set "+here+" master "+l.bridge+" up"),
		ns.IP(ctx, "link set "+there+" master "+bridge+" up"),
		limit(ctx, l.hub.Namespace, here, rate),
		limit(ctx, ns, there, rate),
	)
	if err != nil {
		return fmt.Errorf("connect the switch %s to a lab: %w", bridge, err)
	}
	return nil
}
