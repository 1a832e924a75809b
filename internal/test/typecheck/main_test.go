package main

import (
	"strings"
	"testing"
)

func TestAnImportedFunctionIsCheckedForEachSystem(t *testing.T) {
	if err := check("./testdata", "linux/arm64"); err != nil {
		t.Errorf("Linux: %v", err)
	}
	if err := check("./testdata", "darwin/arm64"); err == nil || !strings.Contains(err.Error(), "Frsize undefined") {
		t.Errorf("macOS: got %v, want an error about Frsize", err)
	}
}

// Only the long tier builds these programs.
func TestTheFictitiousNextReleasesCompile(t *testing.T) {
	t.Setenv("GOFLAGS", "-tags=bfsd_rules_next,bfsd_protocol_next")
	if err := check("bfsd/cmd/bfsd", "linux/amd64"); err != nil {
		t.Error(err)
	}
}
