package rpc

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"bfsd/nfs/xdr"
)

// Send makes a call that gets no reply, as a record over TCP or, if packet is set, over a connected UDP socket. Delivery is not
// guaranteed.
func Send(ctx context.Context, nc net.Conn, packet bool, call Call, args func(*xdr.Encoder)) error {
	call.XID = rand.Uint32()
	message := recordOf(&call, args).Bytes()
	if packet {
		message = message[headerLen:]
	}
	stop := context.AfterFunc(ctx, func() { _ = nc.SetWriteDeadline(time.Unix(1, 0)) }) // fails only on a closed connection
	defer stop()
	if _, err := nc.Write(message); err != nil {
		return fmt.Errorf("send call: %w", err)
	}
	return nil
}
