package nfs

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// patience is a context for reads that ends after a while, like one of context.WithTimeout. It sets a timer only if somebody waits
// for its end: a backend answers most reads at once.
//
// While other reads get results late, it goes on: the backend answers, but over a slow link. Results that nobody waits for any more
// would delay those to the repeated calls.
type patience struct {
	context.Context // the parent
	time            time.Duration
	begun           time.Time
	late            *lateResults

	once   sync.Once // for the rest
	timed  context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

// lateResults is when a read last got a result after more than a second, in Unix nanoseconds. Faster ones may come from a copy in
// this process.
type lateResults struct{ last atomic.Int64 }

const (
	lateAfter = time.Second
	// patienceMax bounds a patience, as a multiple of its time.
	patienceMax = 20
)

// ended is a context that has ended.
var ended = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

func newPatience(parent context.Context, d time.Duration, late *lateResults) *patience {
	return &patience{Context: parent, time: d, begun: time.Now(), late: late}
}

func (p *patience) real() context.Context {
	p.once.Do(func() {
		p.timed, p.cancel = context.WithCancelCause(p.Context)
		p.timer = time.AfterFunc(time.Until(p.until()), p.expire)
	})
	return p.timed
}

// expire ends the context if its time has passed, or else waits for the rest.
func (p *patience) expire() {
	if rest := time.Until(p.until()); rest <= 0 {
		p.cancel(context.DeadlineExceeded)
	} else if p.timed.Err() == nil {
		time.AfterFunc(rest, p.expire)
	}
}

// until returns when the time will have passed, as far as is known.
func (p *patience) until() time.Time {
	from := p.begun
	if last := time.Unix(0, p.late.last.Load()); last.After(from) {
		from = last
	}
	if most := p.begun.Add((patienceMax - 1) * p.time); from.After(most) {
		from = most
	}
	return from.Add(p.time)
}

// answered records that the call has got its result.
func (p *patience) answered() {
	if time.Since(p.begun) > lateAfter {
		p.late.last.Store(time.Now().UnixNano())
	}
}

// end ends the context and releases its timer.
func (p *patience) end() {
	p.once.Do(func() { p.timed = ended })
	if p.timer != nil {
		p.timer.Stop()
		p.cancel(nil)
	}
}

// Done implements context.Context, as does Err. Only the parent's deadline is certain.
func (p *patience) Done() <-chan struct{} { return p.real().Done() }
func (p *patience) Err() error            { return context.Cause(p.real()) }
