package helm_test

import (
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// Like the real one, this kubectl port-forward outlives its pod. It locks a file in place of a port.
// The pod bfsd-0-0 is gone at each line in the pipe, and the user may not watch the other one.
const kubectlStandIn = `#!/bin/sh
case $3,$6 in
port-forward,*) exec flock --no-fork "${6#pod/}" sh -c "echo forwarding $6; exec sleep infinity" ;;
wait,pod/bfsd-0-0) read -r line <gone ;;
*) exit 1 ;;
esac
`

func TestConnectFollowsAReplacedPod(t *testing.T) {
	tier.Long(t)
	d := newDesk(t)
	kit.Write(t, d.path("bin/kubectl"), kubectlStandIn, 0o755)
	kit.Write(t, d.path("hosts"), "127.0.12.1 bfsd-0-0.bfsd.bfsd\n127.0.12.2 bfsd-1-0.bfsd.bfsd\n", 0o644)
	kit.Write(t, d.path("cluster.toml"), "peer = 'bfsd-0-0.bfsd.bfsd:12050'\npeer = 'bfsd-1-0.bfsd.bfsd:12050'\nlisten = '0.0.0.0'\n", 0o644)
	connect := d.start("mkfifo gone; deploy/kubernetes/connect cluster.toml")
	starts := func(pod string) int { return strings.Count(connect.output.String(), "forwarding pod/"+pod) }
	harness.Await(t, "both pods", func() bool { return starts("") >= 2 }, connect.output.String)
	d.run("echo >gone")
	harness.Await(t, "the new pod", func() bool { return starts("bfsd-0-0") == 2 }, connect.output.String)
	if starts("bfsd-1-0") != 1 {
		t.Errorf("connect has dropped a pod that it cannot watch:\n%s", &connect.output)
	}
}
