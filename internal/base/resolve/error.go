package resolve

import (
	"errors"
	"fmt"
	"net"
	"time"
)

// Error is a look-up that failed or was slow.
type Error struct {
	Host string
	Took time.Duration // so far, if it still runs
	Err  error         // usually a *net.DNSError; nil if the look-up is only slow
}

// NotFound reports whether the name service says that there is no such name. Otherwise the fault
// lies with the name service, and the name may well be right.
func (e *Error) NotFound() bool { return isNotFound(e.Err) }

func (e *Error) Error() string {
	took := e.Took.Round(100 * time.Millisecond)
	if e.Err == nil {
		return fmt.Sprintf("looking up %s takes %v", e.Host, took)
	}
	why := e.Err.Error()
	if dns, ok := errors.AsType[*net.DNSError](e.Err); ok {
		why = dns.Err // without the name again
		if dns.Server != "" {
			why += " (name server " + dns.Server + ")"
		}
	}
	if e.Took < slowAfter {
		return fmt.Sprintf("looking up %s: %s", e.Host, why)
	}
	return fmt.Sprintf("looking up %s failed after %v: %s", e.Host, took, why)
}

func (e *Error) Unwrap() error { return e.Err }
