// The hybrid key exchange takes a third of a TLS handshake, and worlds have many.
//
//go:debug tlsmlkem=0

package world

import (
	"fmt"
	"os"
	"runtime/debug"
	"testing"

	"bfsd/internal/test/tier"
)

// TestMain collects garbage less often: a world's memory is mostly garbage, and that takes a fifth off its processor time.
func TestMain(m *testing.M) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	os.Exit(m.Run())
}

// TestWorlds runs BFSD_SIZE worlds, beginning with BFSD_SEED. With a seed alone it runs that one.
func TestWorlds(t *testing.T) {
	first, count := tier.Seed(t, 0), 1
	if first == 0 {
		first, count = 1, tier.Stretch(tier.Pick(3, 15), 1000)
	}
	for i := range uint64(tier.Size(t, count)) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			t.Parallel()
			live(t, first+i, (*life).run)
		})
	}
}
