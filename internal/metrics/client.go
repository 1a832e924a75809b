// Package metrics collects the metrics of bfsd's processes for Prometheus; those of the protocol are in package observe.
// It does not know how they are served. docs/metrics.md lists all.
package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/replica/client"
	"bfsd/replica/wire"
)

// Client exports the counters of a front end's client, from one snapshot.
func Client(c *client.Client) prometheus.Collector { return clientCollector{c} }

type clientCollector struct{ client *client.Client }

var clientMetrics = [...]struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(*client.Stats) float64
}{
	{prometheus.NewDesc("bfsd_client_view", "The view that f+1 replicas at least have reached.", nil, nil), prometheus.GaugeValue, func(s *client.Stats) float64 { return float64(s.View) }},
	{prometheus.NewDesc("bfsd_client_slots", "Operations that this front end may have in flight.", nil, nil), prometheus.GaugeValue, func(s *client.Stats) float64 { return float64(s.Slots) }},
	{prometheus.NewDesc("bfsd_client_slots_in_use", "Operations in flight.", nil, nil), prometheus.GaugeValue, func(s *client.Stats) float64 { return float64(s.InFlight) }},
	{prometheus.NewDesc("bfsd_client_calls_waiting", "Operations that wait for a slot.", nil, nil), prometheus.GaugeValue, func(s *client.Stats) float64 { return float64(s.Waiting) }},
	{prometheus.NewDesc("bfsd_client_calls_started_total", "Operations sent to the group.", nil, nil), prometheus.CounterValue, func(s *client.Stats) float64 { return float64(s.Invoked) }},
	{prometheus.NewDesc("bfsd_client_calls_completed_total", "Operations that have their result.", nil, nil), prometheus.CounterValue, func(s *client.Stats) float64 { return float64(s.Completed) }},
	{prometheus.NewDesc("bfsd_client_reads_total", "Operations tried without ordering.", nil, nil), prometheus.CounterValue, func(s *client.Stats) float64 { return float64(s.Reads) }},
	{prometheus.NewDesc("bfsd_client_reads_ordered_total", "Of these, ordered in the end: writes went on, or replicas disagreed.", nil, nil), prometheus.CounterValue, func(s *client.Stats) float64 { return float64(s.Fallbacks) }},
	{prometheus.NewDesc("bfsd_client_retransmissions_total", "Requests sent again after a timeout.", nil, nil), prometheus.CounterValue, func(s *client.Stats) float64 { return float64(s.Retransmissions) }},
	{prometheus.NewDesc("bfsd_client_results_missing_total", "Operations whose designated replier did not send the result that a quorum agreed on.", nil, nil), prometheus.CounterValue, func(s *client.Stats) float64 { return float64(s.MissingResults) }},
	{prometheus.NewDesc("bfsd_client_late_replies_total", "Replies that came after the result: the normal fate of the slowest.", nil, nil), prometheus.CounterValue, func(s *client.Stats) float64 { return float64(s.LateReplies) }},
}

var (
	clientReplies = prometheus.NewDesc("bfsd_client_replies_total", "Replies compared with the result, by replica and outcome: matched, mismatched, read_differed or invalid.", []string{"replica", "outcome"}, nil)
	clientLinks   = prometheus.NewDesc("bfsd_client_link_up", "1 while this front end has a link to the replica.", []string{"replica"}, nil)
)

// Describe implements prometheus.Collector.
func (clientCollector) Describe(out chan<- *prometheus.Desc) {
	for _, m := range clientMetrics {
		out <- m.desc
	}
	out <- clientReplies
	out <- clientLinks
}

// Collect implements prometheus.Collector.
func (c clientCollector) Collect(out chan<- prometheus.Metric) {
	s := c.client.Stats()
	for _, m := range clientMetrics {
		out <- prometheus.MustNewConstMetric(m.desc, m.kind, m.value(&s))
	}
	for i, r := range s.Replicas {
		id := strconv.Itoa(i)
		for outcome, n := range map[string]uint64{"matched": r.Matched, "mismatched": r.Contradicted, "read_differed": r.ReadsDiffered, "invalid": r.FaultyReplies, "unasked": r.Unasked} {
			out <- prometheus.MustNewConstMetric(clientReplies, prometheus.CounterValue, float64(n), id, outcome)
		}
		up := 0.0
		if c.client.Transport().Connected(wire.Principal{Role: wire.RoleReplica, ID: uint32(i)}) {
			up = 1
		}
		out <- prometheus.MustNewConstMetric(clientLinks, prometheus.GaugeValue, up, id)
	}
}
