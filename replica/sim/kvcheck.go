package sim

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// checkKV passes the history of the correct clients to an independent linearizability checker (Horn and Kroening,
// "Faster linearizability checking via P-compositionality", FORTE '15). Each key is a register, except the two between
// which a token moves: those are one object. Faulty clients use keys of their own, so they write to none of these.
func checkKV(history []Operation) string {
	byObject := make(map[string][]porcupine.Operation)
	for _, op := range history {
		verb, key, value := parseKV(op.Op)
		if verb != 'g' && verb != 's' && verb != 'm' {
			continue
		}
		returned := op.Returned
		if !op.Done { // its client was removed: it may take effect at any time, or never
			if verb == 'g' {
				continue
			}
			returned = math.MaxInt64
		}
		object, place := key, 0
		if key == tokenPlaces[0] || key == tokenPlaces[1] {
			object, place = "token", slices.Index(tokenPlaces[:], key)
		}
		byObject[object] = append(byObject[object], porcupine.Operation{
			ClientId: int(op.Client)<<8 | int(op.Slot), Input: registerOp{verb, place, string(value), !op.Done}, Output: string(op.Result),
			Call: op.Invoked, Return: returned,
		})
	}
	model := porcupine.Model{
		Init: func() any { return registers{} },
		Step: func(state, input, output any) (bool, any) {
			in, next := input.(registerOp), state.(registers)
			old := next[in.place]
			switch in.verb {
			case 's':
				next[in.place] = in.value
			case 'm':
				next = registers{}
				next[1-in.place] = old
			}
			return in.unknown || output.(string) == old, next
		},
	}
	for _, object := range slices.Sorted(maps.Keys(byObject)) {
		if porcupine.CheckOperationsTimeout(model, byObject[object], 10*time.Second) == porcupine.Illegal {
			return fmt.Sprintf("the history of %q is not linearizable (%d operations)", object, len(byObject[object]))
		}
	}
	return ""
}

// registers holds the values of an object: one, or a token's two places.
type registers [2]string

// registerOp is an operation on a register; every kind returns the previous value.
type registerOp struct {
	verb    byte // as in kv.go
	place   int
	value   string
	unknown bool // no client has the result
}
