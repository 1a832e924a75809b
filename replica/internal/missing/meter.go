package missing

import (
	"slices"
	"sync"

	"bfsd/replica/wire"
)

const (
	// record is how many bytes a link delivers at once.
	record = 16 << 10
	// overtaking is the size of the largest frame that can overtake another one of its sender.
	overtaking = 4*record - 8
	// Bytes trickle if they take trickle times as long as the link needs, and pause more.
	trickle = 4
	pause   = int64(20e6)
	// forgotten is the silence after which a frame counts as lost with its connection.
	forgotten = int64(10e9)
	// Until it is measured, a link is taken to need firstCost for a byte, but only for firstBytes.
	firstCost  = 300
	firstBytes = 4 << 20
	// directMost is how many bytes of clients in a row show that they use no carriers.
	directMost = 16 << 20
)

// Meter watches the large frames that arrive at a replica. All senders share its link, so a frame's
// speed is that of all bytes which arrive beside it. The methods are safe for concurrent use.
type Meter struct {
	mu     sync.Mutex
	total  int64        // bytes
	direct int64        // of those, from clients since the last ones from a replica
	frames []frame      // two of each sender at most
	costs  [][2]float64 // by replica: the nanoseconds for a byte during its last two frames
}

type frame struct {
	from        wire.Principal
	size, got   int
	began, last int64
	since       int64 // its sender has sent one after the other
	before      int64 // Meter.total when it began
}

// NewMeter returns the meter of one of n replicas.
func NewMeter(n int) *Meter { return &Meter{costs: make([][2]float64, n)} }

// Arrived notes that some bytes of a frame have come, after so many earlier ones.
func (m *Meter) Arrived(now int64, from wire.Principal, earlier, bytes, size int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	i := slices.IndexFunc(m.frames, func(f frame) bool { return f.from == from && f.size > overtaking == (size > overtaking) })
	if i < 0 {
		i, m.frames = len(m.frames), append(m.frames, frame{since: now})
	}
	f := &m.frames[i]
	if earlier == 0 || f.size != size {
		if now-f.last > pause {
			f.since = now
		}
		*f = frame{from: from, size: size, since: f.since, began: now, before: m.total}
	}
	f.got, f.last, m.total = earlier+bytes, now, m.total+int64(bytes)
	m.direct += int64(bytes)
	if from.Role == wire.RoleReplica {
		m.direct = 0
	}
	timed := m.total - f.before - record // the first record came before the clock started
	if from.Role != wire.RoleReplica || timed < record/2 {
		return
	}
	costs := &m.costs[from.ID]
	if costs[0] = float64(now-f.began) / float64(timed); f.got == size {
		costs[1] = costs[0]
	}
}

// cost is the time that the link needs for a byte; 0: unknown. f+1 replicas have been at least that
// slow, so faulty ones cannot raise it.
func (m *Meter) cost() float64 {
	all := make([]float64, 0, wire.MaxReplicas)
	for _, c := range m.costs {
		all = append(all, max(c[0], c[1]))
	}
	slices.Sort(all)
	return all[len(all)-1-len(all)/3]
}

// Inflow describes the frames that are arriving, or have just arrived. Those that have stopped or
// trickle count only for Slow.
type Inflow struct {
	Frame int64  // the time that the link needs for the largest
	Run   int64  // the longest time for which one sender has kept sending
	From  uint64 // the set of replicas among the senders
	Slow  bool   // other frames trickle: their senders are faulty, or the link has become slower
	Trip  int64  // the round trip to the peers; 0: unknown
	MiB   int64  // the time that the link has lately needed for one from carriers, even if nothing is arriving; 0: unknown
}

// Inflow describes the present. TCP may pause for a round trip.
func (m *Meter) Inflow(now, trip int64) Inflow {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.frames = slices.DeleteFunc(m.frames, func(f frame) bool {
		return now-f.last > forgotten || f.got == f.size && now-f.last > pause
	})
	in, cost := Inflow{Trip: trip}, m.cost()
	if m.direct < directMost { // otherwise the cost is that of a few old frames, which may have met a stall
		in.MiB = int64(cost * (1 << 20))
	}
	if cost == 0 && m.total < firstBytes {
		cost = firstCost
	}
	for _, f := range m.frames {
		if now-f.began <= pause+trip+int64(trickle*cost*float64(m.total-f.before)) {
			in.Frame = max(in.Frame, int64(cost*float64(min(f.size, wire.MaxOp))))
			in.Run = max(in.Run, now-f.since)
			if f.from.Role == wire.RoleReplica {
				in.From |= 1 << f.from.ID
			}
		} else if f.got < f.size {
			in.Slow = true
		}
	}
	return in
}
