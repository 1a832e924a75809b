package fsservice

import (
	"context"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"bfsd/fsstate"
	"bfsd/replica/client"
	"bfsd/replica/promise"
	"bfsd/replica/wire"
)

// Effects implements replica.FollowedService.
func (s *Service) Effects(describe bool) (promise.Extent, []byte) {
	names, rules, what := s.fs.Effects(describe)
	switch {
	case rules:
		return promise.Rules, what
	case names:
		return promise.Objects, what
	}
	return promise.Nothing, what
}

// Follower runs a front end's operations on the replicas, and answers what it can from a copy, while the replicas promise
// that this is right (package promise). It learns what it is asked for, and what its own changes do.
type Follower struct {
	client *client.Client
	via    fsstate.FrontEnd

	introduced sync.Once // to the replicas, as a follower

	mu     sync.RWMutex
	copy   *fsstate.Copy
	ledger *promise.Ledger
	epoch  uint64 // of the copy's content
	dumb   bool   // in this epoch the group cannot tell what the copy needs: its rules are those of an earlier release

	readers           readers
	throttle          throttle
	learning          sync.Map // of fsstate.Observe: those in flight
	answered, learned atomic.Uint64
}

// copyMax and copySizeMax bound the copy, in records and in bytes. A record takes recordBytes more than its size. A full
// copy is cleared.
const (
	copyMax     = 1 << 19
	copySizeMax = 128 << 20
	recordBytes = 200
)

// Follow makes the backend of a front end with the client's number.
func Follow(c *client.Client, via fsstate.FrontEnd) *Follower {
	f := &Follower{client: c, via: via, copy: fsstate.NewCopy(), ledger: promise.NewLedger(promise.Place{}), readers: readers{late: aheadLate}}
	f.throttle.read = f.readThrottle
	return f
}

// FollowerStats counts what a Follower does.
type FollowerStats struct {
	Answered uint64 // calls answered from the copy
	Learned  uint64 // objects that it asked the replicas for
	Recalls  uint64 // times when others' changes interrupted the use of the copy
	Pairs    uint64 // in the copy
}

// Stats returns the counts so far.
func (f *Follower) Stats() FollowerStats {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return FollowerStats{Answered: f.answered.Load(), Learned: f.learned.Load(), Recalls: f.client.Recalls(), Pairs: f.copy.Len()}
}

// Invoke implements nfs.Backend.
func (f *Follower) Invoke(ctx context.Context, op *fsstate.Op) (fsstate.Result, *fsstate.Answer, error) {
	for {
		result, answer, err := f.step(ctx, op)
		if err != nil {
			return nil, nil, err
		}
		if op = op.Rest(result); op == nil {
			return result, answer, nil
		}
	}
}

func (f *Follower) step(ctx context.Context, op *fsstate.Op) (fsstate.Result, *fsstate.Answer, error) {
	if !op.Args.Kind().ReadOnly() {
		r, err := f.change(ctx, op)
		return r.result, r.answer, err
	}
	read, reads := op.Args.(*fsstate.Read)
	if reads && read.Large() {
		f.readAhead(ctx, op, read)
	}
	result, learn := f.answer(op)
	if learn != nil && f.learn(ctx, learn) {
		result, _ = f.answer(op)
	}
	if result != nil {
		f.answered.Add(1)
		return result, nil, nil
	}
	r, err := f.call(ctx, op, false)
	if err == nil {
		// Replicas tell this process from earlier ones by its request number at its first question, and answer that with a trial. Left to
		// the first user, the number could be above those of a successor whose clock is set back, which would never get a promise.
		f.introduced.Do(func() { f.client.Follows() })
	}
	if reads && err == nil && !r.Ordered {
		f.learnContents(read, &r)
	}
	return r.result, r.answer, err
}

// reply is what the replicas answer.
type reply struct {
	client.Outcome
	result fsstate.Result
	answer *fsstate.Answer
}

// encodings has buffers for encoded operations.
var encodings = sync.Pool{New: func() any { return new([]byte) }}

// call has the replicas run an operation. Unordered ones fail if they would have to be ordered.
func (f *Follower) call(ctx context.Context, op *fsstate.Op, unordered bool) (r reply, err error) {
	b := encodings.Get().(*[]byte)
	defer encodings.Put(b)
	*b = fsstate.AppendOp(fsstate.AppendArrival((*b)[:0], op.Arrival), op)
	kind := op.Args.Kind()
	r.Outcome, err = f.client.Call(ctx, client.Operation{Op: *b, Labels: op.PageLabels(), ReadOnly: kind.ReadOnly(), Unordered: unordered, Work: op.Work()})
	if err == nil {
		r.decode(kind)
	}
	return r, err
}

func (r *reply) decode(kind fsstate.Kind) {
	var encoded []byte
	var err error
	r.answer, encoded = fsstate.CutAnswer(r.Result)
	if r.result, err = fsstate.DecodeResult(kind, encoded); err != nil { // a quorum agrees on it, so asking again would not help
		r.result = fsstate.NewResult(kind, fsstate.EBADOP)
	}
}

// learnContents keeps the contents of a small file that was read.
func (f *Follower) learnContents(a *fsstate.Read, r *reply) {
	epoch, _, holds := f.client.Follows()
	if !holds {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.epoch == epoch {
		f.limit()
		f.copy.LearnContents(a, r.result.(*fsstate.ReadResult), func(ino uint64) bool { return f.ledger.Learn(promise.Object(ino), r.At) })
	}
}

// answer answers a read from the copy. If result is nil, learn may help.
func (f *Follower) answer(op *fsstate.Op) (result fsstate.Result, learn *fsstate.Observe) {
	// Each front end reads something every second by itself. With promises for that, one that dies would hold up everybody's changes,
	// although it has no user.
	if !op.CopyMayAnswer() {
		return nil, nil
	}
	epoch, since, holds := f.client.Follows()
	if !holds {
		return nil, nil
	}
	f.mu.RLock()
	if f.epoch != epoch {
		f.mu.RUnlock()
		f.begin(epoch, since)
		f.mu.RLock()
	}
	defer f.mu.RUnlock()
	result, on, learn := f.copy.Answer(f.via, op)
	switch {
	case f.epoch != epoch, f.dumb:
		return nil, nil
	case result == nil:
		return nil, learn
	case f.ledger.InFlight() && f.changing(on):
		return nil, nil
	}
	// If the promises hold now, no reply that shows another client's change has left before this moment. So the answer is
	// that of the group's state at this moment.
	if now, _, holds := f.client.Follows(); !holds || now != epoch {
		return nil, nil
	}
	return result, nil
}

// begin empties the copy for an epoch, whose content comes from the state after a batch or from later ones.
func (f *Follower) begin(epoch uint64, since wire.Seq) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.epoch < epoch {
		f.epoch, f.dumb = epoch, false // new rules begin an epoch
		f.clear(promise.After(since))
	}
}

func (f *Follower) clear(upTo promise.Place) {
	f.copy.Clear()
	f.ledger.Clear(upTo)
}

// changing reports whether this front end's changes in flight may touch an object that an answer depends on. They name
// objects, or entries of directories.
func (f *Follower) changing(on []fsstate.Relative) bool {
	for _, o := range on {
		if o.Parent == 0 || f.ledger.Changing(promise.Object(o.Ino)) || f.ledger.Changing(promise.Object(o.Parent)) {
			return true
		}
	}
	return false
}

// learn asks the replicas for an object, unless another call does, and reports whether the copy has changed.
func (f *Follower) learn(ctx context.Context, a *fsstate.Observe) bool {
	if _, asked := f.learning.LoadOrStore(*a, true); asked {
		return false
	}
	defer f.learning.Delete(*a)
	epoch, _, _ := f.client.Follows()
	r, err := f.call(ctx, &fsstate.Op{Args: a}, true)
	if err != nil || r.Ordered {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.epoch != epoch {
		return false
	}
	f.dumb = r.result.Code() == fsstate.EBADOP
	f.learned.Add(1)
	f.limit()
	if !f.copy.Learn(a, r.result.(*fsstate.ObserveResult), func(ino uint64) bool { return f.ledger.Learn(promise.Object(ino), r.At) }) {
		f.clear(promise.Place{})
	}
	return true
}

// limit clears a full copy. It reads the runtime's limit each time, because that can fall.
func (f *Follower) limit() { f.limitTo(debug.SetMemoryLimit(-1)) }

// limitTo lets the copy take half of a process's memory at most.
func (f *Follower) limitTo(memory int64) {
	records, size := f.copy.Len(), f.copy.Size()
	taken := int64(records)*recordBytes + int64(size)
	if records > copyMax || size > copySizeMax || taken > memory/2 {
		f.clear(promise.Place{})
	}
}

// change has the group execute a change, and applies it to the copy before its result is known to anybody.
func (f *Follower) change(ctx context.Context, op *fsstate.Op) (reply, error) {
	ino, bytes := written(op)
	if err := f.throttle.wait(ctx, ino, bytes); err != nil {
		return reply{}, err
	}
	touches := touched(op)
	f.mu.Lock()
	f.ledger.Begin(touches)
	f.mu.Unlock()
	r, err := f.call(ctx, op, false)
	f.settle(op, touches, &r.Outcome, err)
	return r, err
}

// settle applies a change to the copy, or an error to what the copy may answer.
func (f *Follower) settle(op *fsstate.Op, touches []promise.Object, out *client.Outcome, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case err != nil && !out.Sent:
		f.ledger.Cancel(touches)
	case err != nil:
		f.ledger.Unclear(out.Slot, touches)
	case f.ledger.Done(out.Slot, touches, out.At, out.Effects != nil):
		f.clear(promise.Place{})
	default:
		f.limit()
		if !f.copy.Apply(op, out.Effects, func(ino uint64) fsstate.Taking {
			switch f.ledger.Changed(promise.Object(ino), out.At) {
			case promise.Apply:
				return fsstate.Take
			case promise.Missed:
				f.ledger.Drop(promise.Object(ino))
				return fsstate.Drop
			default:
				return fsstate.Ignore
			}
		}, func(ino uint64) {
			f.ledger.Drop(promise.Object(ino))
			f.ledger.Drop(promise.Object(fsstate.Contents(ino)))
		}) {
			f.clear(promise.Place{})
		}
	}
}

// touched returns the objects that a change names.
func touched(op *fsstate.Op) (list []promise.Object) {
	for _, ino := range op.Touches() {
		list = append(list, promise.Object(ino))
	}
	return list
}
