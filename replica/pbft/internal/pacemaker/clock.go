package pacemaker

// Instant and Duration follow time.Time and time.Duration. The core may not import package time,
// because that would give it a clock.

// Duration is a length of time in nanoseconds.
type Duration int64

// Common durations.
const (
	Microsecond Duration = 1e3
	Millisecond Duration = 1e6
)

// Instant is a reading of the core's monotonic clock. It is a struct, so that two instants cannot be
// added, nor one be used as a Duration. The zero Instant precedes all readings, and means "never".
type Instant struct{ ns int64 }

// At returns the instant at which the core's clock shows so many nanoseconds.
func At(ns int64) Instant { return Instant{ns} }

// Add returns the instant t+d.
func (t Instant) Add(d Duration) Instant { return Instant{t.ns + int64(d)} }

// Sub returns the duration t-u.
func (t Instant) Sub(u Instant) Duration { return Duration(t.ns - u.ns) }

// Before reports whether t is earlier than u.
func (t Instant) Before(u Instant) bool { return t.ns < u.ns }

// After reports whether t is later than u.
func (t Instant) After(u Instant) bool { return t.ns > u.ns }

// IsZero reports whether t means "never".
func (t Instant) IsZero() bool { return t.ns == 0 }

func earlier(t, u Instant) Instant { return Instant{min(t.ns, u.ns)} }
func later(t, u Instant) Instant   { return Instant{max(t.ns, u.ns)} }
