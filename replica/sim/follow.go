package sim

import (
	"encoding/binary"
	"hash/fnv"
	"slices"

	"bfsd/internal/lease"
	"bfsd/replica/promise"
)

// Some clients of the key-value store follow the group: they answer reads from a cache (internal/lease). The checkers
// treat these answers like those of replicas.

// Effects implements replica.FollowedService: the changed keys with their values.
func (s *kvService) Effects(describe bool) (extent promise.Extent, description []byte) {
	switch {
	case s.raised:
		extent = promise.Rules
	case len(s.changed) > 0:
		extent = promise.Objects
	}
	s.raised = false
	if !describe {
		return extent, nil
	}
	description = []byte{0}
	for i, key := range s.changed {
		if i == 0 || key != s.changed[i-1] {
			description = appendField(appendField(description, []byte(key)), s.get(key))
		}
	}
	return extent, description
}

// Changed tells the driver which watches the last operation concerns.
func (s *kvService) Changed() (objects []lease.Object, made int) {
	for _, key := range s.changed {
		objects = append(objects, object(key))
	}
	return objects, 0
}

// Watched tells the driver which watches a read sets.
func (*kvService) Watched(op, _ []byte) []lease.Object {
	if verb, key, _ := parseKV(op); verb == 'g' {
		return []lease.Object{object(key)}
	}
	return nil
}

func appendField(b, field []byte) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(field))), field...)
}

// parseEffects returns the fields of a description: a key, its value, and so on.
func parseEffects(b []byte) (fields [][]byte, ok bool) {
	if len(b) == 0 {
		return nil, false
	}
	for b = b[1:]; len(b) >= 4 && uint64(binary.BigEndian.Uint32(b)) <= uint64(len(b)-4); {
		end := 4 + binary.BigEndian.Uint32(b)
		fields, b = append(fields, b[4:end]), b[end:]
	}
	return fields, len(b) == 0 && len(fields)%2 == 0
}

// breaksPromises reports whether a traitor shows a change that it promised to hold back.
func (n *node) breaksPromises() bool {
	return n.traitor != nil && n.traitor.has[falsePromises] && n.traitor.rng.IntN(2) == 0
}

// follower is a client's cache.
type follower struct {
	u      *user
	rate   float64 // of its clock, compared with the world's
	leases *lease.Client
	values map[lease.Object][]byte
	open   bool // it is looked at all the time (glance.go)
}

// boot empties the cache, for a new process.
func (f *follower) boot() {
	f.rate = (f.u.own.Float64() - 0.5) * f.u.w.plan.drift
	f.values = make(map[lease.Object][]byte)
}

func (f *follower) now() int64 { return f.u.w.now + int64(float64(f.u.w.now)*f.rate) }

func object(key string) lease.Object {
	h := fnv.New64a()
	h.Write([]byte(key))
	return h.Sum64()
}

// touches returns the objects that a change names.
func touches(op []byte) []lease.Object {
	verb, key, value := parseKV(op)
	switch verb {
	case 's':
		return []lease.Object{object(key)}
	case 'm':
		return []lease.Object{object(key), object(string(value))}
	}
	return nil
}

// answer answers a read from the cache, if it may. The simulator runs one thing at a time, so the
// leases need no mutex.
func (f *follower) answer(op []byte) (value []byte, ok bool) {
	verb, key, _ := parseKV(op)
	if !f.leases.Renew() {
		return nil, false
	}
	f.u.w.check.counts(f.u, "promises", f.u.promised)
	o := object(key)
	return f.values[o], verb == 'g' && f.leases.Use(o, f.now()) == lease.Fresh && !f.leases.Changing(o)
}

// result takes the result of a call into the cache.
func (f *follower) result(s *session) {
	_, key, _ := parseKV(s.op)
	switch {
	case s.isRead && s.out.Ordered && s.out.Effects == nil:
		// Its place in the order is not known.
	case s.isRead:
		if take, _ := f.leases.Learn(object(key), s.out.At, s.out.Watch, f.now()); take {
			f.values[object(key)] = s.out.Result
		}
	default:
		if f.leases.Done(s.out.Slot, touches(s.op), s.out.At, s.out.Effects != nil) {
			clear(f.values)
			return
		}
		fields, ok := parseEffects(s.out.Effects)
		if !ok {
			f.u.w.fail("client %d: the effects %x are invalid", f.u.id, s.out.Effects)
			return
		}
		for pair := range slices.Chunk(fields, 2) {
			switch o := object(string(pair[0])); f.leases.Changed(o, s.out.At, s.out.Watch, f.now()) {
			case lease.Apply:
				f.values[o] = pair[1]
			case lease.Missed:
				f.leases.Void(o)
			case lease.Ignore:
			}
		}
	}
}
