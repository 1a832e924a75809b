package worlds

import (
	"fmt"
	"testing"
	"time"

	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

// The primary fails while large writes fill the links. Another gateway then makes a small write.
func TestAPrimaryThatFailsOnFullLinksIsReplaced(t *testing.T) {
	tier.Long(t)
	kill := func(w *world.World) { w.Replicas[0].Kill() }
	hang := func(w *world.World) {
		setLines(w, w.Replicas[0].Machine, func(l *simnet.Line) { l.Cut = true })
	}
	for _, k := range []struct {
		name  string
		fail  func(*world.World)
		mbits float64
		most  time.Duration
	}{
		{"is killed", kill, 100, time.Second},
		{"hangs", hang, 1000, time.Second},
		{"hangs", hang, 100, 1500 * time.Millisecond},
		{"hangs", hang, 20, 4 * time.Second},
	} {
		t.Run(fmt.Sprintf("%s at %v Mbit", k.name, k.mbits), func(t *testing.T) {
			load := writers{mbits: k.mbits, gateways: 1, inFlight: 8, lasts: time.Duration(800 / k.mbits * float64(time.Second))}
			load.run(t, func(w *world.World) {
				other := open(w, 1, "small")
				time.Sleep(load.lasts * 3 / 4)
				k.fail(w)
				failed := time.Now()
				w.Must(other.mount.WriteAt(w.Context(), other.handle, 0, []byte("text")))
				took := time.Since(failed)
				t.Logf("a small write takes %v", took)
				if took > k.most {
					t.Errorf("want %v at most", k.most)
				}
			})
		})
	}
}
