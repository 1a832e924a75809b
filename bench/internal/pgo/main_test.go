package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/pprof/profile"

	"bfsd/internal/test/kit"
)

func TestTheProfileHasReplicasAndAGatewayButNoPath(t *testing.T) {
	p, err := profile.ParseData([]byte(kit.Read(t, "../../../cmd/bfsd/default.pgo")))
	kit.Must(t, err)
	for _, word := range strings.Fields(p.String()) {
		if strings.HasPrefix(word, "/") {
			t.Fatalf("the profile names %s: record it with make profile", word)
		}
	}
	if strings.Contains(p.String(), "sha256.") {
		t.Error("the profile names SHA-256, whose callers may then allocate")
	}
	for _, pkg := range []string{"bfsd/replica/pbft.", "bfsd/nfs/nfs4."} {
		usable := func(f *profile.Function) bool { return strings.HasPrefix(f.Name, pkg) && f.StartLine > 0 }
		if !slices.ContainsFunc(p.Function, usable) {
			t.Errorf("the profile has no function of %s", pkg)
		}
	}
}
