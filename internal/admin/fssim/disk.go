package fssim

import (
	"bytes"
	"slices"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/server/fsservice"
	"bfsd/replica"
	"bfsd/replica/wire"
)

// onDisk is a file system that keeps no page in memory after a snapshot, so operations find their pages in the store, or wait for
// them. The pairs of all snapshots count as stored.
type onDisk struct {
	*fsservice.Service
	values map[string][][]byte // by key, the newest last; nil: the key was removed
	last   replica.Snapshot    // the state that values has
}

func newOnDisk(c fsstate.Config) *onDisk {
	s := fsservice.New(fsstate.New(c), time.Second)
	d := &onDisk{Service: s, values: map[string][][]byte{}}
	s.CachePages(d, 0)
	return d
}

func (d *onDisk) put(key, value []byte) {
	d.values[string(key)] = append(d.values[string(key)], bytes.Clone(value))
}

// Pairs implements replica.PageStore. It finds the first key alone.
func (d *onDisk) Pairs(version uint64, from, _ []byte, yield func(key, value []byte) bool) (older uint64, err error) {
	values := d.values[string(from)]
	if len(values) == 0 {
		return 0, nil
	}
	if v := values[len(values)-1-int(version)]; v != nil {
		yield(from, slices.Clone(v))
	}
	return (version + 1) % uint64(len(values)), nil
}

// Mend implements replica.PageStore.
func (*onDisk) Mend([]byte, wire.Digest, error) (node []byte, again bool) { return nil, false }

// Load implements replica.Service.
func (d *onDisk) Load(pairs replica.Pairs) error {
	return d.Service.Load(func(yield func(key, value []byte) error) error {
		return pairs(func(key, value []byte) error {
			d.put(key, value)
			return yield(key, value)
		})
	})
}

// Snapshot implements replica.Service.
func (d *onDisk) Snapshot() replica.Snapshot {
	s, again := d.Service.Snapshot(), d.Service.Snapshot()
	_ = again.Diff(d.last, func(key, value []byte) error { // put returns no error
		d.put(key, value)
		return nil
	})
	again.Root()
	d.Stored(again)
	if d.last != nil {
		d.last.Release()
	}
	d.last = again
	return s
}
