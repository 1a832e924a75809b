package repair

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/base/tree"
	"bfsd/replica/wire"
)

// The others answer for their stable state, which cannot have a page of a later write.
func TestAPageThatOnlyTheLogHasIsMissedForAWholeOutage(t *testing.T) {
	for why, patience := range map[error]time.Duration{errors.New("EIO"): 0, tree.ErrNotInLog: outageTimeout} {
		synctest.Test(t, func(t *testing.T) {
			var f *Fetcher
			root, began := wire.Digest{1}, time.Now()
			f = New(Config{
				Peers:   []wire.Principal{{Role: wire.RoleReplica, ID: 1}},
				Now:     func() int64 { return int64(time.Since(began)) },
				Send:    func(wire.Principal, []byte) { f.Deliver(&wire.Data{Replica: 1, Root: root}) },
				Root:    func() wire.Digest { return root },
				Waiting: func(bool) {}, Began: func([]byte, error) {}, Ended: func([]byte, error) {},
			})
			for again := true; again; {
				_, again = f.Fetch([]byte("key"), wire.Digest{2}, why)
			}
			if took := time.Since(began); took < patience || took > patience+2*time.Second {
				t.Errorf("after %q it gave up in %v, want %v", why, took, patience)
			}
		})
	}
}

// The link takes longer than a try, and the peer first sends another request.
func TestOneQuestionBringsAllLostPagesOfARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pages, delay = 3, 3200 * time.Millisecond
		write := func(text string) *wire.Request {
			op := bytes.Repeat([]byte(text), pages*wire.PageSize)[:pages*wire.PageSize+7]
			return wire.NewPagedRequest(1, 0, 1, 0, 0, op, make([]byte, pages*wire.LabelSize))
		}
		r, began, questions := write("right"), time.Now(), 0
		var f *Fetcher
		answer := func(r *wire.Request) { f.DeliverRequests(wire.NewRequestBody(1, []*wire.Request{r}, nil)) }
		f = New(Config{
			Peers: []wire.Principal{{Role: wire.RoleReplica, ID: 1}},
			Send: func(_ wire.Principal, frame []byte) {
				if wire.Kind(frame[0]) == wire.KindFetchRequest {
					questions++
					answer(write("wrong"))
					time.AfterFunc(delay, func() { answer(r) })
				}
			},
			Now:     func() int64 { return int64(time.Since(began)) },
			Root:    func() wire.Digest { return wire.Digest{} },
			Waiting: func(bool) {}, Began: func([]byte, error) {}, Ended: func([]byte, error) {},
		})
		why := &tree.RunError{Run: &requestRun{request: r.Digest()}, Err: errors.New("EIO")}
		for i, digest := range r.Pages().Digests {
			var node []byte
			for again := true; again; {
				node, again = f.Fetch([]byte("key"), digest, why)
			}
			if wire.ResultDigest(node) != digest {
				t.Errorf("page %d is wrong, with %d bytes", i, len(node))
			}
		}
		if took := time.Since(began); questions != 1 || took != delay {
			t.Errorf("%d questions took %v, want one and %v", questions, took, delay)
		}
	})
}
