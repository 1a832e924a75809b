//go:build byzantine

package failing

import (
	"testing"

	"bfsd/internal/test/tier"
)

func fail(t testing.TB) {
	t.Fatal("failed with", tier.Seed(t, tier.Drawn(t)), tier.Size(t, 1), tier.Stretch("brief", "full"))
}

func TestFails(t *testing.T) { fail(t) }

func BenchmarkFails(b *testing.B) { fail(b) }
