//go:build !linux

package pauses

// Clock does not exist here, because Go's monotonic clock may stand still while the machine is suspended.
type Clock struct{}

// NewClock returns nil.
func NewClock(int64) *Clock { return nil }

// Now is never called.
func (*Clock) Now() int64 { return 0 }

// Complete is never called.
func (*Clock) Complete() bool { return false }
