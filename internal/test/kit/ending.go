package kit

import (
	"fmt"
	"runtime"
	"testing"
)

// Ending says how a helper would end its test: "failed: " or "skipped: " and the message, or
// nothing if it returns. The test itself goes on.
func Ending(t testing.TB, helper func(testing.TB)) string {
	e := &ending{TB: t}
	done := make(chan struct{})
	go func() {
		defer close(done)
		helper(e)
	}()
	<-done
	return e.how
}

type ending struct {
	testing.TB
	how string
}

func (e *ending) Skip(args ...any)                  { e.end("skipped: " + fmt.Sprint(args...)) }
func (e *ending) Skipf(format string, args ...any)  { e.Skip(fmt.Sprintf(format, args...)) }
func (e *ending) Fatal(args ...any)                 { e.end("failed: " + fmt.Sprint(args...)) }
func (e *ending) Fatalf(format string, args ...any) { e.Fatal(fmt.Sprintf(format, args...)) }

func (e *ending) end(how string) {
	e.how = how
	runtime.Goexit()
}
