package clusterdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

func generate(t *testing.T) (*config.Cluster, []auth.Identity) {
	t.Helper()
	addrs := make([]config.Addresses, 4)
	for i := range addrs {
		addrs[i].Peer = fmt.Sprintf("127.0.0.1:%d", 1+i)
	}
	cluster, ids, err := config.Generate(config.Options{Replicas: addrs, Gateways: []string{"gateway"}, Durability: config.Disk})
	kit.Must(t, err)
	return cluster, ids
}

// matches fails unless every member's key in a directory is that of its cluster.toml.
func matches(t *testing.T, dir string) {
	t.Helper()
	cluster, err := config.Load(filepath.Join(dir, "cluster.toml"))
	kit.Must(t, err)
	for _, home := range []string{"replica-0", "replica-1", "replica-2", "replica-3", "gateway-100"} {
		id, err := auth.ReadKeyFile(filepath.Join(dir, home, "key"), func() ([]byte, error) { return nil, nil })
		if err == nil {
			_, err = cluster.Keyring(id)
		}
		if err != nil {
			t.Errorf("%s: %v", home, err)
		}
	}
}

// While a process makes a cluster, another one cannot replace its keys.
func TestTwoClustersDoNotMix(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "cluster")
	cluster, ids := generate(t)
	other, others := generate(t)
	err := Write(dir, cluster, ids, nil, func() error {
		if err := Write(dir, other, others, nil, nil); err == nil || !strings.Contains(err.Error(), "another bfsd process") {
			t.Errorf("making another cluster meanwhile: %v", err)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := Write(dir, other, others, nil, nil); err == nil || !strings.Contains(err.Error(), "cluster.toml exists") {
		t.Errorf("making another cluster afterwards: %v", err)
	}
	matches(t, dir)
	if _, err := os.Stat(filepath.Join(dir, "making")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the file that marks an attempt stays: %v", err)
	}
}

// A replacement that cannot save cluster.toml leaves the old key in its place: the member could not start again with the
// new one.
func TestAFailedReplacementKeepsTheKey(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "cluster")
	cluster, ids := generate(t)
	if err := Write(dir, cluster, ids, nil, nil); err != nil {
		t.Fatal(err)
	}
	g := &cluster.Clients[0]
	who, home := wire.Principal{Role: wire.RoleClient, ID: uint32(g.ID)}, Client(dir, g)
	if err := Rekey(cluster, filepath.Join(dir, "missing", "cluster.toml"), who, &g.Key, home, nil); err == nil {
		t.Fatal("cluster.toml was saved in a missing directory")
	}
	matches(t, dir)
	if err := Rekey(cluster, filepath.Join(dir, "cluster.toml"), who, &g.Key, home, nil); err != nil {
		t.Fatal(err)
	}
	matches(t, dir)
	files, err := os.ReadDir(home)
	if err != nil || len(files) != 2 {
		t.Errorf("beside the key and the old one there are %v, %v", files, err)
	}
}

// A cluster made inside a git repository adds no secret to it.
func TestGitIgnoresKeys(t *testing.T) {
	prereq.Program(t, "git")
	repository := t.TempDir()
	git := func(args ...string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), "git", append([]string{"-C", repository}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("git %q: %v: %s", args, err, out)
		}
		return string(out)
	}
	git("init", "--quiet")
	cluster, ids := generate(t)
	dir := filepath.Join(repository, "cluster")
	imported := func() error { return os.WriteFile(filepath.Join(dir, "genesis"), []byte("all files"), 0o600) }
	if err := Write(dir, cluster, ids, nil, imported); err != nil {
		t.Fatal(err)
	}
	git("add", "--all")
	if added := git("ls-files", "--cached"); added != "cluster/.gitignore\ncluster/cluster.toml\n" {
		t.Errorf("git add --all takes\n%s", added)
	}
}
