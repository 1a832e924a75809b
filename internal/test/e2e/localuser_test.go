package e2e

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/nlm"
	"bfsd/nfs/nsm"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// socketOf connects with a socket that belongs to a user.
func socketOf(s *harness.Site, uid int, addr string) (conn net.Conn) {
	s.T.Helper()
	kit.Must(s.T, s.Network.Do(func() (err error) {
		_, _ = unix.SetfsuidRetUid(uid)
		defer func() { _, _ = unix.SetfsuidRetUid(0) }()
		conn, err = net.Dial("tcp", addr)
		return err
	}))
	s.T.Cleanup(func() { conn.Close() })
	return conn
}

// namesOthers has user 1001 claim to be user 1000 and root. It reports whether that has worked.
func namesOthers(s *harness.Site, addr string) bool {
	t := s.T
	t.Helper()
	ctx := t.Context()
	top, root := s.MountLibrary(addr)
	dir, err := root.Mkdir(ctx, top, strings.ReplaceAll(addr, ":", "-"), nfs3.Sattr{Mode: new(uint32(0o777))})
	kit.Must(t, err)
	diary, err := root.As(1000, 1000).WriteFile(ctx, dir.Object, "diary", []byte("secret"), 0o600)
	kit.Must(t, err)

	user := nfsclient.New(socketOf(s, 1001, addr))
	defer user.Close()
	_, readErr := user.As(1000, 1000).ReadFile(ctx, diary)
	made, err := user.As(0, 0).Create(ctx, dir.Object, "shell", nfs3.Guarded, nfs3.Sattr{Mode: new(uint32(0o4755))})
	kit.Must(t, err)
	if readErr == nil && made.Attr.UID == 0 {
		return true
	}
	if status, _ := nfsclient.Status(readErr); status != nfs3.ErrAcces || made.Attr.UID != 1001 || made.Attr.GID == 0 {
		t.Errorf("at %s, user 1001 reads another's file with the error %v, and makes one of %d:%d", addr, readErr, made.Attr.UID, made.Attr.GID)
	}
	return false
}

func isDenied(s *harness.Site, addr string, call rpc.Call) bool {
	client := rpc.NewClient(socketOf(s, 1001, addr))
	defer client.Close()
	call.Cred.Flavor = rpc.AuthSys
	_, err := client.Call(s.T.Context(), call, func(*xdr.Encoder) {})
	_, denied := errors.AsType[*rpc.DeniedError](err)
	return denied
}

func TestALocalUserActsOnlyAsThatUser(t *testing.T) {
	tier.Slow(t)
	s := harness.NewSite(t)
	dir := filepath.Join(t.TempDir(), "cluster")
	const gateway = "127.0.0.1:12049"
	up := s.Start("up", "--dir", dir, "--nfs", gateway, "--max-bytes", "64MiB")
	replica := fmt.Sprintf("127.0.0.1:%d", harness.ReplicaNFSPort(t, dir, 1))
	for _, addr := range []string{gateway, "127.0.0.1:2049", replica} {
		if namesOthers(s, addr) {
			t.Errorf("user 1001 is root at %s", addr)
		}
	}
	const smNotify = 6
	for _, call := range []rpc.Call{
		{Prog: nlm.Program, Vers: nlm.Version, Proc: uint32(nlm.ProcUnlock)},
		{Prog: nsm.Program, Vers: nsm.Version, Proc: smNotify},
	} {
		if !isDenied(s, gateway, call) {
			t.Errorf("user 1001 may free the machine's locks by program %d", call.Prog)
		}
		call.Proc = 0
		if isDenied(s, gateway, call) {
			t.Errorf("user 1001 cannot ping program %d", call.Prog)
		}
	}
	up.Stop()

	s.Start("up", "--dir", dir, "--nfs", "127.0.0.2:12049", "--trust-local-users")
	if !namesOthers(s, "127.0.0.2:12049") {
		t.Error("--trust-local-users has no effect")
	}

	s.Start("plain", "--nfs", "127.0.0.3:12049", "--frontend", "go-nfs")
	if !isDenied(s, "127.0.0.3:12049", rpc.Call{Prog: nfs3.Program, Vers: nfs3.Version, Proc: uint32(nfs3.ProcRead)}) {
		t.Error("go-nfs, where every call is root's, serves user 1001")
	}
}

// The kernel mounts its own machine's gateway for all users, also from a port that is not reserved.
// Beside it, libnfs acts as the user who runs it.
func TestTheKernelNamesAnybodyAndLibnfsItsOwnUser(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	prereq.Program(t, "nfs-cp")
	_, machines := ownMachines(t, secondKernel())
	for i, m := range machines {
		m.killGateway()
		m.gateway = strings.Join(withAccounts(t), " ") + " " + m.gateway
		m.startGateway()
		m.run(teamUsers + fmt.Sprintf(`mount -t nfs -o %s 127.0.0.1:/ /mnt/own
d=d%d; mkdir -m 1777 /mnt/own/$d; cd /mnt/own/$d
ann 'umask 077; echo secret >diary'
echo plan >team; chown 0:2005 team; chmod 640 team
test "$(stat -c %%u diary)" = 1001
denied eve cat diary
url() { echo "'nfs://127.0.0.1/$d/$1?version=3&nfsport=12049&mountport=12049${2:-}'"; }
test "$(ann nfs-cat "$(url diary)")" = secret
says ACCES eve nfs-cat "$(url diary '&uid=1001')"
says ACCES eve nfs-cat "$(url team '&gid=2005')"
test "$(max nfs-cat "$(url team)")" = plan
max nfs-cp /etc/passwd "$(url copy '&uid=0&gid=0')"
test "$(stat -c %%u:%%g copy)" = 1017:1017`, []string{"noresvport", "resvport"}[i], i))
	}
}

// 70 machines with nconnect=16.
func TestAFrontEndKeepsMoreThanAThousandConnections(t *testing.T) {
	tier.Slow(t)
	s := harness.NewSite(t)
	const addr = "127.0.0.1:12049"
	server := s.Start("plain", "--nfs", addr, "--log-level", "info", "--trust-local-users")
	logged := func() bool { return strings.Contains(server.Output.String(), "connections_max=") }
	harness.Await(t, "the limit in the log", logged, server.Output.String)
	var clients []*nfsclient.Client
	for range 70 * 16 {
		client := nfsclient.New(socketOf(s, 0, addr))
		defer client.Close()
		kit.Must(t, client.Null(t.Context()))
		clients = append(clients, client)
	}
	for _, client := range clients {
		kit.Must(t, client.Null(t.Context()))
	}
}
