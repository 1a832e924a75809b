// Package replay keeps the answers that repeated calls get: the reply table for the replicas'
// clients, and the duplicate-request cache for NFS clients.
//
// It owns the keys of layout.SessionTag, DupTag and DupAnswerTag. It knows nothing of files, and
// runs no operation.
//
// Start reading at cache.go.
//
// The duplicate-request cache is replicated, and its key is the whole operation (duplicates.go):
// address, the caller's name, transaction id, credentials and arguments, but not the port, which
// may change during a fail-over. It keeps failures too. One machine alone cannot evict others'
// answers; several together can. Two generations for each machine, of which the older is dropped as
// a whole, are much cheaper than a queue with an index.
//
// A front end says on which connection a change arrived, and how many answers the state had given
// before (fsop.Arrival). So the state refuses a change that a frozen or disconnected front end
// delivers after its answer was forgotten, and tells a repeated call from one of a program that
// reuses its transaction ids. These are positions, not times: they need no agreement on clocks.
package replay
