package deploy_test

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
)

const (
	// officeUser is unprivileged, and in every /etc/passwd, where fusermount3 looks for it.
	officeUser    = 1
	vaultPassword = "a password that no replica sees"
)

// office is a cluster with default settings, for two machines that run gocryptfs.
type office struct {
	t       *testing.T
	dir     string // with cluster.toml, the keys and the stores
	network *kernelclient.Network
	members []*harness.Server
}

func newOffice(t *testing.T) *office {
	t.Helper()
	prereq.Program(t, "gocryptfs")
	prereq.Program(t, "fusermount3")
	o := &office{t: t, dir: t.TempDir(), network: kerneltest.Network(t, kernelclient.UML.Available)}
	o.operate("host=" + kernelclient.Address + "\nbfsd init --dir . --hosts $host,$host,$host,$host --gateways desk,laptop --max-bytes 64MiB")
	for i := range 4 {
		o.start("replica", "--id", strconv.Itoa(i))
	}
	o.operate("bfsd wait")
	// The gateways run beside the replicas, so the machines are other hosts to them.
	guests := netip.MustParsePrefix(kernelclient.Address + "/24").Masked()
	o.operate("bfsd export-policy allow --front-end desk,laptop --squash none --nfs-clients " + guests.String())
	return o
}

// operate runs a script in the cluster's directory, and returns its output. It must succeed.
func (o *office) operate(script string) string {
	o.t.Helper()
	cmd := o.network.Command(o.t.Context(), "sh", "-euc", script)
	cmd.Dir, cmd.Env = o.dir, []string{"PATH=" + filepath.Dir(testbin.Bfsd(o.t)) + ":" + os.Getenv("PATH")}
	return kit.Output(o.t, cmd)
}

// start runs a replica or gateway until stop.
func (o *office) start(args ...string) {
	o.t.Helper()
	site := harness.Site{T: o.t, Network: o.network}
	cmd := site.Command(context.WithoutCancel(o.t.Context()), append(args, "--config", "cluster.toml")...)
	cmd.Dir = o.dir
	o.members = append(o.members, site.Launch(cmd))
}

func (o *office) stop() {
	for _, member := range slices.Backward(o.members) {
		member.Stop()
	}
}

// workstation is a machine with a kernel and a gateway of its own, mounted at /mnt/bfsd as
// docs/encryption.md says.
type workstation struct {
	t     *testing.T
	guest *kernelclient.Guest
}

func (o *office) workstation(gateway int) workstation {
	o.t.Helper()
	port := 13000 + gateway
	o.start("gateway", "--key", fmt.Sprintf("gateway-%d/key", gateway), "--nfs", fmt.Sprintf("%s:%d", kernelclient.Address, port))
	guest, err := o.network.StartGuest(o.t.Context(), kernelclient.GuestOptions{Kind: kernelclient.UML, Modules: []string{"nfsv4", "fuse"}})
	kit.Must(o.t, err)
	w := workstation{o.t, guest}
	w.run(0, fmt.Sprintf(`mkdir /mnt/bfsd
mount -t nfs -o vers=4,hard,actimeo=0,port=%d %s:/ /mnt/bfsd
chown %d /mnt/bfsd
chmod 666 /dev/fuse`, port, kernelclient.Address, officeUser))
	return w
}

// run runs a script in the home directory, and answers its questions with the password.
func (w workstation) run(user uint32, script string) string {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), 3*time.Minute)
	defer cancel()
	// Daemons would keep a pipe open.
	const shell = `cd; log=$(mktemp); sh -euc "$0" >"$log" 2>&1; code=$?; cat "$log"; exit $code`
	job := kernelclient.Job{Args: []string{"sh", "-c", shell, script}, UID: user, GID: user, Stdin: bytes.Repeat([]byte(vaultPassword+"\n"), 2)}
	out, err := w.guest.Output(ctx, job)
	if err != nil {
		w.t.Fatalf("%s\n%v", script, err)
	}
	return strings.TrimSpace(out)
}

// types runs a script as the user. It must succeed.
func (w workstation) types(script string) {
	w.t.Helper()
	w.run(officeUser, script)
}

// sees is types for a script that must print want.
func (w workstation) sees(what, script, want string) {
	w.t.Helper()
	if got := w.run(officeUser, script); got != want {
		w.t.Errorf("%s: got %q, want %q", what, got, want)
	}
}
