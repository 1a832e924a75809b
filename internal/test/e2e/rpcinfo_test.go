package e2e

import (
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// rpcinfo -p lists a server's programs. It needs an entry for the port mapper itself, first.
func TestRpcinfoListsThePrograms(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	s := harness.NewSite(t)
	s.Start("plain", "--nfs", s.Addr(harness.Port), "--rpcbind", "serve")
	out, err := s.Program(t.Context(), "rpcinfo", "-p", s.Host()).CombinedOutput()
	if err != nil {
		t.Fatalf("rpcinfo -p: %v: %s", err, out)
	}
	for _, program := range []string{"100000", "100003", "100005", "100021", "100024"} {
		if !strings.Contains(string(out), program) {
			t.Errorf("rpcinfo -p does not list program %s:\n%s", program, out)
		}
	}
}
