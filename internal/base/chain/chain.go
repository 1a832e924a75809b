// Package chain links requests of one client that should execute in order, although they are in
// flight together. A request's operation names the one before it, and the primary proposes it after
// that one (replica/pbft/chains.go).
package chain

import (
	"context"
	"sync"
	"time"
)

// Name identifies a request among those of its client. The number 0 names none.
type Name struct {
	Slot   uint32
	Number uint64
}

// Stage is how far a call has come.
type Stage uint8

// The stages, in their order.
const (
	Waiting Stage = iota
	// Begun means that the call has a slot and room on the connections. Only then may the next call take
	// these, or it could wait for a request that it has left no room for.
	Begun
	Ended // with a result or without
)

// Link is a call as the next one in its chain sees it. The zero value is Waiting. All methods but Await
// and Watch accept a nil Link.
type Link struct {
	mu      sync.Mutex
	stage   Stage
	name    Name
	end     time.Time
	changed chan struct{} // closed at the next stage; nil while nobody waits
	wake    func()        // see Watch
	large   *Link         // the last call of the chain up to this one with a large request; nil: none is in flight
}

// Follow precedes Begin. before is the call that this one follows, or nil.
func (l *Link) Follow(before *Link, isLarge bool) {
	if l == nil {
		return
	}
	large := l
	if !isLarge {
		large = before.LargeInFlight()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.large = large
}

// LargeInFlight returns the last call of the chain up to this one with a large request, unless that has ended.
func (l *Link) LargeInFlight() *Link {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	large := l.large
	l.mu.Unlock()
	if large.Name().Number == 0 {
		return nil
	}
	return large
}

// Begin records the name of the call's request.
func (l *Link) Begin(name Name) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.name = name
	l.reach(Begun)
}

// End records when the call has ended.
func (l *Link) End(now time.Time) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.name, l.end = Name{}, now
	l.reach(Ended)
	if l.wake != nil {
		l.wake()
	}
}

func (l *Link) reach(s Stage) {
	l.stage = s
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}

// Name returns what the next request should follow: none unless the call is in flight.
func (l *Link) Name() Name {
	if l == nil {
		return Name{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.name
}

// Await returns when the call has reached a stage, or ctx has ended.
func (l *Link) Await(ctx context.Context, s Stage) error {
	for changed := l.before(s); changed != nil; changed = l.before(s) {
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// before returns the signal of the next stage, or nil if the call has reached s.
func (l *Link) before(s Stage) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stage >= s {
		return nil
	}
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return l.changed
}

// Watch returns when the call ended, if it has. Otherwise End calls wake, which must not block, and
// replaces that of an earlier Watch.
func (l *Link) Watch(wake func()) (at time.Time, ended bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wake = wake
	return l.end, l.stage == Ended
}
