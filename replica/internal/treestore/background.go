package treestore

// background runs one job at a time beside its owner, who gets the job's error or panic.
type background struct {
	done     chan struct{} // nil: there is no job
	err      error
	panicked any
}

// start begins a job. The owner must have waited for the last one.
func (b *background) start(job func() error) {
	done := make(chan struct{})
	*b = background{done: done}
	go func() {
		defer close(done)
		defer func() { b.panicked = recover() }()
		b.err = job()
	}()
}

func (b *background) wait() error {
	if b.done == nil {
		return nil
	}
	<-b.done
	b.done = nil
	if b.panicked != nil {
		panic(b.panicked)
	}
	return b.err
}
