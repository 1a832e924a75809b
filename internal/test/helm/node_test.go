package helm_test

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// A pod writes while its gateway changes from a Deployment to a DaemonSet, the chart is uninstalled
// and installed, a replica is replaced, and the node is drained. It loses no line.
func TestTheChartRunsOnARealKubelet(t *testing.T) {
	tier.Hours(t)
	n := bootNode(t)
	oneNode := strings.NewReplacer("node-1 node-2", "node-1", ", node-2: 101", "", "16GiB", "1GiB", "image:", "image:\n  tag: test",
		"\nEND", "\nvolume: {enabled: true}\nreplica: {resources: {requests: {cpu: 100m, memory: 256Mi}}}\nEND",
		"helm install", "helm install --set gateway.kind=Deployment")
	n.run(oneNode.Replace(documented(t, "keys") + documented(t, "install")))
	n.awaitPods("ReplicaSet")
	n.run("kubectl create -f testdata/writer.yaml")
	n.awaitWrites()
	if mount, _, _ := strings.Cut(n.writerLog(), "\n"); !strings.Contains(mount, "nosuid,nodev") {
		t.Errorf("the pod has mounted %s, want nosuid,nodev", mount)
	}

	const chart = " bfsd deploy/helm/bfsd -n bfsd -f bfsd-cluster/values.yaml"
	n.run("helm upgrade" + chart)
	n.awaitPods("DaemonSet")
	n.awaitWrites()

	n.run("helm uninstall bfsd -n bfsd")
	n.await("all pods to end", func() bool { return len(n.pods()) == 0 })
	n.run("helm install" + chart)
	n.awaitPods("DaemonSet")
	n.awaitWrites()

	n.connectAndReplaceAReplica()

	// The replicas have no other node to go to. The writer has no controller.
	said := n.run(strings.TrimSpace(documented(t, "drain")) + " --force --pod-selector app.kubernetes.io/component!=replica")
	if strings.Contains(said, "evicting pod bfsd/") {
		t.Errorf("the drain has evicted the gateway:\n%s", said)
	}
	if got := n.run("kubectl get pv/bfsd pvc/bfsd -o jsonpath='{..status.phase}{..deletionTimestamp}'"); got != "Bound Bound" { //nolint:dupword // the volume and the claim
		t.Errorf("without a pod, volume and claim are %q", got)
	}

	n.run(documented(t, "operate"))
	got := n.run("tar -xOf backup.tar bfsd-backup/files/numbers 2>/dev/null")
	count := strings.Count(got, "\n") - 1
	if want := n.run(fmt.Sprintf("seq %d; echo total %[1]d", count)); got != want {
		t.Errorf("the pod's file has %q, want %q", got, want)
	}
	t.Logf("%d lines on %s", count, n.run("kubectl get node node-1 -o jsonpath='{..kubeletVersion}, {..containerRuntimeVersion}'"))
}

// realNode is a control plane with one node: kubelet, containerd and runc in user-mode Linux.
type realNode struct {
	*controlPlane
	services *process
	log      kit.Buffer // of kubelet and containerd
	ended    chan error // has a value once the kubelet has ended
}

// onOneCore runs its arguments on the present core. Each system call in user-mode Linux switches
// between two processes, which is slow across cores.
const onOneCore = `exec taskset -c "$(cut -d ' ' -f 39 /proc/self/stat)" "$@"`

func bootNode(t *testing.T) *realNode {
	network := kerneltest.Network(t)
	network.RequestTimeout = 0 // the kubelet is one request
	c := newControlPlaneIn(t, network.Namespace(), "kubelet", "kube-scheduler", "containerd", "containerd-shim-runc-v2", "ctr", "runc",
		"cni-bridge", "cni-host-local", "cni-loopback", "busybox-static", "dnsmasq", "jq", "go")
	n := &realNode{controlPlane: c, services: c.start("testdata/services"), ended: make(chan error, 1)}
	n.run("testdata/node-files")
	guest, err := network.StartGuest(t.Context(), kernelclient.GuestOptions{
		Kind: kernelclient.UML, MemoryMiB: 3072, Modules: []string{"overlay", "veth", "bridge", "nfsv4", "ipv6"},
		Wrap: func(cmd *exec.Cmd) {
			cmd.Path = "/bin/sh"
			cmd.Args = append([]string{"sh", "-c", onOneCore, "sh"}, cmd.Args...)
			cmd.Args = append(cmd.Args, "ubda="+n.path("disk"))
		},
	})
	harness.Must(t, err)
	t.Cleanup(func() { kit.Must(t, guest.Close()) })
	kit.Must(t, n.net.IP(t.Context(), "route add 10.98.0.0/24 via "+guest.Address()))
	go func() {
		script := fmt.Sprintf("%q %q %s", n.path("testdata/node"), n.home, guest.Address())
		_, err := guest.Script(t.Context(), script, &n.log, &n.log)
		n.ended <- err
	}()
	n.await("the node", func() bool {
		code, _ := n.call(http.MethodGet, "/api/v1/nodes/node-1", "")
		return code == http.StatusOK
	})
	return n
}

func (n *realNode) await(what string, holds func() bool) {
	n.t.Helper()
	n.t.Log("waiting for", what)
	harness.Await(n.t, what, func() bool {
		n.services.mustRun()
		if len(n.ended) > 0 {
			err := <-n.ended
			harness.InTime(n.t, err)
			n.t.Fatalf("the kubelet has ended (%v):\n%s", err, &n.log)
		}
		return holds()
	}, func() string { return n.log.String() + n.writerLog() + n.run("kubectl get -A pods,events") })
}

type podState struct {
	Metadata struct {
		DeletionTimestamp string
		OwnerReferences   [1]struct{ Kind string }
	}
	Status struct{ ContainerStatuses [1]struct{ Ready bool } }
}

func (n *realNode) pods() []podState {
	var pods struct{ Items []podState }
	n.get(core+"pods", &pods)
	return pods.Items
}

// awaitPods waits until four replicas are ready, and a gateway whose owner has the given kind.
func (n *realNode) awaitPods(owner string) {
	n.t.Helper()
	n.await("ready replicas, and the gateway of a "+owner, func() bool {
		ready := map[string]int{}
		for _, p := range n.pods() {
			if p.Status.ContainerStatuses[0].Ready && p.Metadata.DeletionTimestamp == "" {
				ready[p.Metadata.OwnerReferences[0].Kind]++
			}
		}
		return ready["StatefulSet"] == 4 && ready[owner] == 1
	})
}

// writerLog returns an error's text until the pod has started.
func (n *realNode) writerLog() string {
	_, log := n.call(http.MethodGet, "/api/v1/namespaces/default/pods/writer/log", "")
	return log
}

func (n *realNode) awaitWrites() {
	n.t.Helper()
	writes := func() int { return strings.Count(n.writerLog(), "wrote") }
	before := writes()
	n.await("writes to succeed", func() bool { return writes() >= before+2 })
}

// connectAndReplaceAReplica leaves connect running. The first status must reach the new pod.
func (n *realNode) connectAndReplaceAReplica() {
	command := documented(n.t, "connect")
	_, lines, _ := strings.Cut(n.refuses(command, "/etc/hosts"), "\n")
	kit.Write(n.t, n.path("hosts"), lines, 0o644)
	connect := n.start(command)
	forwarded := func() int { return strings.Count(connect.output.String(), "-> 12052") }
	n.await("four forwarded pods", func() bool { return forwarded() >= 4 })
	n.run("kubectl -n bfsd delete pod bfsd-3-0")
	n.awaitPods("DaemonSet")
	n.await("connect to follow the pod", func() bool { return forwarded() >= 5 })
	status := n.run("bin/release/bfsd status --timeout 1m --config bfsd-cluster/cluster.toml")
	if !strings.HasPrefix(status, "4 of 4") {
		n.t.Errorf("all pods are ready, but status says:\n%s", status)
	}
}
