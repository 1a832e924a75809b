package transport

import (
	"errors"
	"fmt"
	"time"
)

var (
	errSilent = errors.New("the peer was silent for too long")
	errStuck  = errors.New("nothing arrives at the peer: the network link is too slow, or the peer does not read")
)

// watch closes the link if the peer has been silent for DeadAfter, or if queued frames have not moved for that long. It
// runs once per tick and compares with the previous tick. It also sends keep-alives on an idle link. While this process
// itself does not read, because its handler blocks, nobody can say whether the peer is silent.
type watch struct {
	link            *link
	in, out         uint64
	silent, blocked int // ticks
}

const (
	ticksToDeath = 3
	// ticksForAWrite replaces it for frames that wait, if only the end of a write shows progress. One
	// write has a part of a frame, and four connections may share a thin link.
	ticksForAWrite = 10 * ticksToDeath
)

func (w *watch) tick(now *link) {
	if now != w.link {
		*w = watch{link: now}
	}
	if now == nil {
		return
	}
	now.peer.trip.Store(int64(roundTrip(now.meter.Conn)))
	segments, counted := delivered(now.meter.Conn)
	in, out := now.meter.in.Load(), now.meter.out.Load()+segments
	waiting, _, _ := now.peer.queue.load()
	w.silent++
	if in != w.in || now.busy.Load() {
		w.silent = 0
	}
	w.blocked++
	if out != w.out || waiting == 0 {
		w.blocked = 0
	}
	w.in, w.out = in, out
	switch {
	case w.silent > ticksToDeath:
		now.close(fmt.Errorf("%w (%d checks)", errSilent, w.silent))
	case w.blocked > ticksForAWrite, w.blocked > ticksToDeath && counted:
		now.close(fmt.Errorf("%w (%d checks)", errStuck, w.blocked))
	case waiting == 0:
		now.peer.queue.push(nil) // keep-alive
	}
}

func (t *Transport) monitor() {
	ticker := time.NewTicker(t.cfg.DeadAfter / ticksToDeath)
	defer ticker.Stop()
	watches := map[*peer]*watch{}
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-ticker.C:
		}
		for _, p := range t.roster.Load().order {
			if watches[p] == nil {
				watches[p] = new(watch)
			}
			watches[p].tick(p.current())
		}
	}
}
