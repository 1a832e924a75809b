package observe

import (
	"time"

	"bfsd/replica/wire"
)

// viewRecorder keeps the messages of the last view change. They arrive before a replica knows which
// view will begin, so it keeps the latest view that each sender has named. A faulty one can then
// displace only its own messages. recorder.mu guards it.
type viewRecorder struct {
	announced [][stepKinds]announcement // by sender
	last      flowRecord                // of the last view that has begun by a NEW-VIEW
}

// announcement is a sender's first BLAME, VIEW-CHANGE or NEW-VIEW that leads to a view.
type announcement struct {
	view wire.View
	atUs int64
}

func (f *recorder) sawAnnouncement(kind stepKind, from wire.ReplicaID, view wire.View) {
	now := time.Now().UnixMicro()
	f.mu.Lock()
	defer f.mu.Unlock()
	v := &f.views
	if int(from) >= len(v.announced) {
		return
	}
	if view == v.last.view {
		v.last.stamp(kind, from, now)
	}
	if latest := &v.announced[from][kind]; latest.view != view {
		*latest = announcement{view, now}
	}
}

// entered records that a view has begun.
func (f *recorder) entered(view wire.View) {
	f.mu.Lock()
	defer f.mu.Unlock()
	v := &f.views
	if view == v.last.view {
		return
	}
	v.last.reset(0, view)
	for from := range v.announced {
		for kind, a := range v.announced[from] {
			if a.view == view {
				v.last.times[from][kind] = a.atUs
				v.last.atUs = time.Now().UnixMicro() // stays 0 for a view from the replica's log
			}
		}
	}
}
