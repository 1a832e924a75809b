package nfs_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"

	"golang.org/x/sync/errgroup"
)

// A thousand clients have large calls in flight, and some of them never read their replies. The server stays within its limits
// and serves all the others.
func TestThousandClients(t *testing.T) {
	tier.Long(t)
	const (
		clients, slow = 1000, 20
		total         = 64 << 20
		part          = 128 << 10
	)
	e := start(t, func(cfg *nfs.Config, _ *spy) {
		cfg.Limits = rpc.Limits{Conns: clients + 10, Total: total, Stall: 10 * time.Second, Linger: 10 * time.Millisecond}
	})
	data := random(1 << 20)
	big := e.file("big", string(data))

	// Each slow client requests 64 MiB.
	args := []uint32{uint32(len(big))}
	for i := 0; i < len(big); i += 4 {
		args = append(args, binary.BigEndian.Uint32(big[i:]))
	}
	var ask []byte
	for xid := range uint32(64) {
		call := callTo(nfs3.Program, nfs3.Version, uint32(nfs3.ProcRead), append(args, 0, 0, 1<<20)...)
		binary.BigEndian.PutUint32(call[4:], xid)
		ask = append(ask, call...)
	}
	for range slow {
		nc := kit.DialRaw(t, e.addr)
		if err := nc.SetReadBuffer(64 << 10); err != nil {
			t.Fatal(err)
		}
		if _, err := nc.Write(ask); err != nil {
			t.Fatal(err)
		}
	}

	stop, watched := make(chan struct{}), make(chan struct{})
	mostBulk, mostSmall, mostConns := 0, 0, 0
	go func() {
		defer close(watched)
		for {
			st := e.server.Stats()
			mostBulk, mostSmall, mostConns = max(mostBulk, st.Bulk), max(mostSmall, st.Bytes-st.Bulk), max(mostConns, st.Conns)
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Microsecond):
			}
		}
	}()
	begun := make([]*nfsclient.Client, clients-slow)
	for i := range begun {
		begun[i] = e.dial().As(1000, 100)
	}
	var all errgroup.Group
	for i, c := range begun {
		for k := range 2 {
			offset := (2*i + k) % 8 * part
			all.Go(func() error {
				res, err := c.Read(e.ctx, big, uint64(offset), part)
				if err == nil && !bytes.Equal(res.Data, data[offset:offset+part]) {
					err = errors.New("read wrong data")
				}
				return err
			})
		}
		all.Go(func() error {
			_, err := c.Write(e.ctx, big, uint64(i%8*part), data[i%8*part:(i%8+1)*part], nfs3.FileSync)
			return err
		})
	}
	if err := all.Wait(); err != nil {
		t.Error(err)
	}
	close(stop)
	<-watched
	if mostBulk > total || mostSmall > total {
		t.Errorf("memory peaked at %d bytes for large calls and %d for small ones", mostBulk, mostSmall)
	}
	if mostBulk < total/2 || mostConns < clients-slow {
		t.Errorf("only %d bytes of large calls and %d connections: the test proves nothing", mostBulk, mostConns)
	}
	t.Logf("at most %d connections, %d KiB of large and %d KiB of small calls; %d disconnected", mostConns, mostBulk>>10, mostSmall>>10, e.server.Count(rpc.EventStalled))
}
