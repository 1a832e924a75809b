// Package cache answers a front end's reads from its memory, under read leases with watches
// (replica/lease). It knows neither NFS nor how operations reach the replicas. Start with cache.go.
//
// # Reasons
//
// The cache is filled by what users ask for, not by a transfer of the whole state: it costs nothing at
// the start, fits any number of files, and gives a front end's key no more than it could read anyway.
// Replicas describe the effects of changes, so the cache never executes operations, and different
// releases cannot disagree about them.
//
// Large files are read ahead (ahead.go). Kernel clients ask for one or two pieces at a time, so the
// network to the replicas would be idle while a piece goes on to the client. Nothing is read ahead
// of a file that others keep changing.
//
// The pages of a large file stay once they are read (pages.go), as its parts and under its watch.
// Written data do not: the writer's kernel has them, and an upload would displace what others read.
// Nor do those of a scan that exceeds the cache (behind.go).
package cache
