// Package store keeps a replica's durable data: the protocol's log, written before the messages that depend on it are
// sent, and the last stable checkpoint of the state. It handles bytes, sequence numbers and digests; the meaning of
// records belongs to the protocol (replica/pbft) and that of pages to the service.
//
// Whole pages lie in the blocks of one file (blocks.go). A Pebble database holds everything else, in these key ranges:
//
//	b ‖ key            the state that the log starts from, until there is a checkpoint
//	d                  present if the store may lack something that its replica promised (Condition)
//	e                  the end of the log: the number of the next record
//	f                  the format, and the rules that a build must support to open the store
//	i                  the store's identity: a random number, also in the high-water mark
//	k                  whether the bitmap may have blocks without a place (tidy.go)
//	l ‖ n              a part of the bitmap of the checkpoint's blocks
//	m                  the checkpoint's metadata: sequence number, root, certificate
//	n                  the approximate size of its pages in bytes
//	o                  the owner
//	r ‖ seq ‖ n        a log record of batch seq; n numbers all records, so that a restart replays them in the order of
//	                   writing. seq 0: belongs to no batch (views)
//	r ‖ seq ‖ n ‖ 1    one whose pages lie in blocks (logblocks.go)
//	s ‖ key            one page of the checkpointed state
//	t                  the checkpoint that the index belongs to, and the root of the index
//	t ‖ key            a record of the index (index.go); release 0.3 has the summaries of pages here (summary.go)
//	u ‖ key            the place of a page that lies in a block (places.go)
//
// A new checkpoint appears atomically (checkpoint.go): the pages changed since the last one, and the metadata. So after
// any crash the pages match the root in the metadata. Obsolete records are deleted in the same step or right after it.
// Only a large state transfer replaces the pages in several steps (Update); the root of the index then differs from that in the metadata.
//
// The high-water mark (highwater.go), a file beside the database, says how far the log was durable. Pebble truncates a
// log with an invalid tail, as every crash leaves it, and cannot tell an unsynced tail from a synced one that is damaged.
// A replica that has forgotten votes must not continue as if it had never sent them.
//
// Start reading at Store, then Condition.
package store
