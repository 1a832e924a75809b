package sim

import (
	"math/rand/v2"

	"bfsd/replica"
	"bfsd/replica/wire"
)

// Scenario has a replicated service and its clients' operations.
type Scenario struct {
	Name string
	// New makes an empty service. All services of one run must behave alike; one of them is the model for comparing
	// replies.
	New func() replica.Service
	// Workload makes the operations of one slot of a correct client. rng belongs to the slot.
	Workload func(rng *rand.Rand, c wire.ClientID, s wire.Slot) Workload
	// Cached says that the operations are those of KV, so clients can keep caches (leases.go).
	Cached bool
	// Rogue makes an operation of a faulty client.
	Rogue func(rng *rand.Rand) []byte
	// Check adds checks of the correct clients' history to the general ones; nil: none. It returns a description of the
	// failure, or "".
	Check func(history []Operation) string
}

// Workload is the sequence of operations of one slot.
type Workload interface {
	// Next returns the next operation; last is the previous result, nil at first.
	Next(last []byte) (op []byte, readOnly bool)
}

// Operation is an operation of a correct client, with its result. The times are positions in the run, not durations: of
// two events the later one has the larger time.
type Operation struct {
	Client   wire.ClientID
	Slot     wire.Slot
	Number   uint64
	Op       []byte
	ReadOnly bool // invoked as such
	Result   []byte
	Done     bool // the client accepted Result
	Ordered  bool // Result came from ordered replies
	Invoked  int64
	Returned int64
	placed   wire.Seq // the batch with the effects that the client has taken into its cache; 0: it has taken none
	reached  wire.Seq // no replica had executed a later batch when the operation returned
}
