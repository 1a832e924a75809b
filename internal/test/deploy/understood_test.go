package deploy_test

import (
	"context"
	"errors"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/testbin"
)

// understood runs bfsd with command lines whose cluster.toml and key are missing: it must fail because of that (1), not because of wrong usage (2).
func understood(t *testing.T, commands [][]string) {
	t.Helper()
	missing := regexp.MustCompile(`/nonexistent/bfsd/(cluster\.toml|mirror/key)`) // a mirror reads its key first
	binary := testbin.Bfsd(t)
	for _, line := range commands {
		line = slices.Clone(line)
		for i := range line {
			line[i] = strings.ReplaceAll(line[i], "/etc/bfsd/", "/nonexistent/bfsd/")
		}
		out, err := exec.CommandContext(context.WithoutCancel(t.Context()), binary, line...).CombinedOutput()
		var exit *exec.ExitError
		if !errors.As(err, &exit) || exit.ExitCode() != 1 || !missing.Match(out) {
			t.Errorf("bfsd %s: %v, want exit status 1 for a missing file\n%s", strings.Join(line, " "), err, out)
		}
	}
}
