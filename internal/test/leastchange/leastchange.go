// Package leastchange does only what a durable change must cost on this machine: PBFT's 17 messages
// over TLS between five processes, and one sync at each of four replicas. It verifies and executes nothing.
package leastchange

import (
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"bfsd/internal/base/goruntime"
	"bfsd/internal/test/kit"
)

const (
	replicas = 4
	quorum   = 3
	primary  = 0
	client   = replicas // its number on a link
)

// message begins with the number of a change.
type message [256]byte

func (m *message) number() uint32 { return binary.BigEndian.Uint32(m[:]) }

// Group is the client of four replica processes.
type Group struct {
	links   [replicas]net.Conn
	replies chan uint32 // 0: a link has broken
	last    message
}

// Start runs the replicas until the test ends. They are copies of this program, which must call Agent.
func Start(t testing.TB) *Group {
	t.Helper()
	var addrs []string
	for range replicas {
		addrs = append(addrs, startReplica(t, addrs))
	}
	g := &Group{replies: make(chan uint32, 1024)}
	for id, addr := range addrs {
		link, err := dial(addr, client)
		kit.Must(t, err)
		t.Cleanup(func() { link.Close() })
		g.links[id] = link
		go func() {
			_ = receive(link, func(m *message) error { // Change reports the end
				g.replies <- m.number()
				return nil
			})
			g.replies <- 0
		}()
	}
	return g
}

func startReplica(t testing.TB, earlier []string) (addr string) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	kit.Must(t, err)
	defer l.Close()
	socket, err := l.File()
	kit.Must(t, err)
	defer socket.Close()
	self, err := os.Executable()
	kit.Must(t, err)
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Dir, cmd.Stderr = t.TempDir(), os.Stderr
	cmd.Env = append(goruntime.Environ(replicas+1), peersVariable+"="+strings.Join(earlier, " "))
	cmd.ExtraFiles = []*os.File{socket}
	kit.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	return l.Addr().String()
}

// Change returns when a quorum has synced the next change.
func (g *Group) Change() error {
	number := g.last.number() + 1
	binary.BigEndian.PutUint32(g.last[:], number)
	if _, err := g.links[primary].Write(g.last[:]); err != nil {
		return err
	}
	for got := 0; got < quorum; {
		switch <-g.replies {
		case 0:
			return fmt.Errorf("a replica has ended before change %d", number)
		case number:
			got++
		}
	}
	return nil
}

func dial(addr string, from int) (net.Conn, error) {
	dialer := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}} // only the cost of encryption matters
	link, err := dialer.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	_, err = link.Write([]byte{byte(from)})
	return link, err
}

// receive handles a link's messages. The end of the link is no error.
func receive(link net.Conn, handle func(*message) error) (err error) {
	m := new(message)
	for err == nil {
		if n, _ := io.ReadFull(link, m[:]); n < len(m) {
			break
		}
		err = handle(m)
	}
	return err
}
