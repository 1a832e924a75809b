package fsstate

import (
	"errors"
	"fmt"
	"strings"
)

// SetSnapshots takes or deletes snapshots, or changes their schedule. Nothing else deletes a snapshot before its time.
type SetSnapshots struct {
	Order     []byte // an encoded SnapshotOrder
	Signature []byte // of an operator, on SnapshotOrderDomain and then Order
}

// SnapshotOrder is what an operator signs. Like a PolicyOrder it cannot be executed twice. It has all its effects or none.
type SnapshotOrder struct {
	Replaces uint64    // the version before
	Delete   []string  // names
	Create   string    // a name, or ""
	Schedule *Schedule // nil: as before. Snapshots that a new one does not keep go with its first snapshot
}

// SnapshotOrderDomain precedes the order in the signed message, so that the signature is valid for nothing else.
const SnapshotOrderDomain = "bfsd/snapshots/1 "

const snapshotOrderMax = layersMax * (SnapshotNameMax + 4)

// EncodeSnapshotOrder returns the encoding of an order.
func EncodeSnapshotOrder(o *SnapshotOrder) []byte { return appendValue(nil, o) }

// SetSnapshotsResult answers SetSnapshots:
//   - EPERM: no operator signed the order
//   - ENOTSYNC: it does not replace the version in force
//   - EINVAL: the new name or the schedule is invalid
//   - ENOENT: a snapshot to delete does not exist
//   - EEXIST: the new name is taken
//   - EFBIG: operators have SnapshotsByHandMax snapshots
//   - EAGAIN: too many deleted snapshots have not been freed yet.
type SetSnapshotsResult struct {
	Head
	Version uint64 // always the one in force
}

// GetSnapshots lists the snapshots.
type GetSnapshots struct{}

// GetSnapshotsResult answers GetSnapshots.
type GetSnapshotsResult struct {
	Head
	Version   uint64
	Schedule  Schedule
	Due       Time           // of the schedule's next snapshot; 0: none
	Snapshots []SnapshotInfo // the oldest first
	Bytes     uint64         // that all hold beyond the live files, deleted ones included
	Freeing   uint32         // deleted snapshots whose room is not free yet; at least 1 while other room is being freed
}

// SnapshotInfo describes a snapshot.
type SnapshotInfo struct {
	Name      string
	Taken     Time
	Scheduled bool
	// Bytes is what it holds and no newer snapshot needs. Older ones may need some of it, so deleting the oldest few frees the sum of theirs.
	Bytes uint64
}

// Kind implements Args.
func (*SetSnapshots) Kind() Kind { return KindSetSnapshots }

// Kind implements Args.
func (*GetSnapshots) Kind() Kind { return KindGetSnapshots }

func (a *SetSnapshots) check() *OpError {
	if len(a.Order) > snapshotOrderMax || len(a.Signature) > signatureMax {
		return refuse(EBADOP, "an order about snapshots of %d bytes with a signature of %d", len(a.Order), len(a.Signature))
	}
	return nil
}

// CheckSnapshotName says why a snapshot cannot have a name. Names need no quotes in a shell, and do not look like options.
func CheckSnapshotName(name string) error {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	if name == "" || len(name) > SnapshotNameMax {
		return fmt.Errorf("the name of a snapshot has 1 to %d characters", SnapshotNameMax)
	}
	if strings.Trim(name[:1], letters) != "" || strings.Trim(name, letters+".-_") != "" {
		return errors.New("the name of a snapshot begins with a letter or digit, and goes on with these and . - _")
	}
	return nil
}

func (fs *FS) setSnapshots(a *SetSnapshots) *SetSnapshotsResult {
	r := new(SetSnapshotsResult)
	if s := fs.super.snapshots; s != nil {
		r.Version = s.Version
	}
	var o SnapshotOrder
	if r.Status = fs.decodeOrder(SnapshotOrderDomain, a.Order, a.Signature, &o); r.Status != OK {
		return r
	}
	if r.Status = fs.super.snapshots.mayOrder(&o, r.Version); r.Status != OK {
		return r
	}
	s := fs.changeSnapshots()
	for _, name := range o.Delete {
		if l := s.called(name); l != nil { // a name may be there twice
			fs.deleteSnapshot(s, l)
		}
	}
	if o.Create != "" {
		fs.takeSnapshot(s, o.Create, false)
	}
	if o.Schedule != nil {
		s.Schedule, s.Due = *o.Schedule, o.Schedule.after(fs.super.wallTime())
	}
	s.Version++
	fs.putSnapshotsHead(s)
	r.Version = s.Version
	return r
}

func (s *snapshots) mayOrder(o *SnapshotOrder, version uint64) Status {
	if o.Replaces != version {
		return ENOTSYNC
	}
	if o.Create != "" && CheckSnapshotName(o.Create) != nil || o.Schedule != nil && o.Schedule.Check() != nil {
		return EINVAL
	}
	for _, name := range o.Delete {
		if s.called(name) == nil {
			return ENOENT
		}
	}
	if o.Create == "" || s == nil {
		return OK
	}
	switch {
	case s.called(o.Create) != nil:
		return EEXIST
	case s.byHand() >= SnapshotsByHandMax:
		return EFBIG
	case len(s.layers) == layersMax:
		return EAGAIN
	}
	return OK
}

func (v view) getSnapshots() *GetSnapshotsResult {
	s := v.super.snapshots
	if s == nil {
		return new(GetSnapshotsResult)
	}
	r := &GetSnapshotsResult{Version: s.Version, Schedule: s.Schedule, Due: s.Due, Bytes: v.super.held}
	for i := range s.layers {
		if l := &s.layers[i]; l.Deleted {
			r.Freeing++
		} else {
			r.Snapshots = append(r.Snapshots, SnapshotInfo{l.Name, l.Taken, l.Scheduled, v.heldBy(l.ID)})
		}
	}
	if _, _, sweeps := v.nextSweep(); sweeps {
		r.Freeing = max(r.Freeing, 1)
	}
	return r
}

// Snapshots lists the users' snapshots in a frozen state.
func (s *Snapshot) Snapshots() *GetSnapshotsResult { return s.view().getSnapshots() }
