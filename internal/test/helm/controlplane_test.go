package helm_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
)

const apiServer = "https://127.0.0.1:6443"

// admission refuses pods of the highest priority unless a quota covers them, as GKE does.
const admission = `apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
  - name: ResourceQuota
    configuration:
      apiVersion: apiserver.config.k8s.io/v1
      kind: ResourceQuotaConfiguration
      limitedResources:
        - {resource: pods, matchScopes: [{scopeName: PriorityClass, operator: In, values: [system-node-critical]}]}
`

// desk is the administrator's machine: a network namespace, and a home that is also a source tree.
// Its commands inherit no environment, so they cannot find the developer's own Kubernetes.
type desk struct {
	t    *testing.T
	net  *netns.Namespace
	home string
}

func newDesk(t *testing.T, programs ...string) *desk {
	t.Helper()
	return newDeskIn(t, newNetwork(t), programs...)
}

func newDeskIn(t *testing.T, network *netns.Namespace, programs ...string) *desk {
	t.Helper()
	d := &desk{t: t, net: network, home: t.TempDir()}
	deploy, err := filepath.Abs(deployDir)
	kit.Must(t, err)
	kit.Must(t, os.Symlink(deploy, d.path("deploy")))
	testdata, err := filepath.Abs("testdata")
	kit.Must(t, err)
	kit.Must(t, os.Symlink(testdata, d.path("testdata")))
	kit.Must(t, os.MkdirAll(d.path("bin/release"), 0o755))
	kit.Must(t, os.Symlink(testbin.Bfsd(t), d.path("bin/release/bfsd")))
	for _, name := range programs {
		kit.Must(t, os.Symlink(prereq.Program(t, name), d.path("bin/"+name)))
	}
	kit.Write(t, d.path("hosts"), "127.0.0.1 localhost\n", 0o644)
	return d
}

func (d *desk) path(name string) string { return filepath.Join(d.home, name) }

// start runs a script, with the file hosts as its /etc/hosts. Its children end with it.
func (d *desk) start(script string) *process {
	cmd := exec.Command("unshare", "--mount-proc", "--pid", "--kill-child",
		"bash", "-euo", "pipefail", "-c", "mount --bind hosts /etc/hosts\n"+script)
	cmd.Dir, cmd.Env = d.home, []string{"HOME=" + d.home, "PATH=" + d.path("bin") + ":" + os.Getenv("PATH")}
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	return start(d.t, d.net, cmd)
}

func (d *desk) run(script string) string {
	d.t.Helper()
	p := d.start(script)
	if p.wait() != nil {
		d.t.Fatalf("%s: %v\n%s", script, p.err, &p.output)
	}
	return p.output.String()
}

// refuses runs a script that must fail for the given reason.
func (d *desk) refuses(script, reason string) string {
	d.t.Helper()
	p := d.start(script)
	if p.wait() == nil || !strings.Contains(p.output.String(), reason) {
		d.t.Fatalf("%s: %v, want a failure with %q\n%s", script, p.err, reason, &p.output)
	}
	return p.output.String()
}

// controlPlane is etcd and an API server in a desk's network.
type controlPlane struct {
	*desk
	token  string
	client *http.Client // keeps its connections, because a TLS handshake costs more than a request
}

func newControlPlane(t *testing.T) *controlPlane {
	t.Helper()
	return newControlPlaneIn(t, newNetwork(t))
}

func newControlPlaneIn(t *testing.T, network *netns.Namespace, programs ...string) *controlPlane {
	t.Helper()
	d := newDeskIn(t, network, append(programs, "helm", "kubectl", "etcd", "kube-apiserver", "kube-controller-manager")...)
	c := &controlPlane{d, rand.Text(), &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DialContext:     func(ctx context.Context, _, addr string) (net.Conn, error) { return d.net.Dial(ctx, addr) },
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}}}
	t.Cleanup(c.client.CloseIdleConnections)
	kit.Write(t, c.path("tokens"), c.token+",admin,admin,system:masters\n", 0o600)
	kit.Write(t, c.path(".kube/config"), fmt.Sprintf(`apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
clusters: [{name: test, cluster: {server: %q, insecure-skip-tls-verify: true}}]
users: [{name: admin, user: {token: %q}}]
`, apiServer, c.token), 0o600)
	kit.Write(t, c.path("admission"), admission, 0o644)
	c.start("etcd --data-dir etcd --unsafe-no-fsync")
	// The server makes apiserver.key for TLS before it reads the key for service accounts.
	server := c.start(`kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 0.0.0.0 --watch-cache=false \
		--advertise-address 192.0.2.1 --service-cluster-ip-range 10.96.0.0/24 --cert-dir . --token-auth-file tokens \
		--admission-control-config-file admission --kubelet-preferred-address-types InternalIP \
		--service-account-issuer test --service-account-key-file apiserver.key --service-account-signing-key-file apiserver.key`)
	harness.Await(t, "the API server", func() bool {
		server.mustRun()
		code, _ := c.call(http.MethodGet, "/readyz", "")
		return code == http.StatusOK
	}, server.output.String)
	return c
}

func (c *controlPlane) call(method, path, body string) (code int, answer string) {
	request, err := http.NewRequest(method, apiServer+path, strings.NewReader(body))
	kit.Must(c.t, err)
	request.Header.Set("Authorization", "Bearer "+c.token)
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	return c.send(request)
}

func (c *controlPlane) must(method, path, body string) string {
	c.t.Helper()
	code, answer := c.call(method, path, body)
	if code != http.StatusOK && code != http.StatusCreated {
		c.t.Fatalf("%s %s: %d %s", method, path, code, answer)
	}
	return answer
}

func (c *controlPlane) get(path string, object any) {
	c.t.Helper()
	kit.Must(c.t, json.Unmarshal([]byte(c.must(http.MethodGet, path, "")), object))
}

// send returns the code 0 and the error's text if there is no answer.
func (c *controlPlane) send(request *http.Request) (code int, answer string) {
	response, err := c.client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(body)
}
