package deploy_test

import (
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

// Neither NFS nor the status page asks for a key.
func TestShippedGatewaysServeOnlyTheirMachine(t *testing.T) {
	for _, file := range []string{"bfsd-gateway.service", "kubernetes/gateway.yaml", "container/compose.yaml"} { // the second is the chart's output
		found := regexp.MustCompile(`--(nfs|status)[ =]([^:]*):`).FindAllStringSubmatch(kit.Read(t, deployDir+file), -1)
		if len(found) != 2 {
			t.Errorf("%s has the addresses %q, want one for NFS and one for the status", file, found)
		}
		for _, match := range found {
			if host := match[2]; host != "127.0.0.1" {
				t.Errorf("%s has --%s at %q", file, match[1], host)
			}
		}
	}
}

// Behind a published port, a gateway cannot tell which account of the host calls.
func TestTheComposeFilePublishesNoPort(t *testing.T) {
	compose := kit.Read(t, deployDir+"container/compose.yaml")
	if strings.Contains(compose, "ports:") || !strings.Contains(compose, "network_mode: host") {
		t.Error("the containers of compose.yaml are not in the host's network")
	}
}
