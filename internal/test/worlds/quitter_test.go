package worlds

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
)

// quitter saves a counter through a soft mount by NFS 3. It gives up on a change that takes too
// long, counts on, and tries again until a write is confirmed. The file must then keep that value.
type quitter struct {
	gateway *world.Gateway
	client  *nfsclient.Client // nil: not connected
	file    nfs3.FH
	count   uint64 // 0: nothing is saved yet
}

func (w *life) newQuitter(g *world.Gateway, name string) *quitter {
	c, root := g.Mount()
	made, err := c.Create(w.Context(), root, name, nfs3.Guarded, nfs3.Sattr{})
	w.Must(err)
	q := &quitter{gateway: g, client: c, file: made.Object}
	w.T.Cleanup(q.disconnect)
	return q
}

func (q *quitter) step(ctx context.Context, rng *rand.Rand) error {
	if err := q.check(ctx); err != nil {
		return err
	}
	return q.save(ctx, rng)
}

func (q *quitter) save(ctx context.Context, rng *rand.Rand) error {
	for timeout := world.Span(rng, time.Millisecond, 200*time.Millisecond); ; timeout *= 2 {
		try, cancel := context.WithTimeout(ctx, timeout)
		err := q.write(try, rng)
		if _, answered := nfsclient.Status(err); answered || ctx.Err() != nil {
			cancel()
			return err
		}
		broken := try.Err() == nil
		cancel()
		if broken || rng.IntN(4) == 0 {
			q.disconnect()
			time.Sleep(retryAfter)
			timeout = min(timeout, time.Second)
		}
	}
}

// write mixes sizes, because small requests take a shorter way than large ones.
func (q *quitter) write(ctx context.Context, rng *rand.Rand) error {
	if err := q.connect(ctx); err != nil {
		return err
	}
	if rng.IntN(4) == 0 {
		if _, err := q.client.SetAttr(ctx, q.file, nfs3.Sattr{Size: new(uint64)}, nil); err != nil {
			return err
		}
	}
	q.count++
	data := make([]byte, []int{8, 48 << 10}[rng.IntN(2)])
	binary.BigEndian.PutUint64(data, q.count)
	_, err := q.client.Write(ctx, q.file, 0, data, nfs3.FileSync)
	return err
}

// check reads the counter, and waits for a gateway that restarts.
func (q *quitter) check(ctx context.Context) error {
	for {
		got, err := q.read(ctx)
		if err == nil && got != q.count {
			return fmt.Errorf("an abandoned change has replaced the confirmed value %d by %d", q.count, got)
		}
		if _, answered := nfsclient.Status(err); answered || ctx.Err() != nil {
			return err
		}
		q.disconnect()
		time.Sleep(retryAfter)
	}
}

func (q *quitter) read(ctx context.Context) (uint64, error) {
	if err := q.connect(ctx); err != nil {
		return 0, err
	}
	res, err := q.client.Read(ctx, q.file, 0, 8)
	if err != nil || len(res.Data) < 8 {
		return 0, err
	}
	return binary.BigEndian.Uint64(res.Data), nil
}

func (q *quitter) connect(ctx context.Context) error {
	if q.client != nil {
		return nil
	}
	conn, err := q.gateway.Machine.Start().Dial(ctx, q.gateway.NFS)
	if err != nil {
		return err
	}
	q.client = nfsclient.New(conn).As(0, 0)
	return nil
}

func (q *quitter) disconnect() {
	if q.client != nil {
		q.client.Close()
		q.client = nil
	}
}

// Here nine programs save during each outage, which is longer than their first timeouts.
func TestAbandonedWritesReplaceNoConfirmedOne(t *testing.T) {
	tier.Long(t)
	const lasts = 3 * time.Second
	withoutQuorum := func(w *life) (end func()) {
		first := w.hosts[1].kill(false, 100)
		second := w.hosts[2].kill(false, 100)
		return func() {
			first()
			second()
		}
	}
	outages := map[string]func(*life) (end func()){
		"the gateway is cut off": func(w *life) func() {
			cut := func(cut bool) {
				for _, h := range w.hosts {
					w.Net.Set(w.Gateways[0].Machine, h.Machine, func(l *simnet.Line) { l.Cut = cut })
				}
			}
			cut(true)
			return func() { cut(false) }
		},
		"no quorum": withoutQuorum,
		"no quorum, and the gateway restarts": func(w *life) func() {
			end := withoutQuorum(w)
			return func() {
				w.Gateways[0].Kill()
				w.Gateways[0].Launch()
				end()
			}
		},
	}
	for name, begin := range outages {
		t.Run(name, func(t *testing.T) {
			live(t, tier.Seed(t, 1), func(w *life, rng *rand.Rand) {
				var all []*quitter
				for i := range 9 {
					all = append(all, w.newQuitter(w.Gateways[0], fmt.Sprint("counter", i)))
				}
				end := begin(w)
				var saving sync.WaitGroup
				for _, q := range all {
					ctx, own := w.Context(), fork(rng)
					saving.Go(func() {
						if err := q.save(ctx, own); err != nil {
							w.failf("saving: %v", err)
						}
					})
				}
				time.Sleep(lasts)
				end()
				saving.Wait()
				time.Sleep(lasts) // simulated: abandoned calls are still being retransmitted
				for _, q := range all {
					w.Must(q.check(w.Context()))
				}
			})
		})
	}
}
