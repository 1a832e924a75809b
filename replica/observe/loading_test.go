package observe

import (
	"testing"

	"bfsd/replica/wire"
)

// The size of a checkpoint comes from the disk and may be wrong.
func TestAWrongSizeOfACheckpointDoesNoHarm(t *testing.T) {
	for _, said := range []uint64{0, 1, 1 << 63, ^uint64(0)} {
		var l Loading
		l.Begin(RejoinLoading, said)
		l.done.Add(5000)
		r := l.Status(wire.ReplicaID(0), "disk").Rejoin
		if r.LoadedBytes != 5000 || r.LeftMs < -1 || said == 1 && r.LeftMs != 0 {
			t.Errorf("%d: %+v", said, r)
		}
		_ = r.String()
	}
}
