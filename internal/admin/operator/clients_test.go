package operator

import (
	"testing"

	"bfsd/replica/config"
)

// A gateway may be called "100", like a room or a rack. "bfsd gateway remove 100" must not remove another one with that number.
func TestAClientsNameComesBeforeANumber(t *testing.T) {
	cluster := &config.Cluster{Clients: []config.Client{{ID: 100, Name: "desk"}, {ID: 101, Name: "100"}, {ID: 102, Name: "lab"}}}
	for text, want := range map[string]string{"100": "100", "101": "100", "102": "lab", "desk": "desk"} {
		if c, err := Client(cluster, text); err != nil || c.Name != want {
			t.Errorf("%s means %+v, %v; want %s", text, c, err, want)
		}
	}
}
