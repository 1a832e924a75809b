package eventloop

import "testing"

type catcher struct{ caught any }

func (c *catcher) catch() { c.caught = recover() }

// A replica passes a method that recovers from a lost page. That works only if the queue defers it
// directly.
func TestAPanicEndsTheQueueAndCanBeRecovered(t *testing.T) {
	var c catcher
	q := NewQueue(c.catch)
	q.Do(func() { panic("lost") })
	q.Do(func() { t.Error("a job ran after the panic") })
	q.Close()
	if c.caught != "lost" {
		t.Errorf("recovered %v, want the job's panic", c.caught)
	}
}
