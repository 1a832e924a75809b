package transfer

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/wire"
)

// pages are the nodes of a made-up state.
type pages struct {
	digests []wire.Digest
	nodes   map[wire.Digest][]byte
}

func newPages(count int) pages {
	p := pages{nodes: map[wire.Digest][]byte{}}
	noise := rand.NewChaCha8([32]byte{1})
	for i := range count {
		b := make([]byte, 4096)
		_, _ = noise.Read(b)
		binary.BigEndian.PutUint64(b, uint64(i))
		d := wire.ResultDigest(b)
		p.digests, p.nodes[d] = append(p.digests, d), b
	}
	return p
}

func (p pages) answer(from wire.ReplicaID, root wire.Digest, digests []wire.Digest) *wire.Data {
	m := &wire.Data{Replica: from, Root: root, Size: uint64(len(p.digests)) * 4096}
	for _, d := range digests {
		m.Nodes = append(m.Nodes, p.nodes[d])
	}
	return m
}

// fetchAll requests all pages as a service does, some at a time, and returns how many came.
func (p pages) fetchAll(fetch Fetch) (got int, err error) {
	const most = 2048
	for asked := 0; got < len(p.digests); {
		until := min(got+most, len(p.digests))
		nodes, err := fetch(p.digests[asked:until])
		if err != nil {
			return got, err
		}
		asked, got = until, got+len(nodes)
	}
	return got, nil
}

// Three honest sources answer at once, but all bytes come through one slow link. The transfer takes little longer than
// the link needs, and nearly nothing is sent twice.
func TestADownloadOverASlowLink(t *testing.T) {
	p := newPages(1024)
	for _, mbit := range []int{1, 10, 100} {
		t.Run(fmt.Sprint(mbit), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				link, sent := make(chan *wire.Data, 1000), 0
				var arrived atomic.Int64
				most := 0 // nodes on their way
				defer close(link)
				f := NewFetcher(wire.Digest{1}, []wire.ReplicaID{0, 1, 2}, new(Cache), func(to wire.ReplicaID, digests []wire.Digest) {
					sent += len(digests)
					most = max(most, sent-int(arrived.Load()))
					link <- p.answer(to, wire.Digest{1}, digests)
				})
				go func() {
					for m := range link {
						time.Sleep(time.Duration(len(m.Nodes)*4096) * time.Second / time.Duration(mbit*125_000))
						arrived.Add(int64(len(m.Nodes)))
						f.Deliver(m)
					}
				}()
				began := time.Now()
				err := f.Restore(t.Context(), func(fetch Fetch, _ func(uint64)) error {
					_, err := p.fetchAll(fetch)
					return err
				})
				took, needed := time.Since(began), time.Duration(len(p.digests)*4096)*time.Second/time.Duration(mbit*125_000)
				if queue := needed * time.Duration(most) / time.Duration(len(p.digests)); queue > 2*time.Second {
					t.Errorf("other messages wait behind nodes for up to %v", queue)
				}
				if err != nil || took > needed*5/4 || sent > len(p.digests)*5/4 {
					t.Errorf("after %v, while the link needs %v, and %d nodes sent instead of %d: %v", took, needed, sent, len(p.digests), err)
				}
			})
		})
	}
}
