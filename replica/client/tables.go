package client

import (
	"bfsd/replica/peers"
	"bfsd/replica/wire"
)

// tables are tables of the replicas, each for one kind of work.
type tables struct {
	// repliers: which replica sends a call's full result? The others send only its digest (TOCS §5, digest replies). The client inside a
	// replica selects that one, whose reply does not cross the network. Others ask one replica many times in a row: large results of
	// several at a time would queue in the switch before this host, and every small reply behind them.
	repliers *peers.Table
	// carriers: which one passes a large request on to the others (carry.go)?
	carriers *peers.Table
	// talkers: which ones send large results although another one was to send them? A faulty replica could fill this host's link by
	// answering each read that way. For a while it gets no reads: the others suffice for a quorum.
	talkers *peers.Table
}

// now is the tables' time, which setting the machine's clock does not change.
func (c *Client) now() int64 { return int64(c.cfg.Time.Now().Sub(c.began)) }

// avoided returns the replicas that get no reads. If more than f replicas talk too much, their settings must differ from this client's,
// and all get reads.
func (c *membership) avoided() (avoided replicas) {
	now, lately := c.now(), 0
	for i := range c.replicas {
		if c.talkers.Avoids(i, now) {
			avoided |= 1 << i
		}
		if c.talkers.Avoids(i, now-peers.AvoidMax) {
			lately++
		}
	}
	if lately > c.f {
		return 0
	}
	return avoided
}

// checkAsked checks whether a replica was asked for its large result. asked belongs to the reply's call. Small ones come from every
// replica, and do no harm.
func (c *membership) checkAsked(asked replicas, r *wire.Reply) {
	if r.Full && len(r.Result) >= c.cfg.LargeRequest && !asked.include(r.Replica) && !c.cfg.NoDigestReplies {
		c.counters.count(&c.counters.Replicas[r.Replica].Unasked)
		c.talkers.Strike(int(r.Replica), c.now())
	}
}

// replicas is a set of replicas.
type replicas uint64

func (s replicas) include(id wire.ReplicaID) bool { return s>>id&1 != 0 }

// asksFor notes which replicas a request of the current call asks for the result.
func (s *slot) asksFor(flags wire.Flags, replier wire.ReplicaID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if flags&wire.FlagFullReply != 0 {
		s.asked = ^replicas(0)
	}
	s.asked |= 1 << replier
}
