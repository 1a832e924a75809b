package cache

import (
	"context"
	"fmt"
	"testing"

	"bfsd/fsstate"
	"bfsd/internal/core/fsop"
	"bfsd/internal/test/tier"
)

// ownChange makes a change through the cache, and waits for its result.
func (w *world) ownChange(args fsstate.Args) {
	c := &inFlight{op: &fsstate.Op{Args: args}}
	w.begin(c)
	w.execute()
	w.endBatch()
	w.c.settle(c.op, c.touches, &c.out, nil)
	w.changes = nil
}

func (w *world) lookUpAll(dir fsstate.Handle, files int) (calls int) {
	return w.callsOf(func() {
		for i := range files {
			w.use(&fsstate.Lookup{Dir: dir, Name: fmt.Sprint("file", i)})
		}
	})
}

func TestFillCostsFewMoreCallsThanObserve(t *testing.T) {
	tier.Slow(t)
	for name, work := range map[string]func(w *world) (calls int){
		"files published by link and unlink, as by git": func(w *world) (calls int) {
			dir, _ := w.fill("dir", 0)
			w.stat(dir)
			for i := range 100 {
				w.ownChange(&fsstate.Create{Dir: dir, Name: "tmp"})
				file := w.handles[len(w.handles)-1]
				w.ownChange(&fsstate.Link{Object: file, Dir: dir, Name: fmt.Sprint(i)})
				w.ownChange(&fsstate.Remove{Dir: dir, Name: "tmp"})
				calls += w.stat(file)
			}
			return calls
		},
		"lookups long after all files were rewritten": func(w *world) int {
			dir, files := w.fill("dir", 300)
			w.lookUpAll(dir, 300)
			for _, file := range files {
				w.other(&fsstate.Write{Object: file, Data: []byte("news")})
			}
			w.now += 100 * term
			return w.lookUpAll(dir, 300)
		},
		"listings after two files got extended attributes": func(w *world) int {
			dir, _ := w.fill("dir", 1500)
			list := &fsstate.ReadDir{Dir: dir, Plus: true}
			for _, e := range w.use(list).(*fsstate.ReadDirResult).Entries[2:4] {
				w.other(&fsstate.SetXattr{Object: fsstate.Handle{Ino: e.Ino, Gen: e.Gen}, Name: "user.a", Value: []byte("b")})
			}
			return w.callsOf(func() {
				for range 50 {
					w.now += 100 * term
					w.use(list)
				}
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			exports := []fsstate.Export{{Path: "/a"}}
			before, now := work(newWorldAt(t, fsop.RulesFill-1, 1, exports)), work(newWorld(t, 1, exports))
			if now > before+30 {
				t.Errorf("%d calls with Fill, %d with Observe", now, before)
			}
		})
	}
}

// The replicas answer reads, but order nothing, as when the primary has just failed.
func TestAReadDoesNotWaitForAnAgreementAfterACancelledChange(t *testing.T) {
	w := newWorld(t, 1, nil)
	_, files := w.fill("dir", 1)
	defer w.c.clarifying.Lock() // it waits for the goroutine
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	w.c.call = func(caller context.Context, op *fsstate.Op, unordered bool) (r Reply, err error) {
		if op.Args.Kind().ReadOnly() && caller.Err() == nil {
			return w.read(caller, op, unordered)
		}
		if caller == ctx {
			giveUp()
		}
		r.Sent = true
		return r, context.Canceled
	}
	_, _ = w.c.Change(t.Context(), &fsstate.Op{Args: &fsstate.Mkdir{Dir: w.handles[0], Name: "new"}})
	_, err := w.c.Read(ctx, &fsstate.Op{Args: &fsstate.GetAttr{Object: files[0]}})
	if err != nil {
		t.Errorf("a read of another file ends with: %v", err)
	}
}
