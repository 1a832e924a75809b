package fsop

import "encoding/binary"

// Arrival describes how a call that may change something reached a front end, from LevelData on. It
// precedes the encoded operation and is not part of it, so a retransmission has the same operation,
// even through another front end.
type Arrival struct {
	// Seen is a Position that the front end knew before the client sent the call. A call is refused
	// as late if newer answers to its machine have been evicted. It may have been executed already,
	// through another front end, while this one was frozen or cut off, and newer changes may have
	// followed.
	Seen uint64
	// Conn is the connection by which the call came.
	Conn Conn
	// First is the transaction id of the first call on that connection.
	First uint32
	// Past says that the client had received the answer to that first call before it sent this one.
	Past bool

	// Client is the client with a lease that made the call, from LevelFences on; earlier levels
	// refuse the operation. It stands for Op.Machine in the duplicate-request cache, because a
	// session outlives an address. Its Name is "" for other calls.
	Client LockClient
	// Fenced refuses the operation with ENOTHELD unless the client's Owner (LockOwner.SVID) holds a
	// lock on the file.
	Fenced bool
	Owner  uint32
	// Cover is the number of a cover of the client that counts as Owner's lock; 0: none does. With
	// WantsCover, a Lock takes that cover instead if it can. Levels below LevelCovers refuse an
	// operation that has a number.
	Cover      uint16
	WantsCover bool

	// Pipeline may be nil. Levels below LevelSpace refuse an operation that has one.
	Pipeline *Pipeline
	// Order may be nil, and replaces Pipeline. Levels below LevelOrder refuse an operation that has one.
	Order *Order
}

// Conn names a connection: random bytes, which the front end chooses and keeps from clients, then
// the client's port. Handles of new files are derived from these names, so clients cannot compute
// them. Bytes 8 to 11 are equal in a series of connections, and 12 and 13 count its runs
// (LaterRunThan).
type Conn [16]byte

// Port returns the client's port.
func (c Conn) Port() uint16 { return binary.BigEndian.Uint16(c[14:]) }

// Answer precedes the result of an operation that came with an Arrival.
type Answer struct {
	Position uint64 // how many answers to changes the state has ever cached: it never decreases
	Late     bool   // the operation was refused, because the answer to its call may have been evicted
}

// arrivalMark begins an arrival and an answer. msgpack never uses this byte, so levels without
// arrivals refuse the operation. ClientMark begins an arrival with a client instead. Fenced (1),
// Owner (4), Via and Name follow, each name after a byte with its length. After coverMark, Cover (2)
// and WantsCover (1) precede the names.
const (
	arrivalMark = 0xc1
	ClientMark  = 0xc2
	coverMark   = 0xc8
	arrivalLen  = 1 + 8 + len(Conn{}) + 4 + 1
	answerLen   = 1 + 8 + 1
)

// AppendArrival appends a, which precedes the encoded operation. It may be nil.
func AppendArrival(b []byte, a *Arrival) []byte {
	if a == nil {
		return b
	}
	if a.Order != nil {
		b = a.Order.appendTo(b)
		if a.Order.Sorted {
			b = append(b, sortedMark)
		}
	} else {
		b = a.Pipeline.appendTo(b)
	}
	mark := a.mark()
	b = binary.BigEndian.AppendUint64(append(b, mark), a.Seen)
	b = binary.BigEndian.AppendUint32(append(b, a.Conn[:]...), a.First)
	if b = append(b, Flag(a.Past)); mark == arrivalMark {
		return b
	}
	b = binary.BigEndian.AppendUint32(append(b, Flag(a.Fenced)), a.Owner)
	if mark == coverMark {
		b = append(binary.BigEndian.AppendUint16(b, a.Cover), Flag(a.WantsCover))
	}
	return AppendShort(AppendShort(b, a.Client.Via), a.Client.Name)
}

func (a *Arrival) mark() byte {
	switch {
	case a.Client.Name == "":
		return arrivalMark
	case a.Cover == 0:
		return ClientMark
	}
	return coverMark
}

// CutArrival splits an operation from its arrival, nil if it has none.
func CutArrival(op []byte) (a *Arrival, rest []byte) {
	call, rest := splitArrival(op)
	if call == nil {
		return nil, op
	}
	a = decodeCall(call)
	switch op[0] {
	case orderMark:
		a.Order = decodeOrder(op)
	case pipelineMark:
		a.Pipeline = &Pipeline{Earlier: make([]Range, op[1])}
		cutPipeline(op, a.Pipeline.Earlier)
	}
	return a, rest
}

// cutPlace returns what follows an order or a pipeline; op if it begins with neither.
func cutPlace(op []byte) []byte {
	if hasOrder(op) {
		return op[orderLen+int(Flag(isSorted(op))):]
	}
	return cutPipeline(op, nil)
}

// splitArrival checks an arrival, and returns its part after the order or pipeline; nil and op if there is
// none. It allocates nothing, because replicas look behind each arrival several times.
func splitArrival(op []byte) (call, rest []byte) {
	bare := cutPlace(op)
	call, rest = cutCall(bare)
	if call == nil {
		return nil, op
	}
	// Only writes and the probe have either, so EncodedWork judges other kinds alike at all levels.
	if kind, _ := peekBareKind(rest); len(bare) < len(op) && kind != KindWrite && kind != KindGetAttr {
		return nil, op
	}
	return call, rest
}

// ArrivalInForce reports whether a feature level knows the form of an arrival.
func ArrivalInForce(level FeatureLevel, a *Arrival) bool {
	switch {
	case a.Cover != 0:
		return level >= LevelCovers
	case a.Order != nil && a.Order.Sorted:
		return level >= LevelSorted
	case a.Order != nil:
		return level >= LevelOrder
	case a.Pipeline != nil:
		return level >= LevelSpace
	case a.Client.Name != "":
		return level >= LevelFences
	}
	return level >= LevelData
}

// clientAt is where the client's two names begin in a call with ClientMark, and coveredAt with
// coverMark.
const (
	clientAt  = arrivalLen + 5
	coveredAt = clientAt + 3
)

// cutCall is splitArrival without the order or pipeline.
func cutCall(op []byte) (call, rest []byte) {
	if len(op) >= arrivalLen && op[0] == arrivalMark {
		return op[:arrivalLen], op[arrivalLen:]
	}
	switch {
	case len(op) >= clientAt && op[0] == ClientMark:
		rest = op[clientAt:]
	case len(op) >= coveredAt && op[0] == coverMark && binary.BigEndian.Uint16(op[clientAt:]) != 0: // ArrivalInForce needs the number
		rest = op[coveredAt:]
	default:
		return nil, op
	}
	_, rest, _ = cutShortBytes(rest)
	name, rest, _ := cutShortBytes(rest)
	if len(name) == 0 {
		return nil, op
	}
	return op[:len(op)-len(rest)], rest
}

// decodeCall takes a result of cutCall.
func decodeCall(b []byte) *Arrival {
	a := &Arrival{Seen: binary.BigEndian.Uint64(b[1:]), First: binary.BigEndian.Uint32(b[25:]), Past: b[29] != 0}
	copy(a.Conn[:], b[9:])
	if b[0] == arrivalMark {
		return a
	}
	a.Fenced, a.Owner = b[arrivalLen] != 0, binary.BigEndian.Uint32(b[arrivalLen+1:])
	names := b[clientAt:]
	if b[0] == coverMark {
		a.Cover, a.WantsCover = binary.BigEndian.Uint16(names), names[2] != 0
		names = b[coveredAt:]
	}
	a.Client.Via, names, _ = CutShort(names)
	a.Client.Name, _, _ = CutShort(names)
	return a
}

// CutAnswer splits a result from its answer, nil if it has none because the level in force knows no
// arrivals.
func CutAnswer(b []byte) (a *Answer, result []byte) {
	if !hasAnswer(b) {
		return nil, b
	}
	return &Answer{Position: binary.BigEndian.Uint64(b[1:]), Late: b[9] != 0}, b[answerLen:]
}

func hasAnswer(result []byte) bool { return len(result) >= answerLen && result[0] == arrivalMark }

// Flag encodes a boolean as 0 or 1.
func Flag(set bool) byte {
	if set {
		return 1
	}
	return 0
}

// AppendShort appends the length of a string of up to 255 bytes, and the string.
func AppendShort(b []byte, s string) []byte { return append(append(b, byte(len(s))), s...) }

// CutShort splits a string that AppendShort appended from b.
func CutShort(b []byte) (s string, rest []byte, ok bool) {
	text, rest, ok := cutShortBytes(b)
	return string(text), rest, ok
}

func cutShortBytes(b []byte) (text, rest []byte, ok bool) {
	if len(b) == 0 || len(b)-1 < int(b[0]) {
		return nil, nil, false
	}
	n := 1 + int(b[0])
	return b[1:n], b[n:], true
}

// WithAnswer is the inverse of CutAnswer.
func WithAnswer(a Answer, result []byte) []byte {
	b := make([]byte, 0, answerLen+len(result))
	b = binary.BigEndian.AppendUint64(append(b, arrivalMark), a.Position)
	return append(append(b, Flag(a.Late)), result...)
}
