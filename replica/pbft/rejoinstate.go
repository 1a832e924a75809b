package pbft

import (
	"math"

	"bfsd/replica/wire"
)

// rejoinState is this replica's own progress in rejoining. rejoin.go has the protocol and its proof,
// and doubt.go finds the state after a restart.
//
// It has three parts, whose states change only through the methods in this file. The phase says whether
// the replica may have forgotten votes. While the process runs, it only moves down:
//
//	start in doubt ──▶ phaseEstimating ─────────────────┐
//	                      │ becomeAwaitingCheckpoint:   │
//	                      │ 2f+1 sound answers          │
//	                      ▼                             │ becomeSoundAsNew:
//	                   phaseAwaitingCheckpoint ─────────┤ vouchers prove that
//	                      │ becomeSound:                │ the store is the first
//	                      │ that checkpoint is stable   │
//	                      ▼                             │
//	other starts ────▶ phaseSound ◀─────────────────────┘
//
// The view's status says whether the replica may still go back to a lower view. Both values occur in
// every phase, because a provisional view survives restarts and may outlast the doubt:
//
//	           enterProvisionalView: an estimate, or its correction
//	         ───────────────────────────────────────────────────────▶
//	viewFirm                                                          viewProvisional
//	         ◀───────────────────────────────────────────────────────
//	           confirmView: it sends its VIEW-CHANGE; or leaveView
//
// The store's status says whether vouchers can end the rejoining. These are peers that confirm that
// the replica has had no other store (vouchers.go); they have nothing to do with the message VOUCH.
// Recovery sets the first status, with becomeEstimating or resumeQuery:
//
//	          markStoreUsed                enterProvisionalView
//	storeNew ───────────────▶ storeNewUsed ────────────────────▶ storeOld
//
// In a view that is provisional already, markStoreUsed takes both steps.
//
// Rejoining is over in phaseSound with viewFirm, which is the zero value. Core.checkRejoin tests
// what the states promise.
type rejoinState struct {
	phase rejoinPhase
	view  viewStatus
	store storeStatus

	// until is the last number for which the replica may have forgotten a vote, and so the
	// checkpoint that it waits for. It is untilUnknown before 2f+1 sound answers have come, which
	// is only in phaseEstimating. In phaseSound it is at most the stable checkpoint, and 0 if
	// the replica started there or was proven new while in doubt.
	until wire.Seq

	// retractedView is the highest provisional view from which the replica has gone back, and
	// retractedHigh the high water mark when it last went back. Both are 0 if it never has.
	retractedView wire.View
	retractedHigh wire.Seq

	query stableQuery
	boot  bootFacts
}

// untilUnknown closes all numbers.
const untilUnknown wire.Seq = math.MaxUint64

// rejoinPhase says what a replica knows about its earlier votes.
type rejoinPhase uint8

const (
	// phaseSound means that the replica has forgotten no vote above its stable checkpoint. The other
	// phases are "in doubt": the replica sends no VIEW-CHANGE, and its answers count for no estimate.
	phaseSound rejoinPhase = iota
	// phaseEstimating means that it has no bound yet on what it may have said. It votes for nothing.
	phaseEstimating
	// phaseAwaitingCheckpoint means that it is in a view at least as high as any that it may have
	// asked for. It votes only above until.
	phaseAwaitingCheckpoint
)

// viewStatus says whether a replica is bound to its current view.
type viewStatus uint8

const (
	// viewFirm means that the replica never goes to a lower view.
	viewFirm viewStatus = iota
	// viewProvisional means that the view comes from an estimate, which a lie may have raised. The
	// view is not active here, and the replica still owes its VIEW-CHANGE for it.
	viewProvisional
)

// storeStatus says whether a store may be the first that its replica has had.
type storeStatus uint8

const (
	// storeOld means that the replica asks for no vouchers.
	storeOld storeStatus = iota
	// storeNew means that the store may be the first, and that its log showed no vote or view change
	// at the start. Vouchers can take the replica from a provisional view back to view 0.
	storeNew
	// storeNewUsed means that the store may be the first, but the replica has already spoken with
	// it: a store counts as new until the driver has cleared its doubt. The view is firm. From a
	// provisional one, vouchers would return the replica to a view that it has left, without the
	// votes that it cast there.
	storeNewUsed
)

// stableQuery is this replica's QUERY-STABLE, which it repeats until rejoining is over.
type stableQuery struct {
	nonce   uint64              // see Doubt.Nonce; answers with another one are ignored
	sent    bool                // it has been broadcast; until then both times are 0
	first   int64               // the time of the first broadcast
	last    int64               // the time of the latest broadcast
	greeted uint64              // a bit for each replica that was asked out of turn (start.go)
	answers []*wire.ReplyStable // by replica; nil: none yet. A sound answer is never replaced
}

// bootFacts is what the store and its log showed at the start. It is constant after New.
type bootFacts struct {
	viewKnown  bool     // see Doubt.ViewKnown; the estimate then raises no view
	patient    bool     // see Doubt.Patient
	admitted   bool     // the log has a vote, or shows that vouchers have ended the doubt before
	firstState wire.Seq // the checkpoint with which the group began
}

// inDoubt reports whether the replica may have forgotten votes that still matter.
func (r *rejoinState) inDoubt() bool { return r.phase != phaseSound }

// inProvisionalView reports whether the replica may still go back to a lower view.
func (r *rejoinState) inProvisionalView() bool { return r.view == viewProvisional }

// inProgress reports whether answers can still change the state, so that the replica asks for them.
func (r *rejoinState) inProgress() bool { return r.inDoubt() || r.inProvisionalView() }

// claimsNew reports whether the replica claims that it has had no other store.
func (r *rejoinState) claimsNew() bool { return r.store != storeOld }

// becomeEstimating begins the doubt. Only recovery calls it.
func (r *rejoinState) becomeEstimating(d *Doubt) {
	r.phase = phaseEstimating
	r.until = untilUnknown
	r.query.nonce = d.Nonce
	r.boot.viewKnown = d.ViewKnown
	if d.New {
		r.store = storeNew
		r.boot.patient = d.Patient
		r.boot.firstState = max(r.boot.firstState, d.Genesis)
	}
}

// becomeAwaitingCheckpoint accepts the estimate. The phase must be phaseEstimating, and until known.
func (r *rejoinState) becomeAwaitingCheckpoint() { r.phase = phaseAwaitingCheckpoint }

// becomeSound ends the doubt. The stable checkpoint must have reached until.
func (r *rejoinState) becomeSound() { r.phase = phaseSound }

// becomeSoundAsNew ends the doubt of a replica that has had nothing to forget. The view must be firm.
func (r *rejoinState) becomeSoundAsNew() {
	r.phase = phaseSound
	r.until = 0
}

// enterProvisionalView notes that the current view comes from an estimate.
func (r *rejoinState) enterProvisionalView() {
	r.view = viewProvisional
	if r.store == storeNewUsed {
		r.store = storeOld
	}
}

// confirmView binds the replica to its current view.
func (r *rejoinState) confirmView() { r.view = viewFirm }

// leaveView notes that the replica goes to another view. high is its high water mark.
func (r *rejoinState) leaveView(from, to wire.View, high wire.Seq) {
	r.view = viewFirm
	if to < from {
		r.retractedView = max(r.retractedView, from)
		r.retractedHigh = high
	}
}

// resumeQuery takes up the query that led an earlier process to a provisional view. Only recovery
// calls it, in phaseSound.
func (r *rejoinState) resumeQuery(e *estimateFields) {
	r.query.nonce = e.Nonce
	r.store = storeOld
	if e.New {
		r.store = storeNew
	}
}

// markStoreUsed notes that the log of a new store shows a vote or a view change. Only recovery calls
// it, after it has restored the view.
func (r *rejoinState) markStoreUsed() {
	r.store = storeNewUsed
	if r.inProvisionalView() {
		r.store = storeOld
	}
}
