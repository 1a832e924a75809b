package callers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
	"bfsd/nfs/denials"
	"bfsd/nfs/rpc"
)

const (
	ann, stranger = 1001, 1002 // only Ann has an account

	anybody, denied = -1, -2 // outcomes beside a user's id
)

func accounts(_ context.Context, uid uint32) ([]uint32, error) {
	if uid == ann {
		return []uint32{100, 27}, nil
	}
	return nil, errors.New("no such user")
}

// machines returns two network namespaces on one link. The first has secondary addresses, too.
func machines(t *testing.T) (here, there *netns.Namespace) {
	t.Helper()
	prereq.Kernel(t, netns.Available())
	for _, n := range []**netns.Namespace{&here, &there} {
		made, err := netns.New(t.Context())
		kit.Must(t, err)
		t.Cleanup(func() { made.Close() })
		*n = made
	}
	kit.Must(t, here.IP(t.Context(), "link add left type veth peer name right netns "+there.Path(), "link set left up",
		"addr add 10.9.0.1/24 dev left", "addr add 10.9.0.3/24 dev left", "addr add fd09::1/64 dev left nodad", "addr add fd09::3/64 dev left nodad"))
	kit.Must(t, there.IP(t.Context(), "link set right up", "addr add 10.9.0.2/24 dev right", "addr add fd09::2/64 dev right nodad"))
	return here, there
}

// as runs f in a namespace, where its sockets belong to a user. It keeps root's capabilities.
func as(t *testing.T, n *netns.Namespace, uid int, f func() error) {
	t.Helper()
	kit.Must(t, n.Do(func() error {
		_, _ = unix.SetfsuidRetUid(uid)
		defer func() { _, _ = unix.SetfsuidRetUid(0) }()
		return f()
	}))
}

func set(t *testing.T, n *netns.Namespace, name, value string) {
	t.Helper()
	kit.Must(t, n.Do(func() error { return os.WriteFile("/proc/sys/net/"+name, []byte(value), 0o600) }))
}

// connect returns what a server at all addresses of a machine sees of a user's socket, and that
// socket.
func connect(t *testing.T, network string, server, client *netns.Namespace, uid int, from, to string) (s sender, own net.Conn) {
	t.Helper()
	l, err := server.Listen(t.Context(), "[::]:0")
	kit.Must(t, err)
	defer l.Close()
	s.to = netip.AddrPortFrom(netip.MustParseAddr(to), l.Addr().(*net.TCPAddr).AddrPort().Port())
	source := netip.MustParseAddrPort(from)
	dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(source)}
	if network == "udp" {
		dialer.LocalAddr = net.UDPAddrFromAddrPort(source)
	}
	as(t, client, uid, func() (err error) {
		own, err = dialer.Dial(network, s.to.String())
		return err
	})
	t.Cleanup(func() { own.Close() })
	s.from = netip.MustParseAddrPort(own.LocalAddr().String())
	if network == "tcp" {
		s.conn, err = l.Accept()
		kit.Must(t, err)
		t.Cleanup(func() { s.conn.Close() })
	}
	return s, own
}

// expect asks a guard in a namespace as whom a call acts that names root.
func expect(t *testing.T, n *netns.Namespace, p Policy, space listen.Space, s sender, want int) {
	t.Helper()
	g := p.newGuard(t.Context(), space, accounts, slog.New(slog.DiscardHandler), denials.New(slog.New(slog.DiscardHandler)))
	var confine rpc.Confine
	refusal := n.Do(func() (err error) {
		confine, err = g.admit(s.from, s.to, s.conn)
		return err
	})
	got := anybody
	if refusal != nil {
		got = denied
	} else if confine != nil {
		cred, err := confine(t.Context(), rpc.Credential{Flavor: rpc.AuthSys})
		kit.Must(t, err)
		got = int(cred.UID)
	}
	if got != want {
		t.Errorf("with %+v, a call from %v to %v (TCP: %t) acts as %d, want %d (%v)", p, s.from, s.to, s.conn != nil, got, want, refusal)
	}
}

func TestACallFromThisMachineActsAsTheOwnerOfItsSocket(t *testing.T) {
	tier.Slow(t)
	here, _ := machines(t)
	for _, network := range []string{"tcp", "udp"} {
		for from, to := range map[string]string{
			"127.0.0.1:0": "127.0.0.1", "127.7.7.7:0": "127.0.0.2", "10.9.0.1:0": "127.0.0.1", "10.9.0.3:0": "10.9.0.1",
			"[::1]:0": "::1", "[fd09::3]:0": "fd09::1",
		} {
			s, _ := connect(t, network, here, here, ann, from, to)
			expect(t, here, Policy{}, "", s, ann)
			expect(t, here, Policy{AnyPort: true}, "", s, ann)
			expect(t, here, Policy{TrustLocalUsers: true}, "", s, anybody)
			expect(t, here, Policy{TrustLocalUsers: true, AnyPort: true}, "", s, anybody)
		}
		s, _ := connect(t, network, here, here, 0, "127.0.0.1:0", "127.0.0.1")
		expect(t, here, Policy{}, "", s, anybody)
	}
}

func TestAGatewayInANamespaceKnowsTheUsersOutsideIt(t *testing.T) {
	host, inner := machines(t)
	for _, network := range []string{"tcp", "udp"} {
		s, _ := connect(t, network, inner, host, ann, "10.9.0.1:0", "10.9.0.2")
		expect(t, host, Policy{}, listen.Space(inner.Path()), s, ann)
		s, _ = connect(t, network, inner, inner, ann, "127.0.0.1:0", "127.0.0.1")
		expect(t, host, Policy{}, listen.Space(inner.Path()), s, ann)
	}
}

func TestOtherMachinesNeedReservedPorts(t *testing.T) {
	here, there := machines(t)
	for _, nonlocal := range []string{"0", "1"} { // as on machines that share an address
		set(t, here, "ipv4/ip_nonlocal_bind", nonlocal)
		set(t, here, "ipv6/ip_nonlocal_bind", nonlocal)
		for _, network := range []string{"tcp", "udp"} {
			for from, to := range map[string]string{"10.9.0.2": "10.9.0.1", "[fd09::2]": "fd09::1"} {
				s, _ := connect(t, network, here, there, ann, from+":0", to)
				expect(t, here, Policy{}, "", s, denied)
				expect(t, here, Policy{TrustLocalUsers: true}, "", s, denied)
				expect(t, here, Policy{AnyPort: true}, "", s, anybody)
				s, _ = connect(t, network, here, there, 0, from+":70"+nonlocal, to)
				expect(t, here, Policy{}, "", s, anybody)
			}
		}
	}
}

func TestOurClientsCallFromAReservedPortIfTheyMay(t *testing.T) {
	here, there := machines(t)
	l, err := here.Listen(t.Context(), "10.9.0.1:2049")
	kit.Must(t, err)
	defer l.Close()
	expectDial := func(want int, prepare func() error) {
		t.Helper()
		var client *nfsclient.Client
		kit.Must(t, there.Do(func() error {
			err := prepare()
			if err != nil {
				return err
			}
			client, err = nfsclient.Dial(t.Context(), l.Addr().String())
			return err
		}))
		t.Cleanup(func() { client.Close() })
		nc, err := l.Accept()
		kit.Must(t, err)
		t.Cleanup(func() { nc.Close() })
		s := sender{from: netip.MustParseAddrPort(nc.RemoteAddr().String()), to: netip.MustParseAddrPort(l.Addr().String()), conn: nc}
		expect(t, here, Policy{}, "", s, want)
	}
	for range 100 { // some of them first choose a port that is in use
		expectDial(anybody, func() error { return nil })
	}
	expectDial(denied, func() error {
		// Only the namespace's own thread loses its privileges.
		return unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &new([2]unix.CapUserData)[0])
	})
}

// The kernel shows user 0 for a closed socket, and nothing for one that was reset. Their calls can
// still be read.
func TestAUserGainsNothingByClosingTheSocket(t *testing.T) {
	tier.Slow(t)
	here, _ := machines(t)
	set(t, here, "ipv4/ip_unprivileged_port_start", "600")
	for i, from := range []string{"127.0.0.1:0", "10.9.0.1:0", "10.9.0.3:700"} {
		s, own := connect(t, "tcp", here, here, ann, from, "10.9.0.1")
		kit.Must(t, own.(*net.TCPConn).CloseWrite())
		expect(t, here, Policy{}, "", s, ann)
		if i > 0 {
			kit.Must(t, own.(*net.TCPConn).SetLinger(0))
		}
		own.Close()
		expect(t, here, Policy{}, "", s, denied)

		s, own = connect(t, "udp", here, here, ann, from, "10.9.0.1")
		own.Close()
		expect(t, here, Policy{}, "", s, denied)
	}
	s, own := connect(t, "udp", here, here, 0, "10.9.0.1:599", "10.9.0.1") // a notice of a restart
	own.Close()
	expect(t, here, Policy{}, "", s, anybody)
}

func TestRootsLaterSocketDoesNotVouchForAConnectionThatWasReset(t *testing.T) {
	here, _ := machines(t)
	s, own := connect(t, "tcp", here, here, ann, "127.0.0.1:0", "127.0.0.1")
	kit.Must(t, own.(*net.TCPConn).SetLinger(0), own.Close())
	if _, err := s.conn.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
		t.Fatalf("no reset: %v", err)
	}
	l, err := here.Listen(t.Context(), s.to.String())
	kit.Must(t, err)
	defer l.Close()
	as(t, here, 0, func() (err error) {
		own, err = net.DialTCP("tcp", net.TCPAddrFromAddrPort(s.from), net.TCPAddrFromAddrPort(s.to))
		return err
	})
	defer own.Close()
	expect(t, here, Policy{}, "", s, denied)
}

func TestAConnectionThatTheServerHasClosedNeedsNoScan(t *testing.T) {
	here, _ := machines(t)
	s, own := connect(t, "tcp", here, here, ann, "127.0.0.1:0", "127.0.0.1")
	kit.Must(t, own.Close(), s.conn.Close())
	_, err := s.owner()
	if !errors.Is(err, net.ErrClosed) { // a scan would end with errNoOwner
		t.Errorf("got %v, want %v", err, net.ErrClosed)
	}
}

func TestADatagramGetsNoRightsFromAnotherSocket(t *testing.T) {
	here, _ := machines(t)
	server := netip.MustParseAddrPort("[::1]:2049")
	for port, want := range map[uint16]int{5353: denied, 40000: anybody} {
		var daemon *net.UDPConn
		as(t, here, 0, func() (err error) {
			daemon, err = net.ListenUDP("udp", &net.UDPAddr{Port: int(port)})
			return err
		})
		expect(t, here, Policy{}, "", sender{from: netip.AddrPortFrom(server.Addr(), port), to: server}, want)
		daemon.Close()
	}
	expect(t, here, Policy{}, "", sender{from: netip.MustParseAddrPort("[fd09::2]:40000"), to: server}, denied)
}

// A scan reads all sockets of the machine, and waits for other scans.
func TestAReservedPortNeedsNoScan(t *testing.T) {
	here, _ := machines(t)
	s, _ := connect(t, "tcp", here, here, 0, "127.0.0.1:700", "127.0.0.1")
	g := Policy{}.newGuard(t.Context(), listen.Space(here.Path()), accounts, slog.New(slog.DiscardHandler), denials.New(slog.New(slog.DiscardHandler)))
	close(g.scans) // a scan would panic
	confine, err := g.admit(s.from, s.to, s.conn)
	if confine != nil || err != nil {
		t.Errorf("a mount is confined or denied: %v", err)
	}
}

// The server hangs up if the error names the shortage.
func TestAGuardWithoutDescriptorsDecidesNothing(t *testing.T) {
	here, there := machines(t)
	mount, _ := connect(t, "tcp", here, here, 0, "127.0.0.1:700", "127.0.0.1")
	program, _ := connect(t, "tcp", here, here, ann, "127.0.0.1:0", "127.0.0.1")
	datagram, _ := connect(t, "udp", here, here, ann, "127.0.0.1:0", "127.0.0.1")
	remote, _ := connect(t, "tcp", here, there, ann, "10.9.0.2:0", "10.9.0.1")
	var limit syscall.Rlimit
	kit.Must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	for s, p := range map[sender]Policy{mount: {}, program: {}, datagram: {}, remote: {TrustLocalUsers: true}} {
		g := p.newGuard(t.Context(), "", accounts, slog.New(slog.DiscardHandler), denials.New(slog.New(slog.DiscardHandler)))
		var refusal error
		kit.Must(t, here.Do(func() error {
			err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max})
			_, refusal = g.admit(s.from, s.to, s.conn)
			return errors.Join(err, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
		}))
		if !errors.Is(refusal, syscall.EMFILE) {
			t.Errorf("with %+v, a call from %v gets %v", p, s.from, refusal)
		}
	}
}

// printRights is the guard's side of TestAnUnmappedUserIsNobody. It inherits a connection.
func printRights(t *testing.T) {
	nc, err := net.FileConn(os.NewFile(3, "connection"))
	kit.Must(t, err)
	g := Policy{}.newGuard(t.Context(), "", accounts, slog.Default(), denials.New(slog.Default()))
	confine, err := g.admit(netip.MustParseAddrPort(nc.RemoteAddr().String()), netip.MustParseAddrPort(nc.LocalAddr().String()), nc)
	kit.Must(t, err)
	cred := rpc.Credential{Flavor: rpc.AuthSys}
	if confine != nil {
		cred, err = confine(t.Context(), cred)
		kit.Must(t, err)
	}
	fmt.Printf("acts as %d.\n", cred.UID)
}

// The guard runs in a user namespace that maps only its own user.
func TestAnUnmappedUserIsNobody(t *testing.T) {
	tier.Slow(t)
	const inside = "BFSD_TEST_IN_USER_NAMESPACE"
	if os.Getenv(inside) != "" {
		printRights(t)
		return
	}
	here, _ := machines(t)
	set(t, here, "ipv4/ip_unprivileged_port_start", "600")
	for _, c := range []struct{ server, caller, port, want int }{
		{nobody, ann, 0, nobody},
		{0, ann, 0, nobody},
		{nobody, ann, 599, 0},     // a mount, whose root is unmapped too
		{65532, ann, 600, nobody}, // the same from a port that is not reserved
		{65532, 0, 0, 0},          // the server's own user
	} {
		s, _ := connect(t, "tcp", here, here, c.caller, fmt.Sprint("127.0.0.1:", c.port), "127.0.0.1")
		file, err := s.conn.(*net.TCPConn).File()
		kit.Must(t, err)
		var out strings.Builder
		cmd := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), inside+"=1")
		cmd.ExtraFiles, cmd.Stdout, cmd.Stderr = []*os.File{file}, &out, &out
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWUSER,
			UidMappings: []syscall.SysProcIDMap{{ContainerID: c.server, Size: 1}},
		}
		prereq.Kernel(t, here.Do(cmd.Start))
		err = errors.Join(cmd.Wait(), file.Close())
		if err != nil || !strings.Contains(out.String(), fmt.Sprintf("acts as %d.", c.want)) {
			t.Errorf("%+v: %v\n%s", c, err, &out)
		}
		if c.want == nobody && !strings.Contains(out.String(), "ip_unprivileged_port_start") {
			t.Errorf("%+v: the log does not name the setting:\n%s", c, &out)
		}
	}
}

func TestAUserNamesOnlyOwnGroups(t *testing.T) {
	var many []uint32
	for gid := range uint32(40) {
		many = append(many, 100+gid)
	}
	for _, c := range []struct {
		has, claims []uint32 // the main group first
		want        []uint32
	}{
		{nil, []uint32{0, 27}, []uint32{nobody}},
		{[]uint32{100, 27}, []uint32{0, 6}, []uint32{100, 27}},
		{[]uint32{100, 27}, []uint32{27}, []uint32{27, 100}},
		{many, []uint32{100, 139, 0, 139}, slices.Concat([]uint32{100, 139}, many[1:16])},
	} {
		got := credential(stranger, c.has, rpc.Credential{Flavor: rpc.AuthSys, GID: c.claims[0], GIDs: c.claims[1:]})
		if got.UID != stranger || !slices.Equal(append([]uint32{got.GID}, got.GIDs...), c.want) {
			t.Errorf("a member of %v who names %v becomes %+v", c.has, c.claims, got)
		}
	}
}
