// Package sizing relates the size of a file system to the memory and disk that its replicas need.
// Defaults, warnings and the replicas' votes all use these estimates, so they agree. It knows no
// running replica. Start reading at memory.go or disk.go.
package sizing

import (
	"bfsd/replica/config"
)

// Limits are the limits of a file system if this machine runs so many replicas, with their stores
// below dir. With maxBytes 0, the size fits the machine.
func Limits(maxBytes, maxFiles uint64, replicas int, dir string, d config.Durability) config.Limits {
	limits := config.DefaultLimits()
	limits.MaxBytes, limits.MaxInodes = maxBytes, maxFiles
	switch {
	case limits.MaxBytes != 0:
	case d == config.Memory:
		limits.MaxBytes = sizeHere(replicas)
	default: // on a small disk the replicas vote for a lower limit, which rises when space is freed
		limits.MaxBytes = max(sizeOnDisk(dir, replicas), sizeHere(replicas))
	}
	return limits
}
