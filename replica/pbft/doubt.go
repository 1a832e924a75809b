package pbft

import "slices"

// Recovery finds the first rejoinState in three steps: recoverDoubt applies the store's condition,
// recoverEstimate each record of a view, and recoverStoreUse the log as a whole.
//
//	Recovered.Doubt  phase            the view is provisional if         store
//	nil              phaseSound       its last record is an estimate     as in the last estimate
//	New              phaseEstimating  its last record is an estimate     storeNew
//	any other        phaseEstimating  the store knows a view above 0     storeOld
//
// The last step may then mark a new store as used.

// recoverDoubt applies the store's doubt, and returns the records that count.
func (c *Core) recoverDoubt(rec Recovered) [][]byte {
	r := &c.rejoin
	r.boot.firstState = c.cfg.Start.Seq
	d := rec.Doubt
	if d == nil {
		return rec.Records
	}
	r.becomeEstimating(d)
	if d.New {
		return rec.Records
	}
	c.incarnations.forget()
	if d.ViewKnown && d.View > 0 {
		c.view = d.View
		c.active = false
		c.vc.proposed = d.View
		r.enterProvisionalView() // the store may have the view from an estimate
	}
	return nil // the remaining records would be taken for the complete log
}

// recoverEstimate restores whether a recorded view is an estimate (e not nil), which later answers
// may still correct.
func (c *Core) recoverEstimate(e *estimateFields) {
	r := &c.rejoin
	if e == nil {
		r.confirmView()
		return
	}
	r.enterProvisionalView()
	if !r.inDoubt() { // the old answers still count: this replica has said nothing in that view
		r.resumeQuery(e)
	}
}

// recoverStoreUse notes whether a store that still counts as new has been used.
func (c *Core) recoverStoreUse(records []logRecord) {
	r := &c.rejoin
	if !r.claimsNew() {
		return
	}
	vouchedForItself := c.incarnations.nonces[c.me] == r.query.nonce
	r.boot.admitted = vouchedForItself || slices.ContainsFunc(records, logRecord.isVote)
	if slices.ContainsFunc(records, logRecord.showsUse) {
		r.markStoreUsed()
	}
}

// showsUse reports whether a replica may have voted or asked for a view when it wrote a record.
func (r logRecord) showsUse() bool {
	switch f := r.fields.(type) {
	case *viewFields:
		return f.View > 0
	case *estimateFields:
		return !f.New
	}
	return r.isVote()
}
