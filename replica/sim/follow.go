package sim

import (
	"encoding/binary"
	"hash/fnv"
	"slices"

	"bfsd/replica/promise"
)

// Some clients of the key-value store follow the group: they answer reads from a copy (package promise). The checkers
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

// follower is a client's copy.
type follower struct {
	u      *user
	rate   float64 // of its clock, compared with the world's
	ledger *promise.Ledger
	epoch  uint64
	values map[string][]byte
	open   bool // it is looked at all the time (glance.go)
}

// boot empties the copy, for a new process.
func (f *follower) boot() {
	f.rate = (f.u.own.Float64() - 0.5) * f.u.w.plan.drift
	f.ledger, f.epoch, f.values = promise.NewLedger(promise.Place{}), 0, make(map[string][]byte)
}

func (f *follower) now() int64 { return f.u.w.now + int64(float64(f.u.w.now)*f.rate) }

func object(key string) promise.Object {
	h := fnv.New64a()
	h.Write([]byte(key))
	return promise.Object(h.Sum64())
}

// touches returns the objects that a change names.
func touches(op []byte) []promise.Object {
	verb, key, value := parseKV(op)
	switch verb {
	case 's':
		return []promise.Object{object(key)}
	case 'm':
		return []promise.Object{object(key), object(string(value))}
	}
	return nil
}

// answer answers a read from the copy, if it may.
func (f *follower) answer(op []byte) (value []byte, ok bool) {
	verb, key, _ := parseKV(op)
	epoch, since, holds := f.u.calls.Follows()
	if holds {
		f.u.w.check.counts(f.u, "promises", f.u.promised)
	}
	if epoch != f.epoch {
		f.epoch = epoch
		clear(f.values)
		f.ledger.Clear(promise.After(since))
	}
	value, ok = f.values[key]
	return value, ok && verb == 'g' && holds && !f.ledger.Changing(object(key))
}

// result takes the result of a call into the copy.
func (f *follower) result(s *session) {
	_, key, _ := parseKV(s.op)
	switch {
	case s.isRead && s.out.Ordered:
		// Its place in the order is not always known.
	case s.isRead:
		if f.ledger.Learn(object(key), s.out.At) {
			f.values[key] = s.out.Result
		}
	default:
		if f.ledger.Done(s.out.Slot, touches(s.op), s.out.At, s.out.Effects != nil) {
			clear(f.values)
			return
		}
		fields, ok := parseEffects(s.out.Effects)
		if !ok {
			f.u.w.fail("client %d: the effects %x are invalid", f.u.id, s.out.Effects)
			return
		}
		for pair := range slices.Chunk(fields, 2) {
			if key := string(pair[0]); f.ledger.Changed(object(key), s.out.At) == promise.Apply {
				f.values[key] = pair[1]
			}
		}
	}
}
