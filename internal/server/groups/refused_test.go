package groups

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/core/fsop"
	"bfsd/nfs"
)

// lookedUpCounter counts the operations with groups that were looked up.
type lookedUpCounter struct {
	nfs.Backend
	calls int
}

func (c *lookedUpCounter) Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	if op.Cred.LookedUp {
		c.calls++
	}
	return c.Backend.Invoke(ctx, op)
}

// A gateway's cache cannot answer what the feature level refuses, so each try asks the replicas.
func TestAnEarlierFeatureLevelCostsOneCallASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const seconds = 2
		s := newSite(t, fsop.RulesACL-1)
		counter := &lookedUpCounter{Backend: s.next}
		s.next = counter
		for range 100 * seconds {
			op := &fsop.Op{Cred: fsop.Cred{UID: member}, Args: &fsop.GetAttr{Object: s.root}}
			r, _, err := s.Invoke(t.Context(), op)
			if err != nil || r.Code() != fsop.OK {
				t.Fatalf("GETATTR: %+v, %v", r, err)
			}
			time.Sleep(10 * time.Millisecond)
		}
		if counter.calls != seconds {
			t.Errorf("%d calls have tried the groups in %d s, want one a second", counter.calls, seconds)
		}
	})
}
