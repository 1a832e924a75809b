package fsop

import "encoding/binary"

// LevelRuns is the level from which a call of a program's later run is never taken for a
// retransmission. Caches are not concerned.
const LevelRuns FeatureLevel = 11

// LaterRunThan reports whether one front end has seen both connections begin with the same call,
// and the client finish the other one before this one began.
func (c Conn) LaterRunThan(other Conn) bool {
	sameSeries := [4]byte(c[8:]) == [4]byte(other[8:])
	return sameSeries && int16(binary.BigEndian.Uint16(c[12:])-binary.BigEndian.Uint16(other[12:])) > 0
}
