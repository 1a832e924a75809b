package uneven

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"bfsd/replica/config"
)

// A new setting must be drawn, or have a reason here.
func TestEverySettingIsDrawnOrMustBeEqual(t *testing.T) {
	equal := map[string]string{
		"CheckpointInterval": "replicas would sign different checkpoints",
		"MACs":               "replicas would accept different clients",
		"ReadOnly":           "a client would get no quorum for its reads",
		"EarlyPropose":       "it decides what counts as the primary's vote",
		"Duplicates":         "it is part of the first state",
	}
	rng := rand.New(rand.NewPCG(1, 2))
	var drawn config.Cluster
	parts := []any{&drawn.Tunables, &drawn.Optimisations, &drawn.Limits}
	values := map[string]map[any]bool{}
	for range 100 {
		draw(rng, &drawn)
		for _, part := range parts {
			for field, value := range reflect.ValueOf(part).Elem().Fields() {
				if values[field.Name] == nil {
					values[field.Name] = map[any]bool{}
				}
				values[field.Name][value.Interface()] = true
			}
		}
	}
	for name, seen := range values {
		if differs := len(seen) > 1; differs == (equal[name] != "") {
			t.Errorf("%s takes %d values, and its reason to be equal is %q", name, len(seen), equal[name])
		}
	}
}
