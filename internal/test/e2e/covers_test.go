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
	program := "timeout -s ABRT 150 python3 -X faulthandler /mnt/covers.py " + first.Address()
	first.run(fmt.Sprintf("mkfifo /mnt/ended; cd /mnt/own; (%s $(cat /mnt/gateway.pid) %s || echo failed; echo >/mnt/ended) >/mnt/out 2>&1 &", program, first.gateway))
	complaints := second.run("cd /mnt/own; " + program + " 2>&1 || echo failed")
	complaints += first.run("read -r _ </mnt/ended; cat /mnt/out; dmesg | grep -i 'lost.*lock' || true")
	if strings.TrimSpace(complaints) != "" {
		t.Error(complaints)
	}
}
