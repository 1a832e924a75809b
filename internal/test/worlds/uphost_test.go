package worlds

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/simnet"
	"bfsd/internal/test/world"
)

// uploaderKey is that of the gateway on the uploader's host.
const uploaderKey = "uploader"

var (
	errPowerCut     = errors.New("the host has lost its power")
	errDisconnected = errors.New("the connection has ended")
)

// boot is the uploader's host from a start to a power cut. It mounts a gateway by one connection, and
// ends with that, because a client sends its calls again in any order.
type boot struct {
	ctx     context.Context // its cause says why the boot has ended
	end     context.CancelCauseFunc
	kernel  *simnet.Process
	own     *world.Gateway // on the host; it runs only if it is mounted
	gateway *world.Gateway // the mounted one
	dialled atomic.Bool
}

func startHost(ctx context.Context, own, mounted *world.Gateway) *boot {
	b := &boot{kernel: own.Machine.Start(), own: own, gateway: mounted}
	b.ctx, b.end = context.WithCancelCause(ctx)
	if mounted == own {
		own.Launch()
	}
	return b
}

// cutPower may be repeated.
func (b *boot) cutPower() {
	b.kernel.Kill(true)
	b.own.CutPower(0)
	b.end(errPowerCut)
}

// dial waits for a gateway that is starting.
func (b *boot) dial(ctx context.Context) (net.Conn, error) {
	if b.dialled.Swap(true) {
		b.end(errDisconnected)
	}
	for ctx.Err() == nil {
		try, cancel := context.WithTimeout(ctx, time.Second)
		conn, err := b.kernel.Dial(try, b.gateway.NFS)
		cancel()
		if err == nil {
			return &bootConn{conn, b}, nil
		}
		time.Sleep(retryAfter / 10)
	}
	return nil, ctx.Err()
}

// bootConn ends its boot before any call can fail with it.
type bootConn struct {
	net.Conn
	boot *boot
}

func (c *bootConn) Read(p []byte) (int, error)  { return c.watch(c.Conn.Read(p)) }
func (c *bootConn) Write(p []byte) (int, error) { return c.watch(c.Conn.Write(p)) }

func (c *bootConn) watch(count int, err error) (int, error) {
	if err != nil {
		c.boot.end(errDisconnected)
	}
	return count, err
}

// mount3 can only use files whose handles are known.
func (b *boot) mount3() (mount, error) {
	conn, err := b.dial(b.ctx)
	if err != nil {
		return nil, err
	}
	return &mount3{gateway: b.gateway, client: nfsclient.New(conn)}, nil
}

// mount4 is the same client at each boot, so the server drops the state of the earlier ones.
func (b *boot) mount4(home string, number int) mount {
	s := newSession(b.gateway)
	s.owner = nfsv4.ClientOwner4{CoOwnerid: []byte(uploaderKey)}
	copy(s.owner.CoVerifier[:], fmt.Sprint(number))
	s.dial = b.dial
	return &mount4{session: s, home: home}
}
