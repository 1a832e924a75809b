package wire

// Rules is RULES: the sender's progress towards a newer feature level (replica/level.go). Each number is a
// level; none exceeds the one before it, and none falls while the sender runs. Only links of version 3 carry it.
type Rules struct {
	Replica   ReplicaID
	Supported uint32 // the newest level that the sender's build can execute
	Bound     uint32 // all replicas support this, and the sender's store refuses builds that do not
	Agreed    uint32 // all replicas are bound to this
}

// Kind is KindRules.
func (*Rules) Kind() Kind { return KindRules }

// Sender is the replica the message claims to be from.
func (r *Rules) Sender() ReplicaID { return r.Replica }

func (r *Rules) check() error { return nil }
