package wire

// Slots is SLOTS: the replica takes requests in the slots below Count. It precedes the answer to a
// LastNumberQuestion.
type Slots struct {
	Replica ReplicaID
	Count   uint32
}

// Kind is KindSlots.
func (*Slots) Kind() Kind { return KindSlots }

// Sender is the replica the message claims to be from.
func (s *Slots) Sender() ReplicaID { return s.Replica }

func (*Slots) check() error { return nil }
