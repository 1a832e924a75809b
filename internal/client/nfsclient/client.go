package nfsclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"

	"bfsd/internal/base/resolve"
	"bfsd/nfs/mount"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// Client calls one server over one connection with one credential. It is safe for concurrent use.
type Client struct {
	rpc  *rpc.Client
	cred rpc.Credential
}

// Dial connects to a server that serves NFS and MOUNT at addr. Calls carry AUTH_SYS credentials with the user and group of this
// process, and come from a reserved port if it may bind one.
func Dial(ctx context.Context, addr string) (*Client, error) {
	nc, err := resolve.DialWith(ctx, resolve.ConnectReserved, addr)
	if err != nil {
		return nil, fmt.Errorf("connect to nfs server: %w", err)
	}
	return New(nc), nil
}

// New returns a client that owns nc.
func New(nc net.Conn) *Client {
	return &Client{
		rpc: rpc.NewClient(nc),
		cred: rpc.Credential{
			Flavor: rpc.AuthSys, Machine: "nfsclient",
			UID: uint32(os.Getuid()), GID: uint32(os.Getgid()),
		},
	}
}

// As returns a client on the same connection with AUTH_SYS credentials of another user.
func (c *Client) As(uid, gid uint32, gids ...uint32) *Client {
	cred := rpc.Credential{Flavor: rpc.AuthSys, Machine: c.cred.Machine, UID: uid, GID: gid, GIDs: gids}
	return &Client{rpc: c.rpc, cred: cred}
}

// Anonymous returns a client on the same connection without credentials (AUTH_NONE).
func (c *Client) Anonymous() *Client { return &Client{rpc: c.rpc} }

// Close closes the connection. Calls in flight fail.
func (c *Client) Close() error { return c.rpc.Close() }

// Calls returns the number of RPCs made on the connection, by all its clients.
func (c *Client) Calls() uint64 { return c.rpc.Calls() }

// StatusError reports a status other than NFS3_OK. The results are returned as well, because failed calls also carry attributes.
type StatusError struct {
	Proc   nfs3.Proc
	Status nfs3.Status
}

func (e *StatusError) Error() string { return fmt.Sprintf("%v: %v", e.Proc, e.Status) }

// Status returns the NFS status of an error: NFS3_OK for nil, and false for an error that is not a server's status.
func Status(err error) (nfs3.Status, bool) {
	if err == nil {
		return nfs3.OK, true
	}
	if e, ok := errors.AsType[*StatusError](err); ok {
		return e.Status, true
	}
	return 0, false
}

// MountError reports a status other than MNT3_OK.
type MountError struct {
	Path   string
	Status mount.Status
}

func (e *MountError) Error() string { return fmt.Sprintf("mount %q: %v", e.Path, e.Status) }

// Call makes one NFS call. If the status of the results is not NFS3_OK, the error is a *StatusError.
func (c *Client) Call(ctx context.Context, proc nfs3.Proc, args, res nfs3.Message) error {
	if err := c.call(ctx, nfs3.Program, nfs3.Version, uint32(proc), args, res); err != nil {
		return fmt.Errorf("%v: %w", proc, err)
	}
	if r, ok := res.(nfs3.Result); ok && r.Code() != nfs3.OK {
		return &StatusError{Proc: proc, Status: r.Code()}
	}
	return nil
}

func (c *Client) call(ctx context.Context, prog, vers, proc uint32, args, res nfs3.Message) error {
	results, err := c.rpc.Call(ctx, rpc.Call{Prog: prog, Vers: vers, Proc: proc, Cred: c.cred}, args.Encode)
	if err != nil {
		return err
	}
	d := xdr.NewDecoder(results)
	res.Decode(d)
	if err := d.Finish(); err != nil {
		return fmt.Errorf("decode results: %w", err)
	}
	return nil
}

// do makes one NFS call with results of type R. It returns them even if their status is not NFS3_OK.
func do[R any, PR interface {
	*R
	nfs3.Message
}](ctx context.Context, c *Client, proc nfs3.Proc, args nfs3.Message) (*R, error) {
	res := new(R)
	err := c.Call(ctx, proc, args, PR(res))
	return res, err
}
