package exports

import (
	"slices"

	"bfsd/replica/config"
)

// ThroughReplicas reports whether some export can be used at a replica's own NFS address.
func ThroughReplicas(exports []config.Export) bool {
	return slices.ContainsFunc(exports, func(e config.Export) bool {
		return len(e.FrontEnds) == 0 || slices.ContainsFunc(e.FrontEnds, config.IsReplica)
	})
}
