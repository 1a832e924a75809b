package main

import (
	"context"
	"fmt"

	"bfsd/internal/admin/bench/workload"
)

// count names a quantity of the gateway that depends little on the machine's speed and load.
type count string

const (
	countSentBytes       count = "sent_bytes"
	countRequests        count = "requests"
	countRetransmissions count = "retransmissions"
	countResidentBytes   count = "resident_bytes" // at the end of a phase; the others are sums
)

// counts has a value for each count.
type counts map[count]uint64

var gatewayMetrics = map[count]string{
	countRequests:        "bfsd_client_calls_started_total",
	countRetransmissions: "bfsd_client_retransmissions_total",
	countResidentBytes:   "process_resident_memory_bytes",
}

// counts returns those of the first gateway since its start. All replicas must run.
func (k *cluster) counts(ctx context.Context) (counts, error) {
	page, err := k.metrics(ctx, k.server.status)
	if err != nil {
		return nil, err
	}
	c := counts{}
	for name, metric := range gatewayMetrics {
		c[name], err = sumOf(page, metric, "")
		if err != nil {
			return nil, fmt.Errorf("the gateway: %w", err)
		}
	}
	// Only the receivers count bytes. They include the few of the replicas' own front ends.
	for id, address := range k.status {
		page, err := k.metrics(ctx, address)
		if err != nil {
			return nil, err
		}
		received, err := sumOf(page, "bfsd_link_bytes_total", `direction="in",peer="clients"`)
		if err != nil {
			return nil, fmt.Errorf("replica %d: %w", id, err)
		}
		c[countSentBytes] += received
	}
	return c, nil
}

// countMeter takes the counts of each phase. A nil meter takes none.
type countMeter struct {
	read    func() (counts, error)
	atStart counts // of the current phase
	phases  map[workload.Phase]counts
	err     error
}

// newCountMeter returns nil unless twins take turns. Only such runs wait between their phases, and
// have no other traffic beside them. k may be nil.
func (b *benchmark) newCountMeter(ctx context.Context, k *cluster) *countMeter {
	if k == nil || b.options.Old == "" || b.probes() || b.options.mostMachines() > 1 {
		return nil
	}
	read := func() (counts, error) { return k.counts(ctx) }
	return &countMeter{read: read, phases: map[workload.Phase]counts{}}
}

func (c *countMeter) start() {
	if c != nil && c.err == nil {
		c.atStart, c.err = c.read()
	}
}

func (c *countMeter) done(p workload.Phase) {
	if c == nil || c.err != nil {
		return
	}
	var now counts
	now, c.err = c.read()
	for name := range now {
		if name != countResidentBytes {
			now[name] -= c.atStart[name]
		}
	}
	c.phases[p] = now
}

func (c *countMeter) result() (map[workload.Phase]counts, error) {
	if c == nil {
		return nil, nil
	}
	return c.phases, c.err
}
