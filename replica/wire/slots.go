package wire

// Slots is SLOTS: a replica tells a client which slots it serves. It precedes the answer to a
// LastNumberQuestion.
type Slots struct {
	Replica ReplicaID
	Served  uint32 // the replica takes requests in the slots below this
	Used    uint32 // of those, the ones below this stay in service, because the state shows their use
}

// MaxSlots is the largest client_slots.
const MaxSlots = 4096

// Kind is KindSlots.
func (*Slots) Kind() Kind { return KindSlots }

// Sender is the replica the message claims to be from.
func (s *Slots) Sender() ReplicaID { return s.Replica }

func (*Slots) check() error { return nil }
