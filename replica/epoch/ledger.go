package epoch

import (
	"errors"
	"fmt"
	"slices"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// Ledger is the part of a service's replicated state that changes the replicas. It is immutable,
// and the zero value is that of a cluster that has never changed.
type Ledger struct {
	Version uint64 `json:"version"` // counts the plans that were made or dropped

	// The plan and its offers stay after their change, for the newcomers to go on fetching.
	Plan     *Change           `json:"plan,omitempty"`
	Offers   []*auth.PublicKey `json:"offers,omitempty"` // by replica of the plan; nil: none yet
	Throttle Throttle          `json:"throttle,omitzero"`

	Last         *Signed       `json:"last,omitempty"`
	KeyNumber    uint32        `json:"key_number,omitempty"`   // the highest that a replica has had
	Endorsements []Endorsement `json:"endorsements,omitempty"` // since the last change
}

// Command changes a ledger. One field is set.
type Command struct {
	Propose  *Proposal       `json:"propose,omitempty"`
	Offer    *Offer          `json:"offer,omitempty"`
	Change   *Signed         `json:"order,omitempty"`
	Endorse  *Endorsement    `json:"endorse,omitempty"`
	Throttle *SignedThrottle `json:"throttle,omitempty"`
}

// Proposal replaces the plan, and drops all offers.
type Proposal struct {
	Replaces  uint64   `json:"replaces"` // Ledger.Version
	Plan      *Change  `json:"plan"`     // nil: no change is planned any more
	By        Operator `json:"by"`
	Signature []byte   `json:"signature"`
}

func (p *Proposal) message() []byte { return message("plan", []any{p.Replaces, p.Plan}) }

// Offer says that a member of the planned epoch is ready, and has stored a key for it. The first
// one counts, or a faulty replica could outdate each change before it executes.
type Offer struct {
	Version uint64         `json:"version"` // Ledger.Version
	Key     auth.PublicKey `json:"key"`
}

// Context is what a ledger needs from its service. All replicas have the same at each place in the
// order.
type Context struct {
	Cluster  auth.ClusterID
	Epoch    uint64          // in which the command executes
	Replicas int             // of that epoch
	Clients  []config.Client // with their current keys
}

// The kinds of refusals by Apply. Any other error says that the command is invalid.
var (
	ErrForbidden = errors.New("no operator has signed it, or its sender is not in the plan")
	ErrOutdated  = errors.New("the plan or the epoch has changed meanwhile")
	ErrNotReady  = errors.New("too few replicas of the plan are ready")
	ErrKeyTaken  = errors.New("another member has the key")
)

// Ending returns the change that ends an epoch, or nil.
func (l *Ledger) Ending(epoch uint64) *Signed {
	if l.Last != nil && l.Last.Change.Epoch > epoch {
		return l.Last
	}
	return nil
}

// Planned returns the plan for the epoch after one, or nil.
func (l *Ledger) Planned(epoch uint64) *Change {
	if l.Plan != nil && l.Plan.Epoch > epoch {
		return l.Plan
	}
	return nil
}

// Joiners returns the clients that an epoch admits as newcomers.
func (l *Ledger) Joiners(epoch uint64) (clients []config.Client) {
	if plan := l.Planned(epoch); plan != nil {
		for i := range plan.Replicas {
			if r := &plan.Replicas[i]; r.New {
				clients = append(clients, Joiner(r.Key))
			}
		}
	}
	return clients
}

// Draft returns the plan that changes only the keys. The caller edits its Replicas. clients are
// those of the state.
func (l *Ledger) Draft(now *config.Cluster, by Operator, clients []config.Client) *Change {
	o := &Change{
		Cluster: now.ID, Epoch: now.Epoch.Number + 1, Previous: identify(now.Epoch),
		By: by, Operators: Operators(clients), Endorsements: l.Endorsements,
	}
	for _, r := range now.Replicas {
		o.From = append(o.From, r.Key)
		o.Replicas = append(o.Replicas, Replica{Peer: r.Peer, NFS: r.NFS, Status: r.Status, Listen: r.Listen, Key: r.Key, KeyNumber: r.KeyNumber})
	}
	return o
}

// Propose signs a plan, or with nil its end. signer must have the key of by.
func (l *Ledger) Propose(plan *Change, by Operator, signer Signer) *Proposal {
	p := &Proposal{Replaces: l.Version, Plan: plan, By: by}
	p.Signature = signer.Sign(p.message())
	return p
}

// Next returns the change that follows from the plan and the offers so far. A newcomer's front end
// gets request numbers that no earlier machine can have used up.
func (l *Ledger) Next() (*Change, error) {
	if l.Plan == nil {
		return nil, ErrOutdated
	}
	o, ready := *l.Plan, 0
	o.Replicas = slices.Clone(o.Replicas)
	for i, key := range l.Offers {
		r := &o.Replicas[i]
		if r.New {
			r.KeyNumber = l.KeyNumber + 1
		}
		if key != nil {
			r.Key, ready = *key, ready+1
		} else if r.New {
			return nil, ErrNotReady
		}
	}
	if ready < quorum(len(o.Replicas)) {
		return nil, ErrNotReady
	}
	return &o, o.Check()
}

// Apply returns the ledger after a client's command.
func (l *Ledger) Apply(at Context, from wire.ClientID, c *Command) (*Ledger, error) {
	next := *l
	var err error
	switch {
	case c.Endorse != nil:
		err = next.endorse(at, c.Endorse)
	case c.Throttle != nil:
		err = next.throttle(at, c.Throttle)
	case l.Ending(at.Epoch) != nil:
		err = ErrOutdated
	case c.Propose != nil:
		err = next.propose(at, c.Propose)
	case c.Offer != nil:
		err = next.offer(at, from, c.Offer)
	case c.Change != nil:
		err = next.applyChange(at, c.Change)
	default:
		err = errors.New("the command is empty")
	}
	if err != nil {
		return nil, err
	}
	// The plan is stored again as a change, so it must leave room for that.
	if c.Propose != nil && len(encode(next.Plan)) > EncodedMax/4 {
		return nil, errors.New("the plan is too large")
	}
	return &next, nil
}

func (at Context) isOperator(o Operator) bool { return slices.Contains(Operators(at.Clients), o) }

func (l *Ledger) endorse(at Context, e *Endorsement) error {
	if !at.isOperator(e.By) || !e.authentic(at.Cluster) {
		return ErrForbidden
	}
	if !slices.ContainsFunc(l.Endorsements, func(o Endorsement) bool { return o.By == e.By && o.Of == e.Of }) {
		l.Endorsements = append(slices.Clone(l.Endorsements[max(0, len(l.Endorsements)+1-operatorsMax):]), *e)
	}
	return nil
}

func (l *Ledger) propose(at Context, p *Proposal) error {
	if !at.isOperator(p.By) || !p.By.signed(at.Cluster, p.message(), p.Signature) {
		return ErrForbidden
	}
	if p.Replaces != l.Version {
		return ErrOutdated
	}
	l.Version, l.Plan, l.Offers, l.Throttle = l.Version+1, p.Plan, nil, Throttle{}
	plan := p.Plan
	if plan == nil {
		return nil
	}
	if plan.Cluster != at.Cluster || plan.Epoch != at.Epoch+1 || len(plan.From) != at.Replicas {
		return ErrOutdated
	}
	if err := plan.Check(); err != nil {
		return err
	}
	l.Offers = make([]*auth.PublicKey, len(plan.Replicas))
	clients := slices.Clone(at.Clients)
	for i := range plan.Replicas {
		r := &plan.Replicas[i]
		if !r.New {
			if r.Key != plan.From[i] {
				return fmt.Errorf("replica %d stays, but has another key", i)
			}
			continue
		}
		joiner := Joiner(r.Key)
		if taken(r.Key, plan.From, clients) || slices.ContainsFunc(clients, func(c config.Client) bool { return c.ID == joiner.ID }) {
			return ErrKeyTaken
		}
		clients = append(clients, joiner)
	}
	return nil
}

// taken reports whether a key has a half in common with one of the keys or clients.
func taken(key auth.PublicKey, keys []auth.PublicKey, clients []config.Client) bool {
	shares := func(k auth.PublicKey) bool { return k.Sign == key.Sign || k.Exchange == key.Exchange }
	return slices.ContainsFunc(keys, shares) || slices.ContainsFunc(clients, func(c config.Client) bool { return shares(c.Key) })
}

func (l *Ledger) offer(at Context, from wire.ClientID, o *Offer) error {
	plan := l.Planned(at.Epoch)
	if plan == nil || o.Version != l.Version {
		return ErrOutdated
	}
	id, ok := plan.Place(from)
	if !ok {
		return ErrForbidden
	}
	if first := l.Offers[id]; first != nil {
		if *first != o.Key {
			return ErrOutdated
		}
		return nil
	}
	if _, err := auth.ParsePublicKey(o.Key.Bytes()); err != nil {
		return err
	}
	keys := slices.Clone(plan.From)
	for _, k := range l.Offers {
		if k != nil {
			keys = append(keys, *k)
		}
	}
	if taken(o.Key, keys, append(l.Joiners(at.Epoch), at.Clients...)) {
		return ErrKeyTaken
	}
	l.Offers = slices.Clone(l.Offers)
	l.Offers[id] = &o.Key
	return nil
}

func (l *Ledger) applyChange(at Context, s *Signed) error {
	if !at.isOperator(s.Change.By) || !s.authentic() {
		return ErrForbidden
	}
	if l.Planned(at.Epoch) == nil {
		return ErrOutdated
	}
	want, err := l.Next()
	if err != nil {
		return err
	}
	if s.Change.Digest() != want.Digest() {
		return ErrOutdated
	}
	l.Last = s
	for i := range want.Replicas {
		l.KeyNumber = max(l.KeyNumber, want.Replicas[i].KeyNumber)
	}
	l.Endorsements = slices.DeleteFunc(slices.Clone(l.Endorsements), func(e Endorsement) bool { return slices.Contains(want.Operators, e.Of) })
	return nil
}

// Encode returns the ledger as its service stores it.
func (l *Ledger) Encode() []byte { return encode(l) }

// DecodeLedger is the inverse of Encode. No bytes stand for the zero value.
func DecodeLedger(b []byte) (*Ledger, error) {
	if len(b) == 0 {
		return new(Ledger), nil
	}
	l, err := decode[Ledger](b)
	if err == nil && l.Plan != nil && len(l.Offers) != len(l.Plan.Replicas) {
		err = errors.New("the offers do not match the plan")
	}
	if err != nil {
		return nil, fmt.Errorf("reading the planned change of replicas: %w", err)
	}
	return l, nil
}

// Encode returns the command as a part of an operation.
func (c *Command) Encode() []byte { return encode(c) }

// DecodeCommand is the inverse of Encode.
func DecodeCommand(b []byte) (*Command, error) { return decode[Command](b) }
