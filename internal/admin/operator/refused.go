package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"bfsd/replica/client"
	"bfsd/replica/refusal"
	"bfsd/replica/transport"
)

// refusable is a group whose calls end when the replicas refuse its key.
type refusable struct {
	*client.Client
	operator *Operator
}

// Invoke implements group. If the deadline comes while the refusals are still recent, the error is
// a refusal.RecentError.
func (r refusable) Invoke(ctx context.Context, op []byte, readOnly bool) ([]byte, error) {
	if r.operator.expectsRefusals.Load() {
		return r.Client.Invoke(ctx, op, readOnly)
	}
	ctx, stop := refusal.Watch(ctx, r.Client)
	defer stop()
	result, err := r.Client.Invoke(ctx, op, readOnly)
	switch {
	case err != nil && errors.Is(context.Cause(ctx), refusal.ErrKeyRefused):
		return nil, r.explain(readOnly)
	case errors.Is(err, context.DeadlineExceeded) && refusal.Now(r.Client):
		return nil, refusal.RecentError{Refusal: r.explain(readOnly)}
	}
	return result, err
}

func (r refusable) explain(readOnly bool) error {
	o := r.operator
	add := "operator add"
	if o.Cluster.ReadsOnly(o.self.ID) {
		add = "backup add-key"
	}
	err := refusal.Explain(o.keyFile, add)
	wasAccepted := slices.ContainsFunc(r.Transport().Stats().Peers, func(p transport.PeerStats) bool { return p.Links > 0 })
	if wasAccepted && !readOnly {
		return fmt.Errorf("%w; the change may have taken effect before, so look before you repeat it", err)
	}
	return err
}
