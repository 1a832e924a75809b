package lint

import (
	"os/exec"
	"testing"

	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

func TestTheWorkflowIsValid(t *testing.T) {
	tier.Check(t)
	cmd := exec.CommandContext(t.Context(), prereq.Program(t, "actionlint"), ".github/workflows/ci.yml", ".github/workflows/command.yml")
	cmd.Dir = "../../.."
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("actionlint: %v\n%s", err, out)
	}
}
