package pbft

import "bfsd/replica/wire"

// votePlan records this primary's vote for the plan of the view that it is about to start: the backups count a NEW-VIEW like a PRE-PREPARE
// for each batch. A primary that lost power and did not know that it voted would omit entries from its next VIEW-CHANGE on which a prepared
// certificate of another replica rests.
func (c *Core) votePlan(plan newViewPlan, out *Effects) {
	for i, d := range plan.digests {
		e := wire.PreparedEntry{Seq: plan.start.Seq + 1 + wire.Seq(i), Digest: d, View: c.view}
		switch {
		case c.window.contains(e.Seq):
			s := c.window.slot(e.Seq)
			b, _ := s.content(d)
			s.enterQ(e)
			c.persistBatch(recordAccepted, e, b, out)
		case e.Seq > c.window.high(): // the content is fetched when the window gets there
			c.late = append(c.late, logRecord{recordQ, e.View, e.Seq, &e})
			fallthrough
		default: // the window has moved to a checkpoint that may not be durable yet: a crash would move it back
			c.persist(e.Seq, func() []byte { return entryRecord(recordQ, e) }, out)
		}
	}
}
