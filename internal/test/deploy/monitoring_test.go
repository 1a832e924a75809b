package deploy_test

import (
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
)

// accusations are the alerts that tell an operator to distrust a machine. No load may raise them.
const accusations = `alertname=~"BfsdReplica(Lies|Diverges|Misbehaves)|BfsdStateCorrupted|BfsdDiskFault"`

// Prometheus, with the shipped configuration, watches members that run as the units say. The
// cluster starts healthy and gets one fault after the other.
func TestMonitoringWorksAsShipped(t *testing.T) {
	tier.Long(t)
	c := newShippedCluster(t)
	honest, faulty := testbin.Bfsd(t), testbin.Build(t, testbin.Variant{Tag: "byzantine"})
	p := c.startPrometheus()
	var replicas [4]*harness.Server
	for id := range replicas {
		replicas[id] = c.startReplica(id, honest)
	}
	gateway := c.startGateway()
	c.run("wait")
	c.run("snapshot", "schedule", "--every", "1m")
	c.run("snapshot", "create", "first")
	user := c.mount()
	work := func() { user.work(10) }

	t.Log("a healthy cluster fills the dashboard, and has no alert, not even a pending one")
	p.await("count(up == 1) == 5")
	for _, panel := range dashboardPanels(t) {
		for _, target := range panel.Targets {
			p.awaitWhile(work, target.query(t))
		}
	}
	p.await("absent_over_time(ALERTS[1m]) and count(sum_over_time(up[1m]) >= 4) == 5")
	p.never(accusations)

	t.Log("replica 2 lies")
	replicas[2].Stop()
	replicas[2] = c.startReplica(2, faulty, "BFSD_BYZANTINE=2=lie")
	p.awaitWhile(work, `bfsd_client_replies_total{job="bfsd-gateway",replica="2",outcome="mismatched"} > 0`)
	p.awaitWhile(work, firing("BfsdReplicaLies", `replica="2"`))
	p.awaitWhile(work, firing("BfsdReplicaDiverges", `replica="2"`))
	p.never(`alertname=~"BfsdFilesFull|BfsdSnapshotOverdue"`)

	t.Log("it dies, and the file system fills up")
	replicas[2].Kill()
	user.work(300) // more than BfsdReplicaLags allows
	_, err := user.client.WriteFile(t.Context(), user.root, "large", make([]byte, shippedSize), 0o644)
	if status, _ := nfsclient.Status(err); status != nfs3.ErrNoSpc {
		t.Fatalf("filling the file system: %v", err)
	}
	p.await(firing("BfsdReplicaDown", `instance="c.example:12052"`))
	p.await(firing("BfsdNoFaultLeft", ""))
	p.await(firing("BfsdFilesFull", ""))

	t.Log("a second replica dies, so that no snapshot can be taken, and then the gateway")
	replicas[3].Kill()
	p.await(firing("BfsdQuorumLost", ""))
	gateway.Kill()
	p.await(firing("BfsdGatewayDown", `instance="gateway.example:12080"`))

	t.Log("replica 2 comes back, but reaches no other")
	c.misdirectPeers()
	c.startReplica(2, honest)
	for _, alert := range []string{"BfsdReplicaLags", "BfsdStuck", "BfsdLinkDown"} {
		p.await(firing(alert, `instance="c.example:12052"`))
	}
	p.await(firing("BfsdSnapshotOverdue", ""))
	p.never(accusations + `,replica!="2"`)
	p.never(`alertname="BfsdDiskFull"`)
}

// misdirectPeers gives replicas that start from now on wrong ports, which works like a firewall.
func (c *shippedCluster) misdirectPeers() {
	c.t.Helper()
	file := filepath.Join(c.dir, "cluster.toml")
	cluster, err := config.Load(file)
	kit.Must(c.t, err)
	for i, r := range cluster.Replicas {
		cluster.Replicas[i].Peer = strings.Replace(r.Peer, ":12050", ":13050", 1)
	}
	kit.Must(c.t, cluster.Save(file))
}
