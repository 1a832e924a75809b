package rpc

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"time"

	"bfsd/nfs/xdr"
)

// packetRetry is CallPacket's first retransmission timeout; it doubles each time.
const packetRetry = 500 * time.Millisecond

// CallPacket makes one call by UDP over a connected socket. It retransmits the call under the same transaction id until a reply
// comes or ctx ends; without a deadline that may be for ever. The caller may keep the results.
func CallPacket(ctx context.Context, nc net.Conn, call Call, args func(*xdr.Encoder)) ([]byte, error) {
	call.XID = rand.Uint32()
	message := recordOf(&call, args).Bytes()[headerLen:]
	if len(message) > datagramMax {
		return nil, fmt.Errorf("send call: %d bytes exceed the datagram limit of %d", len(message), datagramMax)
	}
	stop := context.AfterFunc(ctx, func() { _ = nc.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	buf := make([]byte, datagramMax)
	for wait := packetRetry; ; wait *= 2 {
		if _, err := nc.Write(message); err != nil {
			return nil, fmt.Errorf("send call: %w", err)
		}
		if err := nc.SetReadDeadline(time.Now().Add(wait)); err != nil {
			return nil, fmt.Errorf("wait for reply: %w", err)
		}
		if err := ctx.Err(); err != nil { // ctx may have ended before the new deadline was set
			return nil, fmt.Errorf("wait for reply: %w", err)
		}
		results, err := awaitPacket(nc, buf, call.XID)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return results, err
		}
	}
}

// awaitPacket reads datagrams until the reply to a call arrives.
func awaitPacket(nc net.Conn, buf []byte, xid uint32) ([]byte, error) {
	for {
		n, err := nc.Read(buf)
		if err != nil {
			return nil, fmt.Errorf("wait for reply: %w", err)
		}
		d := xdr.NewDecoder(buf[:n])
		got, failure, bad := decodeReply(d)
		if bad != nil || got != xid {
			continue // another call's reply, or no reply at all
		}
		if failure != nil {
			return nil, failure
		}
		return d.Rest(), nil
	}
}
