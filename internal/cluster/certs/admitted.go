package certs

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/rpc"
)

// Exports returns the exports that a front end serves, within a few seconds. Unlike the front end's
// own files, they survive the loss of its machine.
type Exports func() ([]fsop.ExportEntry, error)

// awaited returns an error, so that clients wait, if machines with certificates may have mounted a
// front end that lacks something. Only an answer of the replicas rules that out.
func (o *Offer) awaited(lack error) error {
	list, err := o.exports()
	if err != nil {
		return fmt.Errorf("%w, and the export policy may authorize client hosts with certificates: %w", lack, err)
	}
	for _, e := range list {
		for _, m := range fsop.Machines(e.Machines) {
			if m.Key.IsValid() {
				return fmt.Errorf("%w; client hosts such as %s wait for it", lack, m.Name)
			}
		}
	}
	return nil
}

// logIfRefused names a machine whose valid certificate has a key that no export admits.
func (o *Offer) logIfRefused(h rpc.Holder) {
	list, err := o.exports()
	if err != nil || slices.ContainsFunc(list, func(e fsop.ExportEntry) bool { return e.Admits(h.Addr) }) {
		return
	}
	if o.refused.isNew(h.Addr) {
		o.log.Warn("no export of this front end authorizes a client host's key: it is revoked, not authorized yet, or renewed with a new key", "machine", h.Name)
	}
}

// The log names a refused machine once in refusalInterval, and at most refusalsMax of them.
const (
	refusalInterval = time.Minute
	refusalsMax     = 64
)

// refusals are the keys that the log has named in the current interval.
type refusals struct {
	mu    sync.Mutex
	since time.Time
	keys  []netip.Addr
}

func (r *refusals) isNew(key netip.Addr) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.since) >= refusalInterval {
		r.since, r.keys = time.Now(), nil
	}
	if len(r.keys) == refusalsMax || slices.Contains(r.keys, key) {
		return false
	}
	r.keys = append(r.keys, key)
	return true
}
