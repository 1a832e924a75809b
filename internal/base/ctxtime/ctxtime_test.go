package ctxtime

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsWithItsTimeOrItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if !Sleep(ctx, 2*time.Second) || time.Since(began) != 2*time.Second {
			t.Errorf("a sleep of 2s failed, or ended after %v", time.Since(began))
		}
		if Sleep(ctx, time.Hour) || time.Since(began) != 3*time.Second {
			t.Errorf("a sleep beyond a deadline of 3s succeeded, or ended after %v", time.Since(began))
		}
	})
}
