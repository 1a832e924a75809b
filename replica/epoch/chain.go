package epoch

import (
	"errors"
	"fmt"
	"slices"

	"bfsd/replica/config"
)

// Chain is a member's cluster.toml together with the links that it has. It is immutable.
type Chain struct {
	now   *config.Cluster
	links []*Link // without gaps; the last leads to now
}

// ErrUntrusted says that a change's operator or replicas are unknown to a member. The change may be
// forged, or the member's file may lack keys that were changed by editing files.
var ErrUntrusted = errors.New("cluster.toml does not have the keys that signed it")

// Begin returns the chain of a member that has only its file.
func Begin(file *config.Cluster) *Chain { return &Chain{now: file} }

// Cluster returns the file with the replicas of the newest epoch. It must not be changed.
func (c *Chain) Cluster() *config.Cluster { return c.now }

// Epoch returns the number of the newest epoch.
func (c *Chain) Epoch() uint64 { return c.now.Epoch.Number }

// Links returns the links in order. They must not be changed.
func (c *Chain) Links() []*Link { return c.links }

// Missing returns how many of the first links the chain lacks, because the file is of a later epoch.
// The member needs them only to pass them on.
func (c *Chain) Missing() uint64 { return c.Epoch() - uint64(len(c.links)) }

// Operators returns those whom the member trusts with the next change.
func (c *Chain) Operators() []Operator {
	all := Operators(c.now.Clients)
	if n := len(c.links); n > 0 {
		all = append(all, c.links[n-1].Change.Operators...)
	}
	return all
}

func (c *Chain) follows(o *Change) error {
	if o.Cluster != c.now.ID || o.Epoch != c.Epoch()+1 || o.Previous != identify(c.now.Epoch) || len(o.From) != c.now.N() {
		return fmt.Errorf("it does not follow epoch %d of cluster %v", c.Epoch(), c.now.ID)
	}
	return nil
}

func (c *Chain) trusts(o *Change) bool {
	trusted := c.Operators()
	return slices.ContainsFunc(o.Sponsors(), func(s Operator) bool { return slices.Contains(trusted, s) })
}

// Agrees says why this member must make no offer for a plan: it might refuse the link, or the
// replicas might be unable to seal it.
func (c *Chain) Agrees(plan *Change) error {
	if err := c.follows(plan); err != nil {
		return err
	}
	for i := range c.now.Replicas {
		if plan.From[i] != c.now.Replicas[i].Key {
			return fmt.Errorf("the operator's cluster.toml has another key for replica %d", i)
		}
	}
	if !c.trusts(plan) {
		return ErrUntrusted
	}
	return nil
}

// Extend returns the chain with a link from anybody: the next one, or the last of those that are
// Missing. For one that it has, it returns c.
func (c *Chain) Extend(l *Link) (*Chain, error) { return c.add(l, false) }

// Restore is Extend for a link that this member has verified or sealed before. Its file may have
// got other keys since.
func (c *Chain) Restore(l *Link) (*Chain, error) { return c.add(l, true) }

func (c *Chain) add(l *Link, own bool) (next *Chain, err error) {
	switch e := l.Change.Epoch; {
	case e > c.Epoch():
		next, err = c.forward(l, own)
	case e > c.Missing():
		return c, nil
	default:
		next, err = c.backward(l)
	}
	if err != nil {
		return nil, fmt.Errorf("the change to epoch %d is refused: %w", l.Change.Epoch, err)
	}
	return next, nil
}

func (c *Chain) forward(l *Link, own bool) (*Chain, error) {
	if err := c.follows(&l.Change); err != nil {
		return nil, err
	}
	if err := l.Check(); err != nil {
		return nil, err
	}
	if known := c.knownSeals(l); !own && (known <= c.now.F() || !c.trusts(&l.Change)) {
		return nil, ErrUntrusted
	}
	now := *c.now
	now.Epoch, now.Replicas = l.Begins(), Entries(l.Change.Replicas)
	return &Chain{&now, append(slices.Clip(c.links), l)}, nil
}

// knownSeals needs a link that follows the chain, and has passed Check.
func (c *Chain) knownSeals(l *Link) (known int) {
	for _, s := range l.Seals {
		if l.Change.From[s.Replica] == c.now.Replicas[s.Replica].Key {
			known++
		}
	}
	return known
}

// Sealed reports whether a quorum of the keys that this member knows has sealed the next link,
// whoever has signed it. That alone is no reason for trust, because old keys may be stolen.
func (c *Chain) Sealed(l *Link) bool {
	return c.follows(&l.Change) == nil && l.Check() == nil && c.knownSeals(l) >= c.now.Quorum()
}

// backward needs no trust in keys, because a digest names each earlier link.
func (c *Chain) backward(l *Link) (*Chain, error) {
	want := identify(c.now.Epoch)
	if len(c.links) > 0 {
		want = c.links[0].Change.Previous
	}
	if l.Change.Epoch != c.Missing() || identify(l.Begins()) != want {
		return nil, fmt.Errorf("it is not the one that led to epoch %d", c.Missing())
	}
	if err := l.Check(); err != nil {
		return nil, err
	}
	return &Chain{c.now, append([]*Link{l}, c.links...)}, nil
}
