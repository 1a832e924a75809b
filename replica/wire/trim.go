package wire

import "fmt"

// Trim is TRIM: the recalls of a client delay others too much, so it is to give up some watches.
type Trim struct {
	Replica ReplicaID
	Life    uint64 // as in a LEASE, like Table
	Table   uint64
	Version uint64 // of the table; each new watch raises it
	Object  uint64 // that of the last recall
	Debt    uint64 // for so many nanoseconds the sender wants to set no new watch
}

// Kind is KindTrim.
func (*Trim) Kind() Kind { return KindTrim }

// Sender is the replica the message claims to be from.
func (t *Trim) Sender() ReplicaID { return t.Replica }

func (*Trim) check() error { return nil }

// Unwatch is UNWATCH, the answer to TRIM: the client relies on no watch of these objects that the
// table had at that version.
type Unwatch struct {
	Client               ClientID
	Life, Table, Version uint64 // of the TRIM
	Objects              []uint64
}

// MaxUnwatched bounds Unwatch.Objects.
const MaxUnwatched = 1 << 14

// Kind is KindUnwatch.
func (*Unwatch) Kind() Kind { return KindUnwatch }

// Origin is the client the message claims to be from.
func (u *Unwatch) Origin() ClientID { return u.Client }

func (u *Unwatch) check() error { return atMost(MaxUnwatched, len(u.Objects), "objects") }

// listing is plain for a message with a list of numbers. It bounds the bytes first, because they can
// decode to eight times their size.
func listing(numbers int, decode func([]byte) (Message, error)) func([]byte) (Message, error) {
	most := 9 * (numbers + 8)
	return func(b []byte) (Message, error) {
		if len(b) > most {
			return nil, fmt.Errorf("%d bytes exceed %d", len(b), most)
		}
		return decode(b)
	}
}
