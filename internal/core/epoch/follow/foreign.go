package follow

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math"

	"bfsd/replica/auth"
	"bfsd/replica/transport"
)

// Foreign reports whether a peer address belongs to another cluster: it hands out chains, but hangs
// up on a question about this one. It is false if that cannot be told before ctx ends. dial may be
// nil: by TCP.
func Foreign(ctx context.Context, dial transport.Dial, addr string, cluster auth.ClusterID) bool {
	for range 2 { // a replica that stops hangs up, too, but only once
		if !hangsUp(ctx, dial, addr, cluster) {
			return false
		}
	}
	return true
}

func hangsUp(ctx context.Context, dial transport.Dial, addr string, cluster auth.ClusterID) bool {
	conn, err := transport.DialChain(ctx, dial, addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	noLinks := question{Cluster: cluster, Epoch: math.MaxUint64}
	if binary.Write(conn, binary.BigEndian, noLinks) != nil {
		return false
	}
	n, err := conn.Read(make([]byte, 1))
	return n == 0 && errors.Is(err, io.EOF)
}
