package cache

import (
	"context"
	"testing"

	"bfsd/fsstate/fsop"
)

// The replicas answer reads, but order nothing, as when the primary has just failed.
func TestAReadDoesNotWaitForAnAgreementAfterACancelledChange(t *testing.T) {
	w := newWorld(t, 1, nil)
	_, files := w.fill("dir", 1)
	defer w.c.clarifying.Lock() // it waits for the goroutine
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	w.c.call = func(caller context.Context, op *fsop.Op, unordered bool) (r Reply, err error) {
		if op.Args.Kind().ReadOnly() && caller.Err() == nil {
			return w.read(caller, op, unordered)
		}
		if caller == ctx {
			giveUp()
		}
		r.Sent = true
		return r, context.Canceled
	}
	_, _ = w.c.Change(t.Context(), &fsop.Op{Args: &fsop.Mkdir{Dir: w.handles[0], Name: "new"}})
	_, err := w.c.Read(ctx, &fsop.Op{Args: &fsop.GetAttr{Object: files[0]}})
	if err != nil {
		t.Errorf("a read of another file ends with: %v", err)
	}
}
