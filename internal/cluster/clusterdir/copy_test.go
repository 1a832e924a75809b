package clusterdir

import (
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/config"
)

func TestADirectoryOfAnEarlierReleaseIsACopyOnlyAtAnotherPort(t *testing.T) {
	for _, c := range []struct {
		record, nfs string
		isCopy      bool
	}{
		{`{}`, "127.0.0.1:12049", false},
		{`{}`, "127.0.0.1:13049", true},
		{`{"flags":["--nfs=10.0.0.1:13049"]}`, "10.0.0.1:13049", false},
		{`{"flags":["--nfs=10.0.0.1:13049"]}`, "10.0.0.1:12049", true},
		{`{"flags":["--nfs=10.0.0.1:13049"]}`, "10.0.0.2:12049", false},
		{`{"flags":["--nfs=10.0.0.1:0"]}`, "10.0.0.1:40000", false},
		{`damaged`, "127.0.0.1:13049", false},
	} {
		dir := t.TempDir()
		kit.Write(t, filepath.Join(dir, upStarted), c.record, 0o644)
		if found := FindCopy(dir, new(config.Cluster), c.nfs); (found != Copy{}) != c.isCopy {
			t.Errorf("with the record %s and the address %s, it is %+v", c.record, c.nfs, found)
		}
	}
}

// upDir is a directory in which bfsd up has run. Its replica 1 has its store on another disk.
type upDir struct {
	*testing.T
	top     string // has the directory "original"
	cluster *config.Cluster
	peer    net.Listener // at the address of replica 0
}

func newUpDir(t *testing.T) upDir {
	peer, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	kit.Must(t, err)
	t.Cleanup(func() { peer.Close() })
	addrs := make([]config.Addresses, 4)
	for i := range addrs {
		addr := func(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(3*i+port)) }
		addrs[i] = config.Addresses{Peer: addr(1), NFS: addr(2), Status: addr(3)}
	}
	addrs[0].Peer = peer.Addr().String()
	cluster, ids, err := config.Generate(config.Options{Replicas: addrs, Gateways: []string{"gateway"}, Operators: []string{"operator"}})
	kit.Must(t, err)
	u := upDir{t, t.TempDir(), cluster, peer}
	kit.Must(t, Write(u.path("original"), cluster, ids, nil, nil))
	u.sh("mkdir disk original/replica-0/store; touch disk/log original/lock original/replica-0/lock original/replica-0/store/log; ln -s $PWD/disk original/replica-1/store")
	u.start("original")
	return u
}

func (u upDir) path(name string) string { return filepath.Join(u.top, name) }

func (u upDir) sh(script string) {
	u.Helper()
	kit.Output(u, exec.Command("sh", "-ec", `cd "$0"; `+script, u.top))
}

func (u upDir) start(name string) {
	u.Helper()
	kit.Must(u, RecordUp(u.path(name), nil, FindCopy(u.path(name), u.cluster, "")))
}

func (u upDir) refuses(file string, want bool) {
	u.Helper()
	if err := RefuseCopy(u.path(file)); (err != nil) != want {
		u.Errorf("%s is refused: %v, want %t", file, err, want)
	}
}

func TestACopyIsRefusedUntilItHasRun(t *testing.T) {
	u := newUpDir(t)
	u.peer.Close() // the original may start later
	u.sh("cp -a original copy; ln -s copy door; ln -s copy/cluster.toml linked.toml; cp -a original bare; ln -sf ../original/cluster.toml bare")
	for _, file := range []string{"copy/cluster.toml", "door/cluster.toml", "linked.toml", "bare/cluster.toml"} {
		u.refuses(file, true)
	}
	u.start("copy")
	u.refuses("copy/cluster.toml", false)
}

func TestACopyIsRefusedWhileAnotherClusterHasItsAddresses(t *testing.T) {
	u := newUpDir(t)
	u.sh("cp -a original copy; mv original moved")
	release, err := Lock(u.path("moved/replica-0"))
	kit.Must(t, err)
	defer release()
	u.refuses("copy/cluster.toml", true)
	u.refuses("moved/cluster.toml", false)
}

func TestACopyLearnsNoChangeOfReplicasFromServices(t *testing.T) {
	u := newUpDir(t)
	u.sh("cp -a original copy")
	u.start("copy")
	for name, want := range map[string]bool{"original": true, "copy": false} {
		dirs := nearbyDirs(u.path(name))
		if slices.Contains(dirs, "/var/lib/bfsd-gateway") != want {
			t.Errorf("the %s learns from %q", name, dirs)
		}
	}
}

func TestHonestDirectoriesAreNoCopies(t *testing.T) {
	u := newUpDir(t)
	u.sh("ln -s original door; mkdir laptop; cp -a original/cluster.toml original/operator-* laptop")
	for _, dir := range []string{"original", "door", "laptop"} {
		u.refuses(dir+"/cluster.toml", false)
	}
	u.peer.Close()
	u.sh("mv original moved; mv laptop original")
	u.refuses("moved/cluster.toml", false)
	kit.Must(t, RefuseSharedHome(u.path("moved/replica-1")))
}

func TestACopyIsFoundAfterALinkWasTurnedToIt(t *testing.T) {
	u := newUpDir(t)
	u.sh("ln -s original current")
	u.start("current")
	u.sh("cp -a original copy; ln -sfn copy current")
	u.refuses("current/cluster.toml", true)
}

func TestACopyMayShareNoFileWithItsOriginal(t *testing.T) {
	const unrecorded = `; echo '{"flags":["--nfs=h:1"]}' >copy/new; mv copy/new copy/started-up`
	for script, shares := range map[string]bool{
		"cp -a original copy":                                                                                              true,
		"cp -a original copy" + unrecorded:                                                                                 true,
		"rm original/replica-1/store; cp -al original copy":                                                                true,
		"rm original/replica-1/store; cp -al original copy" + unrecorded:                                                   true,
		"cp -aL original copy; ln -sf $PWD/original/replica-0/store/log copy/replica-0/store":                              true,
		"rm original/replica-1/store; mv original/gateway-* disk; ln -s $PWD/disk/gateway-* original; cp -a original copy": true,
		"cp -aL original copy":                                                                                             false,
		"cp -aL original copy" + unrecorded:                                                                                false,
		"cp -a original copy; cp -a disk disk2; ln -sfn $PWD/disk2 copy/replica-1/store":                                   false,
		"cp -aL original copy; ln -s /dev/null original/replica-0/log; ln -s /dev/null copy/replica-0/log":                 false,
	} {
		u := newUpDir(t)
		u.sh(script)
		err := FindCopy(u.path("copy"), u.cluster, "h:2").RefuseSharedFiles(u.path("copy"), u.cluster)
		if (err != nil) != shares {
			t.Errorf("after %s: %v", script, err)
		}
	}
}
