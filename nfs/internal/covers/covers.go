// Package covers waits for the covers of other gateways (fsop/lockcover.go), for both versions of NFS.
package covers

import (
	"context"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/ctxtime"
)

// Time is fsop.CoverTime.
const Time = time.Duration(fsop.CoverTime)

// Outwait returns when covered reports false, or after the time in which a living gateway ends a
// cover. A call must not wait longer: Linux cannot interrupt it, nor begin a recovery meanwhile.
func Outwait(ctx context.Context, covered func() bool) {
	for began := time.Now(); covered() && time.Since(began) < 2*Time; {
		if !ctxtime.Sleep(ctx, Time/10) {
			return
		}
	}
}
