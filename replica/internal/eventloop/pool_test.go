package eventloop

import "testing"

// Many reads of pages may wait for a slow disk. A replica that stops does not begin them any more.
func TestReadsThatWaitForOthersEndWithTheNode(t *testing.T) {
	done := make(chan struct{})
	p := NewPool(NewCalls(done), 1)
	p.slots <- struct{}{} // another read, which takes long
	p.Do(func() { t.Error("a read began after the end") }, func() {})
	close(done)
	p.Wait()
}
