package main

import (
	"strings"
	"testing"

	"bfsd/internal/base/exit"
)

func TestLogLevelsHaveTheirUsualNames(t *testing.T) {
	for _, level := range []string{"warning", "WARN", "debug", "INFO+2"} {
		if code, _, errs := cliRun(t, "wait", "--log-level", level, "--help"); code != exit.OK {
			t.Errorf("--log-level %s exits with %d: %s", level, code, errs)
		}
	}
	code, _, errs := cliRun(t, "wait", "--log-level", "loud")
	if code != exit.Usage || !strings.Contains(errs, "write DEBUG, INFO, WARN or ERROR") {
		t.Errorf("an unknown level exits with %d: %s", code, errs)
	}
}
