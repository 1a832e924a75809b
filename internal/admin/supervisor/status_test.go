package supervisor

import (
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

func TestTheStatusPageStaysOnLoopbackWhenFilesAreShared(t *testing.T) {
	addr, err := new(Cluster).statusAddress(t.Context(), "0.0.0.0")
	kit.Must(t, err)
	if !strings.HasPrefix(addr, "127.0.0.1:") {
		t.Errorf("the status page is at %s", addr)
	}
}
