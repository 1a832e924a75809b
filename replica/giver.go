package replica

import (
	"time"

	"bfsd/internal/base/buffer"
	"bfsd/replica/auth"
	"bfsd/replica/epoch"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
	"bfsd/replica/wire/pagehash"
)

// giver answers replicas and backups that fetch the state. A transfer.Giver calls it beside the
// loop, so it reads only snapshots, never the service.
type giver struct {
	*incarnation
	net    *sender
	states *transfer.States[Snapshot]
	start  wire.CheckpointRef // of the epoch
}

// giveState answers a FETCH, or a CLIENT-FETCH of a permitted client. It returns the number of
// bytes sent that count toward the throttle.
func (g *giver) giveState(asked auth.Verified) (bytes int) {
	defer func() {
		if lost := recover(); lost != nil {
			if _, ok := lost.(LostPage); !ok {
				panic(lost)
			}
			g.log.Warn("another replica asks for a page that the disk has lost", "replica", g.self, "from", asked.From(), "err", lost)
		}
	}()
	switch m := asked.Message().(type) {
	case *wire.Fetch:
		// Users may be waiting until a newcomer has the epoch's first state.
		if sent := g.giveNodes(m.Replica.Principal(), m.Root, m.Digests); m.Root != g.start.Root {
			return sent
		}
	case *wire.ClientFetch:
		if m.Root == (wire.Digest{}) {
			g.tellStable(m.Client.Principal())
		} else if sent := g.giveNodes(m.Client.Principal(), m.Root, m.Digests); m.Client < epoch.FirstJoiner {
			return sent // users are throttled for a newcomer, so it must not be throttled for them
		}
	}
	return 0
}

func (g *giver) giveNodes(to wire.Principal, root wire.Digest, digests []wire.Digest) (bytes int) {
	room, nodes := buffer.Make(len(digests) / 2 * (pagehash.LabelSize + pagehash.PageSize)) // the others are places
	defer nodes.Release()
	answer := g.states.AnswerIn(room, g.self, to, root, digests, time.Now())
	data, found := answer.(*wire.Data)
	if !found {
		g.net.send(to, wire.Encode(answer))
		return 0
	}
	for i, node := range data.Nodes {
		data.Nodes[i] = g.net.nodeData(node)
	}
	frame, in := data.Frame()
	defer in.Release()
	g.net.links.Lend(to, frame, in)
	return len(frame)
}

// tellStable sends a client the newest stable checkpoint, after its certificate.
func (g *giver) tellStable(to wire.Principal) {
	stable, _ := g.states.Newest()
	for _, c := range stable.Proof {
		if c.Kind() == wire.KindCheckpoint { // clients accept no other attestations
			g.net.send(to, wire.Encode(c))
		}
	}
	g.net.send(to, wire.Encode(&wire.MetaData{Replica: g.self, Stable: stable.At}))
}
