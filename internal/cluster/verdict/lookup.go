package verdict

import (
	"errors"
	"net"

	"bfsd/internal/base/resolve"
)

// NameServiceFailed reports whether the error of a request for a status makes a replica Unresolved
// instead of Down. A name that does not exist says something about the replica: its pod may be off.
// So does a failed connection to its last known address.
func NameServiceFailed(err error) bool {
	lookup, failed := errors.AsType[*resolve.Error](err)
	_, dialed := errors.AsType[*net.OpError](err)
	return failed && !dialed && !lookup.NotFound()
}
