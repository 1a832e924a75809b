// Package outbox holds a replica's outgoing frames until the log records before them are durable.
// It knows neither the links nor what a record means. Start reading at Outbox.
package outbox

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/replica/pbft"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

// departure is an outgoing frame.
type departure struct {
	to    wire.Principal
	frame []byte
}

// Outbox sends a frame only after the log records before it are durable (ARCHITECTURE.md,
// "Durability"). The event loop adds records and frames in order; one goroutine commits many
// records with one sync and then sends the frames, so the loop does not wait for the disk. Without
// a store, frames leave at once.
//
// Frames leave in the order in which they were added. The event loop owns current, and alone calls
// Record, Frame, Then, Syncing and Flush. mu guards queue, held and closed, and is never held
// during a commit or a callback.
type Outbox struct {
	Synced chan struct{} // see Syncing

	store *store.Store // nil: durability memory
	send  func(to wire.Principal, frame []byte)
	fail  func(error) // called once if the log cannot be written; nothing is sent after that
	watch Watch

	current  departures   // gathered since the last flush
	due      bool         // current has records for which frames must wait
	awaited  atomic.Bool  // Synced will get a value
	uncut    int          // bytes of the records in the store's open group
	syncTime atomic.Int64 // of the last commit
	inFlight atomic.Int64 // flushes not sent yet
	oldest   atomic.Int64 // when the first of the records being committed was flushed; 0: none are
	started  time.Time

	mu     sync.Mutex
	wake   sync.Cond
	queue  []departures
	held   int // bytes in the queue, and in what is being committed
	closed bool
	done   chan struct{}
}

// Watch is called before a commit, and ended after it.
type Watch func() (ended func(took time.Duration))

// departures are frames that leave together, after a group of records is durable.
type departures struct {
	group   *store.Group // nil: no records
	frames  []departure
	then    []func() // run after the frames
	bytes   int      // of the records and frames
	flushed time.Duration
}

// outboxFlushes and outboxBytes bound what waits for the disk. At either limit the loop blocks, and
// its senders by backpressure. One flush always fits.
const (
	outboxFlushes = 256
	outboxBytes   = 64 << 20
)

// lazyBytes bounds the lazy records that wait for another one. A faulty primary can propose much that
// never prepares.
const lazyBytes = outboxBytes / 4

// New starts an outbox, which the caller must close before s. s and watch may be nil. send and fail
// run on the event loop or on the outbox's goroutine, and watch on the latter.
func New(s *store.Store, send func(wire.Principal, []byte), fail func(error), watch Watch) *Outbox {
	o := &Outbox{Synced: make(chan struct{}, 1), store: s, send: send, fail: fail, watch: watch, done: make(chan struct{})}
	o.started = time.Now()
	o.wake.L = &o.mu
	if s == nil {
		close(o.done)
	} else {
		go o.run()
	}
	return o
}

// Record adds a log record. Frames added after it wait until it is durable, unless it is lazy.
// It returns what store.AppendRuns does.
func (o *Outbox) Record(r pbft.Persist) ([]wire.Run, error) {
	if o.store == nil {
		return nil, nil
	}
	o.uncut += len(r.Record)
	for _, gap := range r.Gaps {
		o.uncut += len(gap.Pages)
	}
	if !r.Lazy || o.uncut > lazyBytes {
		o.needSync()
	}
	if r.Seq == 0 {
		return nil, o.store.AppendView(r.View, r.Record)
	}
	return o.store.AppendRuns(r.Seq, r.Record, r.Gaps)
}

// Then calls f once all records added so far are durable: on the outbox's goroutine, or in Flush if
// they already are. The outbox must have a store.
func (o *Outbox) Then(f func()) {
	o.needSync()
	o.current.then = append(o.current.then, f)
}

// needSync makes the next Flush commit the open group. Earlier frames need not wait for that.
func (o *Outbox) needSync() {
	if !o.due {
		o.Flush()
		o.due = true
	}
}

// Syncing reports whether a frame would have to wait. If so, Synced gets a value when that frame
// would leave, or one that an earlier call has asked about.
func (o *Outbox) Syncing() bool {
	waits := o.due || o.inFlight.Load() > 0
	if waits && !o.awaited.Swap(true) {
		o.current.then = append(o.current.then, o.signal)
	}
	return waits
}

func (o *Outbox) signal() {
	o.awaited.Store(false)
	select {
	case o.Synced <- struct{}{}:
	default:
	}
}

// Frame adds a frame, which the caller must not change afterwards.
func (o *Outbox) Frame(to wire.Principal, frame []byte) {
	if o.store == nil {
		o.send(to, frame)
		return
	}
	d := &o.current
	if k := len(d.frames); k == 0 || !sameBytes(d.frames[k-1].frame, frame) { // the receivers of a broadcast share one frame
		d.bytes += len(frame)
	}
	d.frames = append(d.frames, departure{to, frame})
}

// sameBytes reports whether two frames are one piece of memory.
func sameBytes(a, b []byte) bool { return len(a) == len(b) && len(a) > 0 && &a[0] == &b[0] }

// Flush passes the gathered records and frames to the outbox's goroutine. It blocks while the
// outbox is full.
func (o *Outbox) Flush() {
	if o.store == nil {
		return
	}
	d := o.current
	if o.due {
		var err error
		if d.group, err = o.store.Cut(); err != nil {
			o.fail(err)
			return
		}
		o.uncut = 0
	}
	o.current, o.due = departures{frames: d.frames[:0]}, false
	defer clear(d.frames)
	if d.group == nil && len(d.frames) == 0 && len(d.then) == 0 {
		return
	}
	if d.group == nil && o.inFlight.Load() == 0 {
		o.depart(d) // nothing to wait for: all earlier records are durable
		return
	}
	o.inFlight.Add(1)
	d.frames = append([]departure(nil), d.frames...) // the loop keeps its array
	if d.group != nil {
		d.bytes, d.flushed = d.bytes+d.group.Size(), o.now()
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for (len(o.queue) >= outboxFlushes || o.held > 0 && o.held+d.bytes > outboxBytes) && !o.closed {
		o.wake.Wait()
	}
	o.held += d.bytes
	o.queue = append(o.queue, d)
	o.wake.Broadcast()
}

// run commits and sends until the outbox is closed and drained, or the disk fails.
func (o *Outbox) run() {
	defer close(o.done)
	var taken []departures
	var groups []*store.Group
	for {
		taken = o.next(taken)
		batch := taken
		if len(batch) == 0 {
			return
		}
		bytes := 0
		for _, d := range batch {
			bytes += d.bytes
		}
		for len(batch) > 0 && batch[0].group == nil {
			o.depart(batch[0]) // all earlier records are durable
			o.inFlight.Add(-1)
			batch = batch[1:]
		}
		for _, d := range batch {
			if d.group != nil {
				groups = append(groups, d.group)
			}
		}
		if len(batch) > 0 {
			o.oldest.Store(int64(batch[0].flushed))
		}
		err := o.commit(groups)
		o.oldest.Store(0)
		if err != nil {
			o.fail(err)
			o.mu.Lock()
			o.closed = true
			o.wake.Broadcast()
			o.mu.Unlock()
			return
		}
		for _, d := range batch {
			o.depart(d)
		}
		o.inFlight.Add(-int64(len(batch)))
		o.mu.Lock()
		o.held -= bytes
		o.wake.Broadcast()
		o.mu.Unlock()
		o.store.Uncache(groups...)
		clear(groups)
		groups = groups[:0]
	}
}

// Unsynced is how long records have been waiting for the disk; 0: none are. It is safe on any
// goroutine.
func (o *Outbox) Unsynced() time.Duration {
	if since := o.oldest.Load(); since != 0 {
		return o.now() - time.Duration(since)
	}
	return 0
}

// now is never 0.
func (o *Outbox) now() time.Duration { return 1 + time.Since(o.started) }

// SyncTime is how long the last commit took. It is safe on any goroutine.
func (o *Outbox) SyncTime() time.Duration { return time.Duration(o.syncTime.Load()) }

// next waits for departures and takes them all; none: the outbox is closed. The queue reuses its last
// result.
func (o *Outbox) next(last []departures) []departures {
	clear(last)
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.queue) == 0 && !o.closed {
		o.wake.Wait()
	}
	batch := o.queue
	o.queue = last[:0]
	o.wake.Broadcast()
	return batch
}

func (o *Outbox) commit(groups []*store.Group) error {
	if len(groups) == 0 {
		return nil
	}
	// During a sync, a process with a single processor (internal/base/goruntime) does hardly anything else.
	// So the links send first what they have.
	runtime.Gosched()
	ended := func(time.Duration) {}
	if o.watch != nil {
		ended = o.watch()
	}
	began := o.now()
	err := o.store.Commit(groups...)
	took := o.now() - began
	o.syncTime.Store(int64(took))
	ended(took)
	return err
}

func (o *Outbox) depart(d departures) {
	for _, f := range d.frames {
		o.send(f.to, f.frame)
	}
	for _, f := range d.then {
		f()
	}
}

// Close sends everything that was flushed and stops. It leaves no record in the store's open group,
// which would reach the next epoch. The event loop must have ended.
func (o *Outbox) Close() {
	o.current, o.due = departures{}, true
	o.Flush()
	o.mu.Lock()
	o.closed = true
	o.wake.Broadcast()
	o.mu.Unlock()
	<-o.done
}
