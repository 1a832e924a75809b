package observe

// EpochStatus reports a replica's part in changes of the replicas. Only the signed chain proves an
// epoch: a faulty replica may claim any.
type EpochStatus struct {
	Number  uint64   `json:"number"`             // in which it runs; of a newcomer or a retired one, the newest that it knows
	Joining *Joining `json:"joining,omitempty"`  // it is a newcomer, and no replica of that epoch
	Retired bool     `json:"retired,omitempty"`  // it has no key for that epoch, and only hands out the chain
	Plan    *Plan    `json:"plan,omitempty"`     // for the next epoch
	NoOffer string   `json:"no_offer,omitempty"` // why it does not agree to the plan
	Ending  bool     `json:"ending,omitempty"`   // its state has the signed change for the next epoch
	Keys    []string `json:"keys,omitempty"`     // the public halves of the keys that it has made, and still has
	OldKeys []string `json:"old_keys,omitempty"` // files with keys of ended epochs that it could not erase
}

// Joining is a newcomer's progress.
type Joining struct {
	Admitted bool   `json:"admitted"` // a plan has its join key, so the replicas serve it
	Bytes    uint64 `json:"bytes"`    // fetched since its start
	Recent   bool   `json:"recent"`   // its last transfer was short
}

// Plan is a change of the replicas that an operator has begun.
type Plan struct {
	Replicas []Planned `json:"replicas"` // by ID
}

// Planned is a replica of the next epoch.
type Planned struct {
	Peer    string `json:"peer"`
	Status  string `json:"status,omitempty"`
	New     bool   `json:"new,omitempty"`
	Offered bool   `json:"offered,omitempty"` // it is ready, and has stored its next key
}

// EpochNumber returns the epoch that the replica claims. One that tells none is in the first.
func (s *Status) EpochNumber() uint64 {
	if s.Epoch == nil {
		return 0
	}
	return s.Epoch.Number
}

// Joins reports whether the status is a newcomer's.
func (s *Status) Joins() bool { return s.Epoch != nil && s.Epoch.Joining != nil }

// Retired reports whether the status is that of a replica that has left the group.
func (s *Status) Retired() bool { return s.Epoch != nil && s.Epoch.Retired }

// Outside is the reason why a process that answers counts for no quorum of an epoch.
type Outside string

// The reasons.
const (
	OutsideJoining Outside = "joins"
	OutsideRetired Outside = "retired"
	OutsideBehind  Outside = "behind" // in an earlier epoch
	OutsideAhead   Outside = "ahead"  // it lies, or the observer lacks a link of the chain
)

// OutsideOf returns "" if the status is that of a replica of the epoch.
func (s *Status) OutsideOf(epoch uint64) Outside {
	switch {
	case s.Epoch == nil && s.Rejoin.How.Starting(): // it has not told its epoch yet
		return ""
	case s.EpochNumber() > epoch:
		return OutsideAhead
	case s.Joins():
		return OutsideJoining
	case s.Retired():
		return OutsideRetired
	case s.EpochNumber() < epoch:
		return OutsideBehind
	}
	return ""
}
