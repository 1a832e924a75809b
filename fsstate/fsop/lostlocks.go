package fsop

import "strconv"

// LevelLostLocks is the level from which a client without a lease cannot change a file whose lock
// it has lost by its silence (lock/lost.go). Caches are not concerned.
const LevelLostLocks FeatureLevel = 11

// GatewayVia returns the LockClient.Via of the clients on a gateway's own machine.
func GatewayVia(gateway FrontEnd) string { return "gateway-" + strconv.FormatUint(uint64(gateway), 10) }
