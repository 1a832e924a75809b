package wire

// Reading is READING: a replica tells a client that its read waits for the disk. The read is slow,
// not lost, and ordering it would not help.
type Reading struct {
	Replica ReplicaID
	Slot    Slot
	Number  uint64
}

// Kind is KindReading.
func (*Reading) Kind() Kind { return KindReading }

// Sender is the replica the message claims to be from.
func (r *Reading) Sender() ReplicaID { return r.Replica }

func (*Reading) check() error { return nil }
