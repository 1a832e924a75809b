package helm_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/tier"
)

func TestMain(m *testing.M) {
	kernelclient.Agent(nil)
	m.Run()
}

// documented returns the commands that the manual marks with a name.
func documented(t *testing.T, name string) string {
	t.Helper()
	block := regexp.MustCompile("(?s)<!-- test: " + name + " -->\n```sh\n(.*?)```").FindStringSubmatch(kit.Read(t, "../../../docs/kubernetes.md"))
	if block == nil {
		t.Fatalf("the manual has no block %q", name)
	}
	return block[1]
}

// An administrator follows the manual. A file that one node wrote at the start is on the other
// node at the end.
func TestAClusterIsInstalledDrainedAndUpgraded(t *testing.T) {
	tier.Long(t)
	k := newKubelet(newControlPlane(t))
	k.start(`kube-controller-manager --kubeconfig .kube/config --leader-elect=false --secure-port 0 \
		--controllers statefulset,daemonset,disruption,endpoint,serviceaccount,garbagecollector,pvc-protection,resourcequota`)
	node := kerneltest.Network(t)
	k.addSandbox("node-1", node.Namespace())
	install(k)
	writer := k.nfs("node-1")
	root, err := writer.Mount(t.Context(), "/")
	kit.Must(t, err)
	file, err := writer.WriteFile(t.Context(), root, "draft", []byte("words"), 0o644)
	kit.Must(t, err)

	operate(k)
	sizeVolumes(k)
	changeReplicas(k)
	drain(k, node)
	upgrade(k) // without the replicas' Secrets

	if got, err := k.nfs("node-2").ReadFile(t.Context(), file); err != nil || string(got) != "words" {
		t.Errorf("the other node reads %q (%v)", got, err)
	}
}

func install(k *kubelet) {
	t := k.t
	for i := range 7 {
		k.must(http.MethodPost, "/api/v1/nodes", fmt.Sprintf(`{"metadata": {"name": "node-%d", "labels": {"kubernetes.io/hostname": "node-%[1]d"}}}`, i+1))
	}
	k.run(documented(t, "keys"))
	k.run(template + everything + " | kubectl create --dry-run=server --validate=strict -f -")
	k.run(documented(t, "install") + documented(t, "claim"))
	var class struct{ Parameters map[string]string }
	if k.get("/apis/storage.k8s.io/v1/storageclasses/bfsd", &class); class.Parameters["mountPermissions"] != "0777" {
		t.Errorf("only root can write a claim's directory: %v", class.Parameters)
	}

	k.held = []string{"bfsd-1-0", "bfsd-2-0", "bfsd-3-0", "node-2"}
	for _, name := range []string{"bfsd-0-0", "node-1"} {
		k.await(name+" to be alive without a quorum", func() bool {
			s := k.sandboxes[name]
			if s == nil || !s.started {
				return false
			}
			alive := s.pod.Spec.Containers[0].LivenessProbe
			return alive.failures == 0 && k.answers(s, httpGet{"/metrics", "status", alive.HTTPGet.Host}, time.Minute)
		})
	}
	if k.sync(); k.ready("") != 0 {
		t.Errorf("%d pods are ready with one of four replicas alive", k.ready(""))
	}
	k.held = nil
	k.await("all pods to be ready", func() bool { return k.ready("") == 6 })
	kit.Must(t, k.exec(k.sandboxes["bfsd-0-0"], "wait").wait())

	apart := k.run(`kubectl -n bfsd get pods -l app.kubernetes.io/component=replica,app.kubernetes.io/name=bfsd \
		-o jsonpath='{..podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution}'`)
	if strings.Count(apart, `{"app.kubernetes.io/component":"replica","app.kubernetes.io/name":"bfsd"}},"topologyKey":"kubernetes.io/hostname"`) != 4 {
		t.Errorf("two replicas may share a node: %s", apart)
	}
}

// operate stands in for kubectl port-forward, which needs a kubelet.
func operate(k *kubelet) {
	t := k.t
	command := strings.TrimSpace(documented(t, "connect")) + " 7"
	_, lines, _ := strings.Cut(k.refuses(command, "/etc/hosts"), "\n")
	kit.Write(t, k.path("hosts"), lines, 0o644)
	kit.Write(t, k.path("stand-in/kubectl"), "#!/bin/sh\necho \"$*\"\nexec sleep infinity\n", 0o755)
	connect := k.start("PATH=~/stand-in:$PATH\n" + command)
	call := regexp.MustCompile(`--namespace bfsd port-forward --address (\S+) pod/(\S+) (.*)\n`)
	var calls [][]string
	k.await("ports to be forwarded from all replicas", func() bool {
		connect.mustRun()
		calls = call.FindAllStringSubmatch(connect.output.String(), -1)
		return len(calls) == 7
	})
	for _, c := range calls {
		for port := range strings.FieldsSeq(c[3]) {
			k.forward(k.net, c[1], port, k.sandbox(c[2]))
		}
	}
	k.run(documented(t, "operate") + documented(t, "configure"))
	if got := k.run("tar -xOf backup.tar bfsd-backup/files/draft 2>/dev/null"); got != "words" {
		t.Errorf("the backup has %q", got)
	}
}

func changeReplicas(k *kubelet) {
	t := k.t
	values := kit.Read(t, k.path("bfsd-cluster/values.yaml"))
	for i, change := range []struct {
		name     string
		replicas int
	}{{"rotate", 4}, {"replace", 4}, {"grow", 7}, {"shrink", 4}} {
		kit.Write(t, k.path("bfsd-cluster/values.yaml"), fmt.Sprintf("%sreplica: {count: %d}\n", values, change.replicas), 0o644)
		script := k.start("export BFSD_CONFIG=~/bfsd-cluster/cluster.toml\n" + documented(t, change.name))
		k.await("the end of "+change.name, script.ended)
		if script.err != nil {
			t.Fatalf("%s: %v\n%s", change.name, script.err, &script.output)
		}
		k.run(documented(t, "configure") + documented(t, "erase"))
		for name, s := range k.sandboxes {
			if s.process != nil && name != "node-1" { // whose kubelet is late
				k.project(s)
			}
		}
		k.await("all pods to be ready after "+change.name, func() bool { return k.ready("") == change.replicas+2 })

		status := k.exec(k.sandboxes["node-1"], "status", "--timeout=30s") // which still has the first cluster.toml
		err := status.wait()
		want := fmt.Sprintf(`^%d of %[1]d replicas up.*epoch %d\n`, change.replicas, i+1)
		if err != nil || !regexp.MustCompile(want).MatchString(status.output.String()) {
			t.Fatalf("status after %s: %v\n%s", change.name, err, &status.output)
		}
	}
}

func upgrade(k *kubelet) {
	t := k.t
	tag := func(s *sandbox) string {
		return strings.TrimPrefix(s.pod.Spec.Containers[0].Image, "registry.example/bfsd:")
	}
	var stopped []string
	back := map[string]bool{} // ready with the new image, at some time: a probe may fail under load
	k.stopping = func(name string) {
		for _, earlier := range stopped {
			if strings.HasPrefix(earlier, "bfsd") && !back[earlier] {
				t.Fatalf("%s is stopped before %s is back", name, earlier)
			}
		}
		stopped = append(stopped, name)
	}
	k.run(`sed -i 's/^image:/&\n  tag: next/' bfsd-cluster/values.yaml`)
	script := k.start("export DNS_TTL=0 old=" + tag(k.sandboxes["node-1"]) + "\n" + documented(t, "upgrade"))
	k.await("all pods to be ready with the new image", func() bool {
		if script.ended() && script.err != nil {
			t.Fatalf("the upgrade: %v\n%s", script.err, &script.output)
		}
		for name, s := range k.sandboxes {
			if s.ready && tag(s) == "next" {
				back[name] = true
			}
		}
		return len(back) == 6 && script.ended()
	})
	kit.Must(t, script.err)
	if len(stopped) != 6 || !slices.Equal(stopped[:4], []string{"bfsd-0-0", "bfsd-1-0", "bfsd-2-0", "bfsd-3-0"}) {
		t.Errorf("the upgrade stopped %v, want each replica once, and then the gateways", stopped)
	}
}

// nfs connects from a node to the address in the StorageClass.
func (k *kubelet) nfs(node string) *nfsclient.Client {
	var class struct {
		Parameters   struct{ Server string }
		MountOptions []string
	}
	k.get("/apis/storage.k8s.io/v1/storageclasses/bfsd", &class)
	port := regexp.MustCompile(`port=(\d+)`).FindStringSubmatch(strings.Join(class.MountOptions, ","))[1]
	conn, err := k.sandboxes[node].net.Dial(k.t.Context(), net.JoinHostPort(class.Parameters.Server, port))
	kit.Must(k.t, err)
	c := nfsclient.New(conn)
	k.t.Cleanup(func() { c.Close() })
	return c.As(0, 0)
}

// forward connects a port to that of a pod's loopback, as container runtimes do.
func (k *kubelet) forward(from *netns.Namespace, host, port string, to *sandbox) {
	l, err := from.Listen(k.t.Context(), net.JoinHostPort(host, port))
	kit.Must(k.t, err)
	k.t.Cleanup(func() { l.Close() })
	pipe := func(dst, src net.Conn) {
		_, _ = io.Copy(dst, src) // the command notices a broken connection
		dst.Close()
	}
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := to.net.Dial(k.t.Context(), "127.0.0.1:"+port)
			if err != nil {
				near.Close()
				continue
			}
			go pipe(near, far)
			go pipe(far, near)
		}
	}()
}
