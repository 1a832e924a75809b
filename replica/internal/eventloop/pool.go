package eventloop

import "sync"

// Pool runs a bounded number of jobs at a time, each on its own goroutine. A job holds a slot while
// it runs, but not while it waits for the loop.
type Pool struct {
	loop    *Calls
	slots   chan struct{}
	running sync.WaitGroup
}

// NewPool makes a pool with so many slots.
func NewPool(loop *Calls, slots int) *Pool {
	return &Pool{loop: loop, slots: make(chan struct{}, slots)}
}

// Do runs job in the background, and then done on the loop. Once the loop has stopped, it may skip
// either.
func (p *Pool) Do(job, done func()) {
	p.running.Go(func() {
		select {
		case p.slots <- struct{}{}:
		case <-p.loop.done:
			return
		}
		job()
		<-p.slots
		p.loop.Post(done)
	})
}

// Go runs a job that takes no slot. The job must end when the loop stops.
func (p *Pool) Go(job func()) { p.running.Go(job) }

// Wait waits for all jobs. The loop must have stopped.
func (p *Pool) Wait() { p.running.Wait() }
