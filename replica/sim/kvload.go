package sim

import (
	"bytes"
	"fmt"
	"math/rand/v2"

	"bfsd/replica/wire"
)

// KV is a scenario with a small key-value store: clients read and set a few shared keys.
func KV() Scenario {
	return Scenario{
		Name: "kv",
		New:  newKV, Cached: true,
		Workload: func(rng *rand.Rand, c wire.ClientID, s wire.Slot) Workload {
			return &kvLoad{rng: rng, name: fmt.Sprintf("%d.%d", c, s), reads: rng.IntN(4), token: rng.IntN(2) == 0}
		},
		Rogue: func(rng *rand.Rand) []byte {
			switch rng.IntN(4) {
			case 0:
				return []byte("nonsense")
			case 1:
				return nil
			case 2:
				return kvLarge("s z rogue", 100+rng.IntN(300))
			}
			return fmt.Appendf(nil, "s z%d rogue%d", rng.IntN(2), rng.IntN(1000)) // keys of their own: see kvcheck.go
		},
		Check: checkKV,
	}
}

// kvKeys is the number of keys that correct clients set, besides tokenPlaces.
const kvKeys = 4

type kvLoad struct {
	rng   *rand.Rand
	name  string
	count int
	reads int  // of four operations
	token bool // it moves the token and looks for it
}

// Next implements Workload.
func (l *kvLoad) Next([]byte) (op []byte, readOnly bool) {
	l.count++
	if l.token {
		return l.nextOfToken()
	}
	key := l.rng.IntN(kvKeys)
	switch {
	case l.rng.IntN(4) < l.reads:
		return fmt.Appendf(nil, "g k%d", key), l.rng.IntN(4) > 0
	case l.rng.IntN(12) == 0:
		return []byte("t"), l.rng.IntN(2) == 0 // the service answers it only in order
	case l.rng.IntN(8) == 0:
		return kvLarge(fmt.Sprintf("s k%d %s.%d", key, l.name, l.count), 60+l.rng.IntN(400)), false
	}
	return fmt.Appendf(nil, "s k%d %s.%d", key, l.name, l.count), false
}

// tokenPlaces are the keys between which a token moves: at most one has a value, unless it is set again.
var tokenPlaces = [2]string{"p0", "p1"}

// nextOfToken reads both places one after the other, or sets or moves the token. A move from the empty place loses it.
func (l *kvLoad) nextOfToken() (op []byte, readOnly bool) {
	from := l.rng.IntN(2)
	switch {
	case l.reads > 1:
		return fmt.Appendf(nil, "g %s", tokenPlaces[l.count%2]), true
	case l.rng.IntN(3) == 0:
		return fmt.Appendf(nil, "s %s token", tokenPlaces[from]), false
	}
	return fmt.Appendf(nil, "m %s %s", tokenPlaces[from], tokenPlaces[1-from]), false
}

// kvLarge pads an operation.
func kvLarge(op string, size int) []byte {
	return append([]byte(op), bytes.Repeat([]byte("."), max(0, size-len(op)))...)
}
