package helm_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netns"
)

const core = "/api/v1/namespaces/bfsd/"

// pod has the fields of a Kubernetes pod that the tests use.
type pod struct {
	Metadata struct{ Name, DeletionTimestamp string }
	Spec     struct {
		NodeSelector                  map[string]string
		HostNetwork                   bool
		Tolerations                   []struct{ Key, Operator, Effect string }
		TerminationGracePeriodSeconds int
		SecurityContext               struct {
			RunAsUser, RunAsGroup, FSGroup uint32
			FSGroupChangePolicy            string
		}
		Volumes    []volume
		Containers [1]struct {
			Image        string
			Args         []string
			Env          []struct{ Name, Value string }
			VolumeMounts []struct{ Name, MountPath string }
			Ports        []struct {
				Name                    string
				ContainerPort, HostPort int
			}
			StartupProbe, LivenessProbe, ReadinessProbe probe
		}
	}
}

// sandbox is the network and root directory of a pod, and of the pods that replace it.
type sandbox struct {
	net            *netns.Namespace
	ip, root       string
	pod            pod
	process        *process // nil while there is no pod
	started, ready bool     // by the probes
	claim          string   // the UID of the claim whose files it has
	reported       string   // the pod's status at the API server
}

// kubelet stands in for scheduler, nodes and DNS. It runs each pod's command as the pod's user, in
// a root directory with only the program and the pod's volumes. It acts only during await.
// Where a real one would kill or restart a container, the test fails.
type kubelet struct {
	*controlPlane
	sandboxes map[string]*sandbox // by the name of the pod or, with hostNetwork, of its node
	addresses int                 // how many it has given out
	held      []string            // sandboxes in which no pod starts
	stopping  func(name string)   // called before a pod is stopped
}

func newKubelet(c *controlPlane) *kubelet {
	kit.Must(c.t, c.net.IP(c.t.Context(), "link add pods address 02:00:00:00:00:01 type bridge", "addr add 10.244.0.1/24 dev pods", "link set pods up"))
	return &kubelet{controlPlane: c, sandboxes: map[string]*sandbox{}, stopping: func(string) {}}
}

func (k *kubelet) await(what string, holds func() bool) {
	k.t.Helper()
	pace := time.Tick(250 * time.Millisecond) // each round costs the API server several requests
	harness.Await(k.t, what, func() bool {
		<-pace
		k.sync()
		return holds()
	}, func() string { return k.run("kubectl -n bfsd get pods,pdb,events") })
}

// ready counts the ready pods in the sandboxes whose names have a prefix.
func (k *kubelet) ready(prefix string) (n int) {
	for name, s := range k.sandboxes {
		if s.ready && strings.HasPrefix(name, prefix) {
			n++
		}
	}
	return n
}

func (k *kubelet) sync() {
	var pods struct{ Items []pod }
	k.get(core+"pods", &pods)
	hosts := k.hosts()
	for _, p := range pods.Items {
		name := p.Metadata.Name
		if p.Spec.HostNetwork {
			name = p.Spec.NodeSelector["kubernetes.io/hostname"]
		}
		if p.Metadata.DeletionTimestamp != "" {
			k.stop(name)
			continue
		}
		if slices.Contains(k.held, name) {
			continue
		}
		s := k.sandbox(name)
		if s.process == nil && !k.schedule(p) {
			continue
		}
		kit.Write(k.t, s.root+"/etc/hosts.new", hosts, 0o644)
		kit.Must(k.t, os.Rename(s.root+"/etc/hosts.new", s.root+"/etc/hosts"))
		if s.process == nil {
			k.launch(s, p)
		}
		s.process.mustRun()
		k.runProbes(s)
		k.report(s)
	}
}

// schedule binds a pod to its node, unless that is cordoned. Replica I has its disk on node I+1.
func (k *kubelet) schedule(p pod) bool {
	node := p.Spec.NodeSelector["kubernetes.io/hostname"]
	var id int
	if _, err := fmt.Sscanf(p.Metadata.Name, "bfsd-%d-0", &id); err == nil {
		node = fmt.Sprint("node-", id+1)
	}
	if p.Spec.HostNetwork && p.Spec.Containers[0].Ports[0].HostPort == 0 {
		k.t.Fatalf("%s claims no port of its node, so it could start beside the pod that it replaces", p.Metadata.Name)
	}
	var state struct{ Spec struct{ Unschedulable bool } }
	k.get("/api/v1/nodes/"+node, &state)
	tolerant := slices.ContainsFunc(p.Spec.Tolerations, func(t struct{ Key, Operator, Effect string }) bool {
		return t.Operator == "Exists" && t.Key == "" && t.Effect == ""
	})
	if state.Spec.Unschedulable && !tolerant {
		return false
	}
	k.must(http.MethodPost, core+"pods/"+p.Metadata.Name+"/binding",
		fmt.Sprintf(`{"metadata": {"name": %q}, "target": {"name": %q}}`, p.Metadata.Name, node))
	return true
}

// launch starts a pod's command as process 1. Only a pod with hostNetwork inherits an address.
func (k *kubelet) launch(s *sandbox, p pod) {
	s.pod = p
	if s.ip == "" {
		k.addresses++
		s.ip = fmt.Sprint("10.244.0.", 1+k.addresses)
		kit.Must(k.t, s.net.IP(k.t.Context(), "addr add "+s.ip+"/24 dev eth0"))
	}
	k.mountDisks(s)
	k.project(s)
	cmd := s.command(p.Spec.Containers[0].Args...)
	cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWPID
	s.process = start(k.t, s.net, cmd)
}

func (k *kubelet) stop(name string) {
	k.stopping(name)
	s := k.sandboxes[name]
	kit.Must(k.t, s.process.cmd.Process.Signal(syscall.SIGTERM))
	select {
	case <-s.process.done:
		kit.Must(k.t, s.process.err)
	case <-time.After(seconds(s.pod.Spec.TerminationGracePeriodSeconds)):
		k.t.Fatalf("%s still runs after its grace period", name)
	}
	if !s.pod.Spec.HostNetwork {
		kit.Must(k.t, s.net.IP(k.t.Context(), "addr del "+s.ip+"/24 dev eth0"))
		s.ip = ""
	}
	s.process, s.started, s.ready, s.reported = nil, false, false, ""
	k.must(http.MethodDelete, core+"pods/"+s.pod.Metadata.Name+"?gracePeriodSeconds=0", "")
}

// hosts returns the names that DNS would have: those that the Service publishes.
func (k *kubelet) hosts() string {
	var endpoints struct {
		Items []struct {
			Subsets []struct {
				Addresses []struct{ IP, Hostname string }
			}
		}
	}
	k.get(core+"endpoints?fieldSelector=metadata.name=bfsd", &endpoints)
	var hosts strings.Builder
	for _, service := range endpoints.Items {
		for _, subset := range service.Subsets {
			for _, a := range subset.Addresses {
				fmt.Fprintf(&hosts, "%s %s.bfsd.bfsd.svc.cluster.local\n", a.IP, a.Hostname)
			}
		}
	}
	return hosts.String()
}

func (k *kubelet) sandbox(name string) *sandbox {
	if s := k.sandboxes[name]; s != nil {
		return s
	}
	return k.addSandbox(name, newNetwork(k.t))
}

func (k *kubelet) addSandbox(name string, network *netns.Namespace) *sandbox {
	s := &sandbox{net: network, root: k.path(name)}
	kit.Must(k.t, k.net.IP(k.t.Context(), "link add "+name+" type veth peer name eth0 netns "+s.net.Path(), "link set "+name+" master pods up"))
	kit.Must(k.t, s.net.IP(k.t.Context(), "link set eth0 up"))
	k.run(fmt.Sprintf("install -D bin/release/bfsd %s/bfsd; mkdir %[1]s/proc", name))
	proc := k.path(name + "/proc") // a front end finds the owners of sockets there
	kit.Must(k.t, syscall.Mount("proc", proc, "proc", syscall.MS_RDONLY, ""))
	k.t.Cleanup(func() { kit.Must(k.t, syscall.Unmount(proc, syscall.MNT_DETACH)) })
	k.sandboxes[name] = s
	return s
}

func (k *kubelet) exec(s *sandbox, args ...string) *process {
	return start(k.t, s.net, s.command(args...))
}

func (s *sandbox) command(args ...string) *exec.Cmd {
	user := s.pod.Spec.SecurityContext
	cmd := exec.Command("/bfsd", args...)
	cmd.Dir, cmd.Env = "/", []string{}
	for _, v := range s.pod.Spec.Containers[0].Env {
		cmd.Env = append(cmd.Env, v.Name+"="+v.Value)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Chroot:     s.root,
		Credential: &syscall.Credential{Uid: user.RunAsUser, Gid: user.RunAsGroup, Groups: []uint32{user.FSGroup}},
	}
	return cmd
}

// report tells the API server the result of the readiness probe.
func (k *kubelet) report(s *sandbox) {
	status := fmt.Sprintf(`{"status": {"phase": "Running", "podIP": %q, "conditions": [{"type": "Ready", "status": %q}]}}`,
		s.ip, map[bool]string{true: "True", false: "False"}[s.ready])
	if status != s.reported {
		k.must(http.MethodPatch, core+"pods/"+s.pod.Metadata.Name+"/status", status)
		s.reported = status
	}
}
