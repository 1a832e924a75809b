package client

import (
	"context"
	"errors"
	"log/slog"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/transport"
)

// ErrBusy was returned when too many calls waited for a slot.
//
// Deprecated: calls wait, and none returns it.
var ErrBusy = errors.New("too many operations are waiting")

// InvokePaged is Invoke for an operation that ends in pages with these labels.
//
// Deprecated: use Call.
func (c *Client) InvokePaged(ctx context.Context, op, labels []byte, readOnly bool) ([]byte, error) {
	out, err := c.Call(ctx, Operation{Op: op, Labels: labels, ReadOnly: readOnly})
	return out.Result, err
}

// DialSimulated connects over a simulated network.
//
// Deprecated: use DialToServe.
func DialSimulated(cluster *config.Cluster, keys *auth.Keyring, log *slog.Logger, network transport.Dial) (*Client, error) {
	return DialToServe(cluster, keys, log, network)
}
