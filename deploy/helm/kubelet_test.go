package helm_test

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/netns"
)

const core = "/api/v1/namespaces/bfsd/"

// pod has the fields of a Kubernetes pod that the tests use.
type pod struct {
	Metadata struct{ Name, DeletionTimestamp string }
	Spec     struct {
		NodeSelector    map[string]string
		HostNetwork     bool
		SecurityContext struct{ RunAsUser, RunAsGroup, FSGroup uint32 }
		Volumes         []volume
		Containers      [1]struct {
			Image        string
			Args         []string
			Env          []struct{ Name, Value string }
			VolumeMounts []struct{ Name, MountPath string }
			Ports        []struct {
				Name          string
				ContainerPort int
			}
			StartupProbe, LivenessProbe, ReadinessProbe struct{ HTTPGet httpGet }
		}
	}
}

type httpGet struct{ Path, Port string }

type volume struct {
	Name      string
	ConfigMap *struct{ Name string }
	Secret    *struct {
		SecretName  string
		DefaultMode os.FileMode
		Optional    bool
	}
	PersistentVolumeClaim *struct{ ClaimName string }
	EmptyDir              *struct{}
}

// sandbox is the network and root directory of a pod, and of the pods that replace it.
type sandbox struct {
	net      *netns.Namespace
	ip, root string
	pod      pod
	process  *process // nil while there is no pod
	ready    bool
	claim    string // the UID of the claim whose files it has
	reported string // the pod's status at the API server
}

// kubelet stands in for scheduler, nodes and DNS. It runs each pod's command as the pod's user, in
// a root directory with only the program and the pod's volumes. It acts only during await.
type kubelet struct {
	*controlPlane
	sandboxes map[string]*sandbox // by the name of the pod or, with hostNetwork, of its node
	held      []string            // sandboxes in which no pod starts
	stopping  func(name string)   // called before a pod is stopped
}

func newKubelet(c *controlPlane) *kubelet {
	check(c.t, c.net.IP(c.t.Context(), "link add pods address 02:00:00:00:00:01 type bridge", "addr add 10.244.0.1/24 dev pods", "link set pods up"))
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
		write(k.t, s.root+"/etc/hosts.new", hosts, 0o644)
		check(k.t, os.Rename(s.root+"/etc/hosts.new", s.root+"/etc/hosts"))
		if s.process == nil {
			s.pod = p
			k.must(http.MethodPost, core+"pods/"+p.Metadata.Name+"/binding",
				fmt.Sprintf(`{"metadata": {"name": %q}, "target": {"name": %q}}`, p.Metadata.Name, name))
			k.mountVolumes(s)
			s.process = k.exec(s, p.Spec.Containers[0].Args...)
		}
		s.process.mustRun()
		k.report(s)
	}
}

func (k *kubelet) stop(name string) {
	k.stopping(name)
	s := k.sandboxes[name]
	check(k.t, s.process.cmd.Process.Signal(syscall.SIGTERM))
	check(k.t, s.process.wait())
	s.process, s.ready, s.reported = nil, false, ""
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
	s := &sandbox{net: newNetwork(k.t), ip: fmt.Sprint("10.244.0.", 2+len(k.sandboxes)), root: k.path(name)}
	check(k.t, k.net.IP(k.t.Context(), "link add "+name+" type veth peer name eth0 netns "+s.net.Path(), "link set "+name+" master pods up"))
	check(k.t, s.net.IP(k.t.Context(), "addr add "+s.ip+"/24 dev eth0", "link set eth0 up"))
	k.run("install -D bin/release/bfsd " + name + "/bfsd")
	k.sandboxes[name] = s
	return s
}

func (k *kubelet) mountVolumes(s *sandbox) {
	spec := s.pod.Spec
	group := int(spec.SecurityContext.FSGroup)
	for _, mount := range spec.Containers[0].VolumeMounts {
		dir := filepath.Join(s.root, mount.MountPath)
		switch v := spec.Volumes[slices.IndexFunc(spec.Volumes, func(v volume) bool { return v.Name == mount.Name })]; {
		case v.ConfigMap != nil:
			var files struct{ Data map[string]string }
			k.get(core+"configmaps/"+v.ConfigMap.Name, &files)
			for name, content := range files.Data {
				write(k.t, filepath.Join(dir, name), content, 0o644)
			}
		case v.Secret != nil:
			check(k.t, cmp.Or(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)))
			if code, _ := k.call(http.MethodGet, core+"secrets/"+v.Secret.SecretName, ""); code == http.StatusNotFound && v.Secret.Optional {
				continue
			}
			var files struct{ Data map[string][]byte }
			k.get(core+"secrets/"+v.Secret.SecretName, &files)
			for name, content := range files.Data {
				write(k.t, filepath.Join(dir, name), string(content), v.Secret.DefaultMode)
				check(k.t, os.Chown(filepath.Join(dir, name), 0, group))
			}
		case v.PersistentVolumeClaim != nil || v.EmptyDir != nil:
			var claim struct{ Metadata struct{ UID string } }
			if v.EmptyDir == nil {
				k.get(core+"persistentvolumeclaims/"+v.PersistentVolumeClaim.ClaimName, &claim)
			}
			if v.EmptyDir != nil || claim.Metadata.UID != s.claim {
				check(k.t, os.RemoveAll(dir))
			}
			s.claim = claim.Metadata.UID
			check(k.t, cmp.Or(os.MkdirAll(dir, 0o755), os.Chown(dir, 0, group), os.Chmod(dir, 0o775|os.ModeSetgid)))
		default:
			k.t.Fatalf("the volume %s has an unknown type", v.Name)
		}
	}
}

func (k *kubelet) exec(s *sandbox, args ...string) *process {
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
	return start(k.t, s.net, cmd)
}

func (k *kubelet) probe(s *sandbox, get httpGet) bool {
	for _, port := range s.pod.Spec.Containers[0].Ports {
		if port.Name == get.Port {
			request, err := http.NewRequest(http.MethodGet, fmt.Sprintf("http://%s:%d%s", s.ip, port.ContainerPort, get.Path), http.NoBody)
			check(k.t, err)
			code, _ := k.send(request)
			return code == http.StatusOK
		}
	}
	k.t.Fatalf("%s has no port %q", s.pod.Metadata.Name, get.Port)
	return false
}

// report tells the API server the result of the readiness probe.
func (k *kubelet) report(s *sandbox) {
	s.ready = k.probe(s, s.pod.Spec.Containers[0].ReadinessProbe.HTTPGet)
	status := fmt.Sprintf(`{"status": {"phase": "Running", "podIP": %q, "conditions": [{"type": "Ready", "status": %q}]}}`,
		s.ip, map[bool]string{true: "True", false: "False"}[s.ready])
	if status != s.reported {
		k.must(http.MethodPatch, core+"pods/"+s.pod.Metadata.Name+"/status", status)
		s.reported = status
	}
}
