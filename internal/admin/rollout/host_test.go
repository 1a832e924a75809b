package rollout

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

func TestARebootDoesNotStartAReplicaThatWasSetAside(t *testing.T) {
	dir := t.TempDir()
	kit.Write(t, filepath.Join(dir, ".bfsd-deploy/replica-0/bfsd"), "#!/bin/sh\necho $1", 0o755)
	script := strings.NewReplacer("/root", dir, "/etc", dir).Replace(hostScript)
	cmd := exec.CommandContext(t.Context(), "sh", "-s", "set_aside", roleReplica, "replica-0", "unit", dir, "old")
	cmd.Stdin = strings.NewReader("systemctl() { echo \"$*\"; }\nflock() { :; }\n" + script)
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.HasSuffix(string(out), "disable --now --no-reload unit\nset-aside\n") {
		t.Errorf("the unit is not disabled before its store goes: %v\n%s", err, out)
	}
}
