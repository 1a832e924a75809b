package outbox

import (
	"sync"

	"bfsd/replica/wire"
)

// Frames keeps the frames of large results that have been sent, for the next ones. Large new memory
// is expensive: without this, copies of large files take a tenth more processor time. The zero
// value is ready, and safe on any goroutine. Nothing else refers to a frame in spare.
type Frames struct {
	mu    sync.Mutex
	spare [][]byte
}

const (
	// spareFrameMin is the smallest frame worth keeping.
	spareFrameMin = 64 << 10
	// spareFramesMax is how many frames are kept. More of them are on their way at a time only over
	// slow links.
	spareFramesMax = 8
)

// Encode encodes a message. The frame of a large result must leave this process, or be forgotten.
func (f *Frames) Encode(m wire.Message) []byte {
	r, ok := m.(*wire.Reply)
	if !ok || len(r.Result) < spareFrameMin {
		return wire.Encode(m)
	}
	f.mu.Lock()
	var room []byte
	if last := len(f.spare) - 1; last >= 0 {
		room, f.spare = f.spare[last], f.spare[:last]
	}
	f.mu.Unlock()
	return wire.EncodeReply(r, room)
}

// Sent takes a frame that nobody uses any more. Only replies have a frame of their own; other
// messages may go to several peers.
func (f *Frames) Sent(frame []byte) {
	if cap(frame) < spareFrameMin || wire.Kind(frame[0]) != wire.KindReply {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.spare) < spareFramesMax {
		f.spare = append(f.spare, frame[:0])
	}
}
