package observe

import (
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// linkMetrics exports all link metrics from one snapshot. Each replica has its own label; clients,
// of which there may be a thousand, share one.
func linkMetrics(out scrape, stats transport.Stats) {
	const bytesHelp = "Bytes of messages, by peer and direction."
	const handshakesHelp = "Incoming connections that were not accepted, by reason."
	each := func(name string, p *transport.PeerStats) {
		out.counter("bfsd_link_frames_sent_total", "Messages sent, by peer.", float64(p.FramesOut), "peer", name)
		out.counter("bfsd_link_frames_dropped_total", "Frames dropped at a full queue, by peer.", float64(p.FramesDropped), "peer", name)
		out.counter("bfsd_link_frames_lost_total", "Frames lost because their connection broke, by peer.", float64(p.FramesLost), "peer", name)
		out.counter("bfsd_link_bytes_total", bytesHelp, float64(p.BytesIn), "peer", name, "direction", "in")
		out.counter("bfsd_link_bytes_total", bytesHelp, float64(p.BytesOut), "peer", name, "direction", "out")
		out.gauge("bfsd_link_queued_bytes", "Bytes of messages that wait for their connection, by peer.", float64(p.BytesQueued), "peer", name)
	}
	var clients transport.PeerStats
	known, linked := 0, 0
	for i := range stats.Peers {
		p := &stats.Peers[i]
		if p.Peer.Role == wire.RoleReplica {
			out.gauge("bfsd_link_up", "1 while there is a connection to the replica.", truth(p.Connected), "peer", p.Peer.String())
			each(p.Peer.String(), p)
			continue
		}
		known++
		if p.Connected {
			linked++
		}
		clients.FramesOut += p.FramesOut
		clients.FramesDropped += p.FramesDropped
		clients.FramesLost += p.FramesLost
		clients.BytesIn += p.BytesIn
		clients.BytesOut += p.BytesOut
		clients.BytesQueued += p.BytesQueued
	}
	each("clients", &clients)
	out.gauge("bfsd_clients", "Clients that may send operations: replicas' own front ends, gateways, backup and operator keys.", float64(known))
	out.gauge("bfsd_clients_linked", "Of them, those with a connection to this replica.", float64(linked))
	out.counter("bfsd_handshakes_refused_total", handshakesHelp, float64(stats.HandshakesRefused), "reason", "refused")
	out.counter("bfsd_handshakes_refused_total", handshakesHelp, float64(stats.HandshakesLimited), "reason", "limited")
}
