package wirediff

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"text/template"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/nfs"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/nfstest"
)

const (
	nfsPort   = 2049
	mountPort = 20048
	// scripts is the directory of the benchmark's scripts that start the other servers.
	scripts = "../../../bench/andrew/"
)

// server is one of the compared servers.
type server struct {
	name string
	c    *nfsclient.Client
	root nfs3.FH

	// For version 4.2:
	dial    func() (net.Conn, error)
	path    string // of the export, without a final slash
	session *session
}

// missing returns an error if a required program is not installed.
func missing() error {
	for _, program := range []string{"rpc.nfsd", "ganesha.nfsd", "rpcbind", "mkfs.ext4"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("%s is not installed (make bench-deps installs it)", program)
		}
	}
	return kernelclient.UML.Available()
}

func startBfsd(t *testing.T) *server {
	t.Helper()
	fs := fsstate.New(fsstate.Config{Mode: 0o755})
	s := nfs.NewServer(nfs.NewLocal(fs, time.Now), nfs.Config{ClusterID: [8]byte{1}, Locks: &nfs.LockConfig{}, Log: slog.New(slog.DiscardHandler)})
	addr := nfstest.Serve(t, s)
	c, err := nfsclient.Dial(t.Context(), addr)
	kit.Must(t, err)
	srv := mounted(t, "bfsd", c, c, "/")
	srv.dial = func() (net.Conn, error) { return net.Dial("tcp", addr) }
	return srv
}

// startKnfsd boots a user-mode Linux that serves an ext4.
func startKnfsd(t *testing.T, n *kernelclient.Network) *server {
	t.Helper()
	disk := filepath.Join(t.TempDir(), "disk")
	// With ea_inode an extended attribute may be larger than a block.
	kit.Output(t, exec.Command("mkfs.ext4", "-q", "-O", "ea_inode,^has_journal", disk, "4G"))
	g, err := n.StartGuest(t.Context(), kernelclient.GuestOptions{Kind: kernelclient.UML, Modules: []string{"nfsd", "loop"}})
	kit.Must(t, err)
	script := kit.Read(t, scripts+"knfsd.sh")
	const export = "/mnt/export"
	_, err = g.Output(t.Context(), kernelclient.Job{
		Args: []string{"sh", "-euc", script},
		Env:  []string{"EXPORT=" + export, fmt.Sprintf("MOUNT_PORT=%d", mountPort), "DISK=" + disk, "VERSION=4"},
	})
	kit.Must(t, err)
	return connect(t, n, "knfsd", g.Address(), export)
}

func startGanesha(t *testing.T, n *kernelclient.Network) *server {
	t.Helper()
	export, config := t.TempDir(), filepath.Join(t.TempDir(), "ganesha.conf")
	kit.Must(t, os.Chmod(export, 0o755))
	var conf bytes.Buffer
	err := template.Must(template.New("").Parse(kit.Read(t, scripts+"ganesha.conf"))).Execute(&conf, map[string]any{
		"Port": nfsPort, "MountPort": mountPort, "Export": export, "FSAL": "VFS", "InodeBytes": 1 << 20, "Version": 4,
	})
	kit.Must(t, err)
	kit.Must(t, os.WriteFile(config, conf.Bytes(), 0o600))
	cmd := n.Command(context.WithoutCancel(t.Context()), "sh", "-euc", kit.Read(t, scripts+"ganesha.sh"), "ganesha", config)
	cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWNS | syscall.CLONE_NEWPID
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL // ends the whole process namespace
	kit.Must(t, n.Namespace().Do(cmd.Start))
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // the intended end
		_ = cmd.Wait()
	})
	srv := connect(t, n, "ganesha", kernelclient.Address, export)
	srv.path = export
	return srv
}

// connect mounts from a server that may not be listening yet.
func connect(t *testing.T, n *kernelclient.Network, name, host, export string) *server {
	t.Helper()
	var clients [2]*nfsclient.Client
	for i, port := range []int{nfsPort, mountPort} {
		var conn net.Conn
		var err error
		harness.Await(t, name+" to listen", func() bool {
			conn, err = n.Dial(t.Context(), fmt.Sprintf("%s:%d", host, port))
			return err == nil
		}, func() string { return err.Error() })
		clients[i] = nfsclient.New(conn)
	}
	srv := mounted(t, name, clients[0], clients[1], export)
	srv.dial = func() (net.Conn, error) { return n.Dial(t.Context(), fmt.Sprintf("%s:%d", host, nfsPort)) }
	return srv
}

func mounted(t *testing.T, name string, c, mounter *nfsclient.Client, export string) *server {
	t.Helper()
	t.Cleanup(func() { c.Close(); mounter.Close() })
	root, err := mounter.Mount(t.Context(), export)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return &server{name: name, c: c, root: root}
}
