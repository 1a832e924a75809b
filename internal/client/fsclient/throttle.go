package fsclient

import (
	"context"
	"sync"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/ctxtime"
	"bfsd/replica/epoch"
)

// ThrottleLease is how long a front end obeys an epoch.Throttle at most, because the operator's
// command may have been killed. It counts from the last answer without that throttle, so an old one
// has no effect, whatever the clocks say.
const ThrottleLease = 15 * time.Second

// A front end asks for the throttle at most every throttleLook. While it has none, it must also
// have written throttleBytes since, so that small work costs no calls.
const (
	throttleLook  = 500 * time.Millisecond
	throttleBytes = 4 << 20
)

// throttleSlice is how many bytes wait at a time, because the share may change meanwhile.
const throttleSlice = 64 << 10

// When a throttle begins, throttleSpare bytes pass freely within ThrottleGrace: an NFS session may
// have so many in flight, ahead of its machine's other calls.
const (
	throttleSpare = 64 << 20
	ThrottleGrace = 5 * time.Second
)

// throttle delays a front end's writes as an epoch.Throttle asks. Each file has a queue and an equal
// share of the rate, so nobody waits behind another user's large file.
type throttle struct {
	read func(context.Context) (epoch.Throttle, error)

	mu          sync.Mutex
	looking     bool
	looked      time.Time
	written     int // bytes since then
	spare       int // what remains of throttleSpare
	seen        epoch.Throttle
	seenAt      time.Time // of the last answer
	began, ends time.Time
	queues      map[uint64]*writeQueue // by inode
}

type writeQueue struct {
	writes int
	turn   chan struct{} // full while one of them uses the file's share
}

// written returns the file whose contents an operation changes, and by how many bytes at most.
func written(op *fsop.Op) (ino uint64, bytes int) {
	switch a := op.Args.(type) {
	case *fsop.Write:
		return a.Object.Ino, len(a.Data)
	case *fsop.CopyRange:
		return a.To.Ino, op.Work()
	}
	return 0, 0
}

// wait returns when so many bytes may be written to a file. It fails only if ctx ends.
func (t *throttle) wait(ctx context.Context, ino uint64, bytes int) error {
	if bytes == 0 || t.rate(ctx, bytes) == 0 {
		return nil
	}
	turn, leave := t.enqueue(ino)
	defer leave()
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for ; bytes > 0; bytes -= throttleSlice {
		rate := t.rate(ctx, 0)
		if rate == 0 {
			break
		}
		if !ctxtime.Sleep(ctx, time.Duration(min(bytes, throttleSlice))*time.Second/time.Duration(rate)) {
			return ctx.Err()
		}
	}
	return nil
}

func (t *throttle) enqueue(ino uint64) (turn chan struct{}, leave func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queues == nil {
		t.queues = map[uint64]*writeQueue{}
	}
	q := t.queues[ino]
	if q == nil {
		q = &writeQueue{turn: make(chan struct{}, 1)}
		t.queues[ino] = q
	}
	q.writes++
	return q.turn, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if q.writes--; q.writes == 0 {
			delete(t.queues, ino)
		}
	}
}

// rate counts written bytes, and returns a file's share in bytes per second; 0: no limit. One
// caller at a time asks the replicas, while the others go on with the last answer.
func (t *throttle) rate(ctx context.Context, bytes int) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.written = min(t.written+bytes, throttleBytes)
	if !t.looking && time.Since(t.looked) >= throttleLook && (t.written == throttleBytes || t.limit() > 0) {
		t.looking = true
		t.mu.Unlock()
		now, err := t.read(ctx)
		t.mu.Lock()
		t.looking, t.looked, t.written = false, time.Now(), 0
		if err == nil {
			t.see(now)
		}
	}
	if t.spare > 0 && time.Since(t.began) < ThrottleGrace {
		t.spare -= bytes
		return 0
	}
	return t.limit()
}

func (t *throttle) see(now epoch.Throttle) {
	if now != t.seen {
		if t.limit() == 0 {
			t.spare, t.began = throttleSpare, t.looked
		}
		t.ends = t.seenAt.Add(ThrottleLease)
	}
	t.seen, t.seenAt = now, t.looked
}

func (t *throttle) limit() int64 {
	if !time.Now().Before(t.ends) {
		return 0
	}
	return int64(t.seen.MiB) << 20 / int64(max(1, len(t.queues)))
}

// Throttled implements nfs.ThrottledBackend.
func (be *Backend) Throttled() bool {
	be.throttle.mu.Lock()
	defer be.throttle.mu.Unlock()
	return be.throttle.limit() > 0
}

func (be *Backend) readThrottle(ctx context.Context) (epoch.Throttle, error) {
	if be.client.Cluster() == nil { // it follows no epochs
		return epoch.Throttle{}, nil
	}
	ledger, err := ReadLedger(ctx, be.client)
	if err != nil {
		return epoch.Throttle{}, err
	}
	return ledger.Throttle, nil
}
