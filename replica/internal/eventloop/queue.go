package eventloop

import "sync"

// Queue runs jobs one at a time, in order, on its own goroutine. Its methods are safe on any
// goroutine. mu guards jobs and closed, and is not held during a job, so a job may queue another.
type Queue struct {
	mu     sync.Mutex
	wake   sync.Cond
	jobs   []func()
	closed bool
	done   chan struct{}
}

// NewQueue starts a queue. Its goroutine defers atExit, which may recover a job's panic. No job
// runs after a panic.
func NewQueue(atExit func()) *Queue {
	q := &Queue{done: make(chan struct{})}
	q.wake.L = &q.mu
	go q.run(atExit)
	return q
}

// Do queues a job. It never blocks, so the caller must bound the number of jobs.
func (q *Queue) Do(job func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.jobs = append(q.jobs, job)
	q.wake.Signal()
}

func (q *Queue) run(atExit func()) {
	defer close(q.done)
	defer atExit()
	for {
		q.mu.Lock()
		for len(q.jobs) == 0 && !q.closed {
			q.wake.Wait()
		}
		jobs := q.jobs
		q.jobs = nil
		q.mu.Unlock()
		if len(jobs) == 0 {
			return
		}
		for _, job := range jobs {
			job()
		}
	}
}

// Done is closed when no job will run any more.
func (q *Queue) Done() <-chan struct{} { return q.done }

// Close finishes the queued jobs. A job must not call it.
func (q *Queue) Close() {
	q.mu.Lock()
	q.closed = true
	q.wake.Signal()
	q.mu.Unlock()
	<-q.done
}
