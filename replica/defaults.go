package replica

import (
	"bfsd/internal/core/optional"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/lease"
	"bfsd/replica/wire"
)

// fullService stands for Service and all the interfaces that a service may add. The node and the
// driver call it without asking what the service implements: only withDefaults does.
type fullService interface {
	PagedService
	FollowedService
	ElidingService
	WorkService
	EpochService
	MemberService
	RuledService
	optional.Routiner
	optional.Chainer
	optional.Watchable
	optional.Meter
	optional.Timer
	offers() offers
}

// offers is what a service implements itself, for the jobs that do not run at all otherwise.
type offers struct {
	keys, rules, effects, eliding, epochs bool

	trees TreeService                   // nil: it cannot have a store
	forks optional.Forker[PagedService] // nil: operations wait for the disk on the loop
}

// memberLister is what MemberService adds to KeyedService.
type memberLister interface {
	MembersVersion() uint64
	Members() []config.Client
}

// completed implements fullService, and never changes. The parts are embedded one level deeper than
// Service, so that the methods which they all have are not ambiguous.
type completed struct {
	Service
	parts
	own offers
}

// parts are each the service itself, or its defaults.
type parts struct {
	PagedService
	FollowedService
	ElidingService
	WorkService
	EpochService
	KeyedService
	RuledService
	memberLister
	optional.Routiner
	optional.Chainer
	optional.Watchable
	optional.Meter
	optional.Timer
}

func (c *completed) offers() offers { return c.own }

// withDefaults completes a service. An interface counts only if s has all its methods. s must not
// be a fullService, which would seem to implement what its defaults do.
func withDefaults(s Service) fullService {
	c := &completed{Service: s}
	c.own.trees, _ = s.(TreeService)
	c.own.forks, _ = s.(optional.Forker[PagedService])
	d := defaults{s}
	c.PagedService, _ = part[PagedService](s, d)
	c.FollowedService, c.own.effects = part[FollowedService](s, d)
	c.ElidingService, c.own.eliding = part[ElidingService](s, d)
	c.WorkService, _ = part[WorkService](s, d)
	c.EpochService, c.own.epochs = part[EpochService](s, d)
	c.KeyedService, c.own.keys = part[KeyedService](s, d)
	c.RuledService, c.own.rules = part[RuledService](s, d)
	c.memberLister, _ = part[MemberService](s, d)
	c.Routiner, _ = part[optional.Routiner](s, d)
	c.Chainer, _ = part[optional.Chainer](s, d)
	c.Watchable, _ = part[optional.Watchable](s, d)
	c.Meter, _ = part[optional.Meter](s, d)
	c.Timer, _ = part[optional.Timer](s, d)
	return c
}

// part returns s if it implements T, and otherwise the fallback.
func part[T any](s Service, fallback T) (_ T, own bool) {
	if t, ok := s.(T); ok {
		return t, true
	}
	return fallback, false
}

// defaults describe a service with its whole state in memory, the configured clients and keys, and
// no feature levels.
type defaults struct{ Service }

func (defaults) Served(wire.ClientID, []byte, []byte) {}

func (d defaults) ExecutePaged(c wire.ClientID, op []byte, _ wire.Pages, choice []byte) []byte {
	return d.Execute(c, op, choice)
}

func (d defaults) QueryPaged(c wire.ClientID, op []byte, _ bool, _ []byte) (wire.Result, bool) {
	b, ok := d.Query(c, op)
	return wire.NewResult(b), ok
}

func (defaults) Effects(bool) (lease.Extent, []byte) {
	panic("replica: read leases are in use, but the service is no FollowedService")
}

func (defaults) Changed() ([]uint64, int)               { return nil, 0 }
func (defaults) Watched(_, _ []byte) []uint64           { return nil }
func (defaults) KeptResultBytes() int                   { return 0 }
func (defaults) Work([]byte) int                        { return 0 }
func (defaults) Routine([]byte) bool                    { return false }
func (defaults) Follows([]byte) (wire.Slot, uint64)     { return 0, 0 }
func (defaults) EnterEpoch(uint64, int)                 {}
func (defaults) Ending() *epoch.Signed                  { return nil }
func (defaults) KeysVersion() uint64                    { return 0 }
func (defaults) Keys() []auth.ClientKey                 { return nil }
func (defaults) KeyNumber(wire.ClientID) (uint32, bool) { return 0, false }
func (defaults) RefuseKey([]byte) []byte                { return nil }
func (defaults) MembersVersion() uint64                 { return 0 }
func (defaults) Members() []config.Client               { return nil }
func (defaults) FeatureLevel() uint32                   { return 0 }
func (defaults) SupportedLevel() uint32                 { return 0 }
func (defaults) ReadyLevel() uint32                     { return 0 }
func (defaults) AllowLevel(_, _ uint32)                 {}
func (defaults) ChoiceLevel([]byte) uint32              { return 0 }
func (defaults) ChoiceTime([]byte) int64                { return 0 }
func (defaults) Clock() int64                           { return 0 }
