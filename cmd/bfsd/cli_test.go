package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

func cliRun(t testing.TB, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out bytes.Buffer
	var errs kit.Buffer // a command may also say why it waits
	watchdog := time.AfterFunc(harness.Patience, func() {
		_ = pprof.Lookup("goroutine").WriteTo(&errs, 2) // a buffer takes all
		cancel()
	})
	code = run(ctx, args, &out, &errs)
	inTime := watchdog.Stop()
	if !inTime {
		harness.Hung(t, "bfsd %v has not ended after %v:\n%s%s", args, harness.Patience, &out, &errs)
	}
	return code, out.String(), errs.String()
}

// cliOK runs a command that must succeed, and returns its standard output.
func cliOK(t testing.TB, args ...string) string {
	t.Helper()
	code, out, errs := cliRun(t, args...)
	if code != exit.OK {
		t.Fatalf("bfsd %v exits with %d:\n%s%s", args, code, out, errs)
	}
	return out
}

func TestEveryCommandHasHelp(t *testing.T) {
	tier.Slow(t)
	for _, command := range []string{"", "up", "init", "replica", "gateway", "plain", "status", "doctor", "wait", "backup create", "backup restore", "mirror", "export-policy", "export-policy show", "export-policy set", "export-policy close", "fsck", "version"} {
		args := append(strings.Fields(command), "--help")
		code, out, _ := cliRun(t, args...)
		if code != exit.OK || !strings.Contains(out, "Usage: bfsd") {
			t.Errorf("bfsd %s exits with %d and prints:\n%s", strings.Join(args, " "), code, out)
		}
	}
}

func TestBadCommandLinesAreRefusedWithAdvice(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	busy := listenOn(t)
	broken := filepath.Join(dir, "broken.toml")
	if err := os.WriteFile(broken, []byte("version = 1\nreplicas = 4\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	made := initCluster(t)
	for _, test := range []struct {
		name string
		args []string
		code int
		says string
	}{
		{"unknown command", []string{"serve"}, exit.Usage, "bfsd --help"},
		{"no flags", []string{"replica"}, exit.Usage, "--id"},
		{"nothing to set aside", []string{"set-aside"}, exit.Usage, "--mirror"},
		{"three replicas", []string{"up", "--dir", dir + "/a", "--nfs", "127.0.0.1:0", "--replicas", "3"}, exit.Usage, "3f+1"},
		{"no port", []string{"up", "--dir", dir + "/b", "--nfs", "127.0.0.1"}, exit.Usage, "HOST:PORT"},
		{"port taken by up", []string{"up", "--dir", dir + "/c", "--nfs", busy}, exit.PortBusy, "This one is free: --nfs 127.0.0.1:"},
		{"port taken by plain", []string{"plain", "--nfs", busy}, exit.PortBusy, "choose another HOST:PORT"},
		{"unknown durability", []string{"up", "--dir", dir + "/d", "--nfs", "127.0.0.1:0", "--durability", "tape"}, exit.Usage, "durability"},
		{"every address", []string{"up", "--dir", dir + "/f", "--nfs", ":23999"}, exit.Usage, "give a specific address"},
		{"unknown front end", []string{"plain", "--frontend", "samba"}, exit.Usage, "go-nfs"},
		{"locks with go-nfs", []string{"plain", "--nfs", "127.0.0.1:0", "--frontend", "go-nfs", "--rpcbind", "serve"}, exit.Usage, "--frontend bfsd"},
		{"gateway in no namespace", []string{"gateway", "--config", made + "/cluster.toml", "--key", made + "/gateway-100/key", "--nfs", "127.0.0.1:0", "--netns", "no-such"}, exit.Failure, "ip netns list"},
		{"unknown rpcbind", []string{"plain", "--nfs", "127.0.0.1:0", "--rpcbind", "maybe"}, exit.Usage, "register"},
		{"no such cluster", []string{"status", "--config", dir + "/none.toml"}, exit.Failure, "none.toml"},
		{"broken cluster file", []string{"status", "--config", broken}, exit.Failure, "line 2"},
		{"two hosts", []string{"init", "--dir", dir + "/e", "--hosts", "a,b"}, exit.Usage, "3f+1"},
		{"a port in hosts", []string{"init", "--dir", dir + "/g", "--hosts", "a:1,b:1,c:1,d:1"}, exit.Usage, "--port sets the replicas' ports"},
		{"a port for a replacement", []string{"init", "--dir", made, "--replace", "2", "--hosts", "127.0.0.1:23056"}, exit.Usage, "replica 2 keeps its ports"},
		{"a replacement without a cluster", []string{"init", "--dir", dir + "/none", "--replace", "2"}, exit.Failure, "holds no cluster.toml"},
		{"too large a port", []string{"init", "--dir", dir + "/g", "--hosts", "a,b,c,d", "--port", "65534"}, exit.Usage, "65534 to 65536"},
		{"no such port", []string{"up", "--dir", dir + "/h", "--nfs", "127.0.0.1:99999"}, exit.Failure, "a port from 1 to 65535"},
		{"no directory for a backup", []string{"backup", "create", "--config", made + "/cluster.toml", "--output", dir + "/none/backup"}, exit.Failure, "there is no such directory"},
		{"an operator's key for a backup", []string{"backup", "create", "--config", made + "/cluster.toml", "--key", made + "/operator-102/key", "--output", dir + "/backup"}, exit.Failure, "is no backup"},
		{"a flag before its command", []string{"--config", made + "/cluster.toml", "status"}, exit.Usage, "bfsd status --config FILE"},
		{"a directory as the cluster file", []string{"status", "--config", made}, exit.Failure, "name the file cluster.toml in it"},
		{"the cluster file as the key", []string{"gateway", "--config", made + "/cluster.toml", "--key", made + "/cluster.toml"}, exit.Failure, "is no private key"},
		{"a new key over an old one", []string{"key", "make", "--config", made + "/cluster.toml", "100", "--number", "1", "--output", made + "/gateway-100/key"}, exit.Failure, "choose another name"},
		{"cluster is there", []string{"init", "--dir", made, "--hosts", "a,b,c,d"}, exit.Failure, "choose another --dir"},
		{"other size", []string{"up", "--dir", made, "--nfs", "127.0.0.1:0", "--replicas", "7"}, exit.Usage, "cluster of 4"},
		{"no such replica", []string{"replica", "--config", made + "/cluster.toml", "--id", "4"}, exit.Usage, "0 to 3"},
		{"other replica's key", []string{"replica", "--config", made + "/cluster.toml", "--id", "1", "--key", made + "/replica-2/key"}, exit.Failure, "is the key of replica 2"},
		{"gateway with a replica's key", []string{"gateway", "--config", made + "/cluster.toml", "--key", made + "/replica-2/key"}, exit.Failure, "use that of a gateway"},
		{"gateway with a backup's key", []string{"gateway", "--config", made + "/cluster.toml", "--key", made + "/backup-101/key", "--nfs", "127.0.0.1:0"}, exit.Failure, "is a read-only key"},
		{"gateway without a key", []string{"gateway", "--config", made + "/cluster.toml"}, exit.Usage, "--key"},
		{"no time for an answer", []string{"top", "--config", made + "/cluster.toml", "--timeout", "0"}, exit.Usage, "above zero"},
		{"nobody answers", []string{"status", "--config", made + "/cluster.toml"}, exit.NoQuorum, "0 of 4 replicas answer"},
	} {
		t.Run(test.name, func(t *testing.T) {
			code, out, errs := cliRun(t, test.args...)
			if code != test.code || !strings.Contains(errs, test.says) {
				t.Errorf("exit code %d, want %d, and this to say %q:\n%s%s", code, test.code, test.says, out, errs)
			}
		})
	}
}

// initCluster makes a cluster of four replicas on unused loopback addresses.
func initCluster(t *testing.T) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "cluster")
	cliOK(t, "init", "--dir", dir, "--hosts", "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1", "--port", "3")
	return dir
}

func TestInitWritesKeysThatOnlyTheirOwnerCanRead(t *testing.T) {
	dir := initCluster(t)
	for _, member := range []string{"replica-0", "replica-1", "replica-2", "replica-3", "gateway-100"} {
		info, err := os.Stat(filepath.Join(dir, member, "key"))
		if err != nil {
			t.Fatal(err)
		}
		if info.Mode().Perm() != 0o600 {
			t.Errorf("the key of %s has mode %v, want 0600", member, info.Mode().Perm())
		}
	}
	cluster, err := config.Load(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	if got := cluster.Replicas[1]; got.Peer != "127.0.0.1:6" || got.NFS != "127.0.0.1:7" || got.Status != "127.0.0.1:8" {
		t.Errorf("the second replica on a host has addresses %+v, want the three ports after the first's", got)
	}
}

func TestAnEncryptedKeyNeedsItsPassphrase(t *testing.T) {
	tier.Check(t)
	dir := t.TempDir()
	secret := filepath.Join(dir, "passphrase")
	if err := os.WriteFile(secret, []byte("correct horse\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster := filepath.Join(dir, "cluster")
	if code, _, errs := cliRun(t, "init", "--dir", cluster, "--hosts", "a,b,c,d", "--passphrase-file", secret); code != exit.OK {
		t.Fatal(errs)
	}
	key := filepath.Join(cluster, "gateway-100", "key")
	if _, err := (keyFlags{}).read(key); err == nil {
		t.Error("an encrypted key was read without its passphrase")
	}
	if _, err := (keyFlags{PassphraseFile: secret}).read(key); err != nil {
		t.Errorf("an encrypted key was not read with its passphrase: %v", err)
	}
}

func listenOn(t *testing.T) (addr string) {
	t.Helper()
	l, err := listen.TCP(t.Context(), "a test", "127.0.0.1:0")
	kit.Must(t, err)
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

func TestUpComesBackWithItsData(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	s := harness.Raced(t)
	dir := t.TempDir()
	addr := s.Addr(harness.FreePort(t))
	up := s.Start("up", "--dir", dir, "--nfs", addr)
	root, c := harness.MountLibrary(t, addr)
	if _, err := c.WriteFile(t.Context(), root, "kept", []byte("across a restart"), 0o644); err != nil {
		t.Fatal(err)
	}
	before := s.AwaitEqualRoots(dir)
	if before.Replicas[0].Durability != "disk" {
		t.Errorf("the durability of a new cluster is %q, want disk", before.Replicas[0].Durability)
	}
	up.Stop()
	if _, err := os.Stat(filepath.Join(dir, "replica-0", "pid")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("replica 0's pid file outlives it: %v", err)
	}

	s.Start("up", "--dir", dir, "--nfs", addr)
	again, c := harness.MountLibrary(t, addr)
	if !bytes.Equal(again, root) {
		t.Error("the root's handle changed with the restart")
	}
	file, err := c.Lookup(t.Context(), again, "kept")
	if err != nil {
		t.Fatal(err)
	}
	if data, err := c.ReadFile(t.Context(), file.Object); err != nil || string(data) != "across a restart" {
		t.Errorf("after the restart the file holds %q (%v)", data, err)
	}
}

// With all optimisations off in cluster.toml, a cluster serves the same files.
func TestAClusterServesItsFilesWithAllOptimisationsOff(t *testing.T) {
	tier.Check(t)
	s := harness.Local(t)
	dir := t.TempDir()
	addr := s.Addr(harness.FreePort(t))
	up := s.Start("up", "--dir", dir, "--nfs", addr)
	root, c := harness.MountLibrary(t, addr)
	large := bytes.Repeat([]byte("large"), 20_000) // beyond large_request_bytes, if that were on
	if _, err := c.WriteFile(t.Context(), root, "before", large, 0o644); err != nil {
		t.Fatal(err)
	}
	up.Stop()

	path := filepath.Join(dir, "cluster.toml")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	off := text
	for _, name := range []string{"macs", "batching", "digest_replies", "tentative", "read_only", "large_requests", "piggyback"} {
		on := []byte(name + " = true")
		if !bytes.Contains(off, on) {
			t.Fatalf("cluster.toml does not say %q", on)
		}
		off = bytes.Replace(off, on, []byte(name+" = false"), 1)
	}
	if err := os.WriteFile(path, off, 0o644); err != nil {
		t.Fatal(err)
	}
	s.Start("up", "--dir", dir, "--nfs", addr)
	root, c = harness.MountLibrary(t, addr)
	if _, err := c.WriteFile(t.Context(), root, "after", large, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"before", "after"} {
		file, err := c.Lookup(t.Context(), root, name)
		if err != nil {
			t.Fatal(err)
		}
		if data, err := c.ReadFile(t.Context(), file.Object); err != nil || !bytes.Equal(data, large) {
			t.Errorf("%s holds %d bytes (%v), want the %d written", name, len(data), err, len(large))
		}
	}
	s.AwaitEqualRoots(dir)
}

func TestAClusterWhoseFileWasLostKeepsItsKeys(t *testing.T) {
	tier.Slow(t)
	dir := initCluster(t)
	path := filepath.Join(dir, "cluster.toml")
	if err := os.Rename(path, path+".away"); err != nil {
		t.Fatal(err)
	}
	before, err := os.ReadFile(filepath.Join(dir, "replica-0", "key"))
	if err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"up", "--dir", dir, "--nfs", "127.0.0.1:0"}, {"init", "--dir", dir, "--hosts", "a,b,c,d"}} {
		if code, _, errs := cliRun(t, args...); code != exit.Failure || !strings.Contains(errs, "restore that file") {
			t.Errorf("%v exits with %d: %s", args, code, errs)
		}
	}
	after, err := os.ReadFile(filepath.Join(dir, "replica-0", "key"))
	if err != nil || !bytes.Equal(before, after) {
		t.Errorf("the key of replica 0 changed (%v)", err)
	}
	// An interrupted attempt leaves keys too, and can be repeated.
	if err := os.WriteFile(filepath.Join(dir, "making"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := cliRun(t, "init", "--dir", dir, "--hosts", "a,b,c,d"); code != exit.OK {
		t.Errorf("an attempt that was cut off cannot be repeated: %s", errs)
	}
}

func TestAStartInMemoryMakesOtherHandles(t *testing.T) {
	tier.Check(t)
	s := harness.Local(t)
	dir := t.TempDir()
	addr := s.Addr(harness.FreePort(t))
	up := s.Start("up", "--dir", dir, "--nfs", addr, "--durability", "memory")
	before, _ := harness.MountLibrary(t, addr)
	up.Stop()
	s.Start("up", "--dir", dir, "--nfs", addr)
	after, c := harness.MountLibrary(t, addr)
	if bytes.Equal(before, after) {
		t.Error("another file system has the same handles")
	}
	if _, err := c.GetAttr(t.Context(), before); err == nil {
		t.Error("a handle of the file system before is taken")
	}
}

func TestDurabilityDoesNotHideFiles(t *testing.T) {
	tier.Check(t)
	s := harness.Local(t)
	dir := t.TempDir()
	up, _ := harness.StartUp(s, dir, "--durability", "os")
	up.Stop()
	code, _, errs := cliRun(t, "up", "--dir", dir, "--nfs", "127.0.0.1:0", "--durability", "memory")
	if code != exit.Usage || !strings.Contains(errs, "kept on disk") {
		t.Errorf("exit code %d: %s", code, errs)
	}
}

func TestUpStartsWithoutAReplicaThatCannot(t *testing.T) {
	tier.Check(t)
	s := harness.Local(t)
	dir := filepath.Join(t.TempDir(), "a dir with 'odd' name")
	addr := s.Addr(harness.FreePort(t))
	s.Start("up", "--dir", dir, "--nfs", addr).Stop()
	if err := os.Remove(filepath.Join(dir, "replica-2", "key")); err != nil {
		t.Fatal(err)
	}
	up := s.Start("up", "--dir", dir, "--nfs", addr)
	harness.Await(t, "up to say so", func() bool { return strings.Contains(up.Output.String(), "replica 2 ended") }, up.Output.String)
	harness.Await(t, "three replicas", func() bool { return s.Status(dir).Up() == 3 }, up.Output.String)
}

func TestTheProcessesOfAClusterEndWithUp(t *testing.T) {
	tier.Slow(t)
	s := harness.Local(t)
	dir := t.TempDir()
	up, _ := harness.StartUp(s, dir)
	pids := make([]int, 4)
	for i := range pids {
		pids[i] = harness.ReadPid(t, dir, uint32(i))
	}
	if err := up.Cmd.Process.Kill(); err != nil { // kill -9: none of its own code runs afterwards
		t.Fatal(err)
	}
	harness.Receive(t, "the end of the process", up.Ended)
	for i, pid := range pids {
		harness.Await(t, fmt.Sprintf("replica %d to end", i), func() bool {
			return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)
		}, func() string { return fmt.Sprintf("process %d still runs", pid) })
	}
}

func TestTwoUpsOnOneDirectoryAreRefused(t *testing.T) {
	tier.Slow(t)
	s := harness.Local(t)
	dir := t.TempDir()
	harness.StartUp(s, dir)
	code, _, errs := cliRun(t, "up", "--dir", dir, "--nfs", "127.0.0.1:0")
	if code != exit.Failure || !strings.Contains(errs, "another bfsd process is using it") {
		t.Errorf("exit code %d: %s", code, errs)
	}
}

func TestAReplicaThatWasKilledCanBeStartedAgain(t *testing.T) {
	tier.Check(t)
	s := harness.Local(t)
	dir := t.TempDir()
	up, addr := harness.StartUp(s, dir)
	root, c := harness.MountLibrary(t, addr)
	write := func(name string) {
		t.Helper()
		if _, err := c.WriteFile(t.Context(), root, name, []byte(name), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("before")
	if err := syscall.Kill(harness.ReadPid(t, dir, 2), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	write("meanwhile")
	harness.Await(t, "up to say so", func() bool { return strings.Contains(up.Output.String(), "replica 2 ended") },
		up.Output.String)
	s.StartReplica(dir, 2)
	write("after")
	s.AwaitEqualRoots(dir)
}

func TestFsckFindsACheckpointSound(t *testing.T) {
	tier.Slow(t)
	s := harness.Local(t)
	dir := t.TempDir()
	harness.InitFrequent(t, dir)
	up, addr := harness.StartUp(s, dir)
	root, c := harness.MountLibrary(t, addr)
	for i := range 30 { // beyond a checkpoint
		if _, err := c.WriteFile(t.Context(), root, fmt.Sprint(i), []byte("x"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	harness.Await(t, "a stable checkpoint", func() bool { return s.Status(dir).Replicas[1].Stable > 0 }, func() string { return fmt.Sprint(s.Status(dir)) })
	if code, _, errs := cliRun(t, "fsck", "--config", dir+"/cluster.toml", "--id", "1"); code != exit.Failure || !strings.Contains(errs, "another bfsd process") {
		t.Errorf("fsck of a running replica exits with %d: %s", code, errs)
	}
	up.Stop()
	code, out, errs := cliRun(t, "fsck", "--config", dir+"/cluster.toml", "--id", "1")
	if code != exit.OK || !strings.Contains(out, "is sound") {
		t.Errorf("fsck exits with %d: %s%s", code, out, errs)
	}
}
