package lease

import "bfsd/replica/wire"

const (
	term = int64(1000)
	peer = wire.ClientID(101)
)

// promising makes the Grantor of a new replica whose clients watch everything.
func promising(now int64, send func(wire.ClientID, *wire.Promise)) *Grantor {
	g := NewGrantor(term, now, 0, func(to wire.ClientID, m wire.Message) { send(to, m.(*wire.Promise)) })
	g.First(now)
	return g
}
