package wire

// Origin is ORIGIN: when the history in the sender's store began (replica/internal/origin). It is
// the first message on a link, which names the sender, and is repeated when the sender knows more.
type Origin struct {
	Time  uint64 // nanoseconds since 1970; 0: the sender does not know
	Exact bool   // otherwise the history may have begun earlier
}

// OriginSince is the first version of the links (package transport) that has ORIGIN.
const OriginSince = 10

// Kind is KindOrigin.
func (*Origin) Kind() Kind { return KindOrigin }

func (*Origin) check() error { return nil }
