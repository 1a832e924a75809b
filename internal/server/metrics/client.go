package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/replica/client"
	"bfsd/replica/wire"
)

// Client exports the counters of a front end's client, from one snapshot.
func Client(c *client.Client) prometheus.Collector {
	return collector{func(out chan<- prometheus.Metric) {
		s := c.Stats()
		out <- gauge("bfsd_client_view", "The view that f+1 replicas at least have reached.", float64(s.View))
		out <- gauge("bfsd_client_slots", "Operations that this front end may have in flight.", float64(s.Slots))
		out <- gauge("bfsd_client_slots_in_use", "Operations in flight.", float64(s.InFlight))
		out <- gauge("bfsd_client_calls_waiting", "Operations that wait for a slot.", float64(s.Waiting))
		out <- counter("bfsd_client_calls_started_total", "Operations sent to the group.", float64(s.Invoked))
		out <- counter("bfsd_client_calls_completed_total", "Operations that have their result.", float64(s.Completed))
		out <- counter("bfsd_client_reads_total", "Operations tried without ordering.", float64(s.Reads))
		out <- counter("bfsd_client_reads_ordered_total", "Of these, ordered in the end: writes went on, or replicas disagreed.", float64(s.Fallbacks))
		out <- counter("bfsd_client_retransmissions_total", "Requests sent again after a timeout.", float64(s.Retransmissions))
		out <- counter("bfsd_client_sent_to_all_total", "Small changes sent to all replicas at once, to time the primary or because it is silent.", float64(s.SentToAll))
		out <- counter("bfsd_client_replicas_avoided_total", "Times that a late replica was spared large requests or results for a while.", float64(s.Avoided))
		out <- counter("bfsd_client_results_missing_total", "Operations whose designated replier did not send the result that a quorum agreed on.", float64(s.MissingResults))
		out <- counter("bfsd_client_late_replies_total", "Replies that came after the result: the normal fate of the slowest.", float64(s.LateReplies))
		for i, r := range s.Replicas {
			id := strconv.Itoa(i)
			for outcome, n := range map[string]uint64{"matched": r.Matched, "mismatched": r.Contradicted, "read_differed": r.ReadsDiffered, "invalid": r.FaultyReplies, "unasked": r.Unasked} {
				out <- prometheus.MustNewConstMetric(clientReplies, prometheus.CounterValue, float64(n), id, outcome)
			}
			up := oneIf[c.Transport().Connected(wire.ReplicaID(i).Principal())]
			out <- prometheus.MustNewConstMetric(clientLinks, prometheus.GaugeValue, up, id)
		}
	}}
}

var (
	clientReplies = prometheus.NewDesc("bfsd_client_replies_total", "Replies compared with the result, by replica and outcome: matched, mismatched, read_differed or invalid.", []string{"replica", "outcome"}, nil)
	clientLinks   = prometheus.NewDesc("bfsd_client_link_up", "1 while this front end has a connection to the replica.", []string{"replica"}, nil)
)
