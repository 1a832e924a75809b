package e2e

import (
	_ "embed"
	"fmt"
	"strings"
	"testing"

	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

//go:embed testdata/covers.py
var coversScript string

// The machine whose gateway grants locks from memory, and dies, has the newest kernel in make test-hours.
func TestLocksFromMemoryAreExact(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	prereq.Program(t, "python3")
	_, machines := ownMachines(t, secondKernel())
	second, first := machines[0], machines[1]
	for _, m := range machines {
		m.mount()
		m.run("cat >/mnt/covers.py <<'END'\n" + coversScript + "END")
	}
	program := "python3 -u /mnt/covers.py " + first.Address()
	first.run(fmt.Sprintf("cd /mnt/own; %s $(cat /mnt/gateway.pid) %s >/mnt/out 2>&1 &", program, first.gateway))
	// The second machine ends last, and fails as soon as the first does.
	output := second.run("cd /mnt/own; timeout -s KILL 600 " + program + " 2>&1 || echo failed")
	if strings.HasSuffix(output, "failed") {
		t.Errorf("the second machine:\n%s\nthe first:\n%s", output, first.run("cat /mnt/out"))
	}
	t.Log(output)
}
